import Attribution
import Kernels
import Randomness
import Testing

@Suite struct HierarchicalOcclusionTests {
  /// The model adds up the brightness of a mark, and a little of the whole image. Marks are darker or brighter than
  /// their background, and have the size of a cell of the map.
  @Test(arguments: UInt64(0)..<30) func `maximum is on a small mark, wherever it is`(seed: UInt64) throws {
    var random = RandomGenerator(seed: seed)
    let (height, width, channels) = (32 + random.uniform(below: 40), 32 + random.uniform(below: 40), 1 + Int(seed % 3))
    let (row, column) = (random.uniform(below: 16), random.uniform(below: 16))
    let sign: Float = seed.isMultiple(of: 2) ? 1 : -1
    var pixels = (0..<height * width * channels).map { _ in -0.5 * sign + 0.1 * Float(random.uniform()) }
    let mark = (row * height / 16..<(row + 1) * height / 16).flatMap { y in
      (column * width / 16..<(column + 1) * width / 16).map { x in (y * width + x) * channels }
    }
    for index in mark {
      pixels[index] = sign
    }

    func score(_ image: [Float]) -> Float {
      sign * mark.reduce(0) { $0 + image[$1] } / Float(mark.count) + image.reduce(0, +) / Float(image.count)
    }

    var passCount = 0
    let map = HierarchicalOcclusion().map(of: pixels, shape: [height, width, channels]) {
      passCount += $0.count
      return $0.map(score)
    }
    #expect(map.firstIndex(of: try #require(map.max())) == 16 * row + column && passCount == 25)
  }

  /// The model measures the brightness of an object that fills 2 x 2 windows of the first grid.
  @Test(arguments: [0, 8, 16]) func `uniform object is found although it fills whole windows`(start: Int) throws {
    let object = (start..<start + 16).flatMap { row in (8..<24).map { 32 * row + $0 } }
    let pixels: [Float] = (0..<32 * 32).map { object.contains($0) ? 1 : -1 }
    let map = HierarchicalOcclusion().map(of: pixels, shape: [32, 32, 1]) { images in
      images.map { image in object.reduce(0) { $0 + image[$1] } }
    }
    let evidence = map.indices.filter { map[$0] > 0 }
    #expect(evidence.count >= 32 && evidence.allSatisfy { object.contains(64 * ($0 / 16) + 2 * ($0 % 16)) })
  }

  @Test func `image with fewer pixels than the map has cells gets a map`() {
    let pixels: [Float] = (0..<35).map { Float($0) / 35 }
    let map = HierarchicalOcclusion().map(of: pixels, shape: [5, 7, 1]) { $0.map { $0[34] } }
    #expect(map.count == 256 && map.allSatisfy(\.isFinite))
  }
}
