import Images
import Testing

@Suite struct ConceptTests {
  /// Concepts 1 and 2 point to the second class, and concept 3 to the first.
  private let all = [[1], [1], [0]].enumerated().map { Concept(number: $0 + 1, classes: $1) }

  private func images(classes: [Int], side: Int = 1) -> ImageDataset {
    let zeros = [UInt8](repeating: 0, count: classes.count * side * side)
    return ImageDataset(
      format: ImageFormat(height: side, width: side, classes: ["healthy", "ill", "other"], segments: []),
      intensities: .uint8(zeros), masks: zeros, classIndices: classes)
  }

  private func concepts(_ bits: [UInt8]) -> Concepts {
    Concepts(all, rows: 1, columns: 1, positions: Array(bits.indices), cells: bits.map { [$0] })
  }

  @Test func `concepts of the same class count as one, and images outside the sample are unknown`() {
    let concepts = concepts([0, 1, 2, 4, 5])
    let positions = Array(0..<6)
    #expect(
      concepts.selecting([1, 2]).agreement(at: positions, with: [1, 1, 1, 0, 0, 0]) == [
        false, true, true, true, false, nil,
      ])
    #expect(concepts.agreement(at: positions, with: [0, 1, 1, 0, 1, 0]) == [false, true, true, true, false, nil])
    #expect(concepts.groups(at: positions) == [0, 2, 2, 1, 3, nil])
  }

  @Test func `region of a concept is its cells and their neighbors, in any selection of the images`() {
    var cells = [UInt8](repeating: 0, count: 16)
    cells[0] = 1
    cells[15] = 4
    let concepts = Concepts(all, rows: 4, columns: 4, positions: [1], cells: [cells]).selecting([1])
    let marked = concepts.marking(images(classes: [0, 1], side: 8).numbered(from: 0).subset([1, 0]))
    #expect(marked.hasMask == [true, false] && marked.format.masksMarkIrrelevantRegion)
    #expect(marked.irrelevantPixels(of: 0) == (0..<64).map { $0 / 8 < 4 && $0 % 8 < 4 })
    #expect(!marked.hasIrrelevantPixels(1))
  }

  /// - Parameter counts: the images without and with concept 1, of each class.
  private func contrast(_ counts: [Int], imagesPerPatient: Int = 1) -> [Int?] {
    let kinds = counts.enumerated().flatMap { repeatElement($0, count: $1) }
    var test = images(classes: kinds.map { $0 / 2 })
    test.setPatients(kinds.indices.map { $0 / imagesPerPatient }, names: nil)
    let agreement = concepts(kinds.map { UInt8($0 % 2) }).selecting([1]).agreement(
      at: test.positions, with: test.classIndices)
    let contrast = [TestFold(test)].contrast(by: [agreement])
    return [contrast?.misleading[0].count, contrast?.agreeing?[0].count]
  }

  @Test func `test on real images compares within classes, and needs enough patients`() {
    #expect(contrast([40, 6, 8, 40]) == [14, 80])
    #expect(contrast([40, 4, 12, 30]) == [12, 30], "the first class has too few")
    #expect(contrast([40, 6, 8, 40], imagesPerPatient: 2) == [nil, nil])
    #expect(contrast([40, 0, 40, 0]) == [nil, nil], "a sensitivity is not compared with a specificity")
    #expect(contrast([6, 40, 40, 6]) == [80, nil])
    #expect(contrast([0, 30, 30, 30]) == [60, nil])
    #expect(contrast([0, 30, 30, 30, 20, 0]) == [30, 30], "the validation images have a further class")
  }
}
