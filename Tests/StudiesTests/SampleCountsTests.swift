import Foundation
import Images
import Randomness
import Testing
import TrialResults

@Suite struct SampleCountsTests {
  private struct Image {
    let patient: Int
    let classIndex: Int
    let group: Int
    let hasMask: Bool

    func split(inFold fold: Int) -> DatasetSplit { DatasetSplit(fold: (patient + fold) % 4) }
  }

  /// Returns the name of each cell, and whether an image belongs to it.
  private func cells(_ kind: SampleRequirement.Cells, of format: ImageFormat) -> [(String, (Image) -> Bool)] {
    var cells: [(String, (Image) -> Bool)] = []
    if kind == .all { cells.append(("in all", { _ in true })) }
    if kind == .masks { cells.append(("with a mask", { $0.hasMask })) }
    for (index, name) in format.classes.enumerated() {
      if kind == .classes || (kind == .positiveClass && index == format.positiveClass) {
        cells.append(("of class \(name)", { $0.classIndex == index }))
      }
      if kind == .masksByClass, index != format.backgroundClass {
        cells.append(("of class \(name) with a mask", { $0.classIndex == index && $0.hasMask }))
      }
      for (group, value) in (format.groups ?? []).enumerated() where kind == .subgroups {
        cells.append(("of class \(name) in group \(value)", { $0.classIndex == index && $0.group == group }))
      }
    }
    return cells
  }

  @Test(arguments: 0..<UInt64(40)) func `shortfalls are those of counting each cell`(seed: UInt64) {
    var random = RandomGenerator(seed: seed)
    var format = ImageFormat(height: 1, width: 1, classes: ["a", "b", "c"], segments: [])
    if random.uniform() < 0.7 { format.groups = ["x", "y"] }
    if random.uniform() < 0.5 { format.backgroundClass = 0 }
    let hasPatients = random.uniform() < 0.6
    let images = (0..<12 + random.uniform(below: 60)).map { number in
      Image(
        patient: hasPatients && number >= 4 ? random.uniform(below: 20) : number, classIndex: random.uniform(below: 3),
        group: random.uniform() < 0.2 ? 1 : 0, hasMask: random.uniform() < 0.5)
    }
    let pixels = [UInt8](repeating: 0, count: images.count)
    var all = ImageDataset(
      format: format, intensities: .data(Data(pixels), bits: 8), masks: pixels, classIndices: images.map(\.classIndex),
      hasMask: images.map(\.hasMask), groupIndices: format.groups == nil ? [] : images.map(\.group))
    all.setPatients(images.map(\.patient), names: nil)
    let folds = 0..<(random.uniform() < 0.5 ? 1 : 4)
    let sets = folds.map { fold in
      func part(_ split: DatasetSplit) -> ImageDataset {
        all.subset(images.indices.filter { images[$0].split(inFold: fold) == split })
      }
      return ImageSets(training: part(.training), validation: part(.validation), test: part(.test))
    }
    let counts = SampleCounts(sets)
    for splits in [[DatasetSplit.training], [.validation], [.test], [.training, .validation]] {
      for kind in [SampleRequirement.Cells.all, .positiveClass, .classes, .subgroups, .masks, .masksByClass] {
        let needed = 1 + random.uniform(below: 10)
        let expected = cells(kind, of: format).compactMap { name, contains -> String? in
          let byFold = folds.map { fold in
            Set(images.filter { contains($0) && splits.contains($0.split(inFold: fold)) }.map(\.patient))
          }
          let count = splits == [.test] ? Set(byFold.joined()).count : byFold.map(\.count).min() ?? 0
          return count < needed ? "\(count) \(name)" : nil
        }
        let found = counts.shortfalls(of: SampleRequirement(needed, in: splits, per: kind, otherwise: ""))
        #expect(found.map { "\($0.count) \($0.cell)" } == expected, "\(splits) \(kind)")
      }
    }
  }
}
