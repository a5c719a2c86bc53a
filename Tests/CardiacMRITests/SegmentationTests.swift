import Demos
import Images
import Randomness
import Testing

@Suite struct SegmentationTests {
  @Test(arguments: SyntheticDataset.allCases) func `only the background is black`(setting: SyntheticDataset) {
    let dataset = ImageDataset(synthetic: setting, count: 200, seed: 5)
    let known = Set(Tissue.allCases.map(\.rawValue))
    #expect(zip(dataset.pixels, dataset.masks).allSatisfy { ($0 == 0) == ($1 == 0) })
    #expect(dataset.masks.allSatisfy(known.contains))
  }

  /// Noise has a standard deviation of 2. So few pixels never deviate by seven of them.
  @Test func `each tissue has its intensity`() {
    let dataset = ImageDataset(synthetic: .tag, count: 40, seed: 6)
    let limits: [UInt8: ClosedRange<UInt8>] = [
      0: 0...0, 11: 190...218, 12: 190...218, 13: 37...65, 14: 37...65, 15: 215...244, 16: 255...255,
    ]
    for image in 0..<40 where dataset.diagnoses[image] != .arv {
      for index in dataset.pixelRange(of: image) {
        #expect(limits[dataset.masks[index]]?.contains(dataset.pixels[index]) == true)
      }
    }
  }

  @Test func `noise has the expected mean and deviation`() {
    let dataset = ImageDataset(synthetic: .tag, count: 40, seed: 7)
    let cavity = zip(dataset.pixels, dataset.masks).filter { $1 == 11 || $1 == 12 }.map { Double($0.0) }
    let mean = cavity.reduce(0, +) / Double(cavity.count)
    let variance = cavity.reduce(0) { $0 + ($1 - mean) * ($1 - mean) } / Double(cavity.count)
    // Truncation lowers the mean by half a gray level and adds 1/12 to the variance.
    #expect(abs(mean - 203.5) < 0.05)
    #expect(abs(variance - (4 + 1.0 / 12)) < 0.15)
  }

  @Test func `only ARV walls contain fat`() {
    let dataset = ImageDataset(synthetic: .tag, count: 400, seed: 8)
    var fattyLeft = 0
    for image in 0..<400 {
      let range = dataset.pixelRange(of: image)
      let brightest: [UInt8] = [13, 14].map { value in
        zip(dataset.pixels[range], dataset.masks[range]).filter { $1 == value }.map(\.0).max() ?? 0
      }
      let isFatty = dataset.diagnoses[image] == .arv
      #expect((brightest[1] > 70) == isFatty)
      if brightest[0] > 70 {
        #expect(isFatty)
        fattyLeft += 1
      }
    }
    // A tenth of 100, except a few with too little fat to detect. The limits are three standard errors away.
    #expect((1...19).contains(fattyLeft))
  }

  @Test func `body fat is a bar of four rows above the heart`() {
    let dataset = ImageDataset(synthetic: .size, count: 100, seed: 9)
    for image in 0..<100 {
      let mask = Array(dataset.masks[dataset.pixelRange(of: image)])
      let fatRows = Set(mask.indices.filter { mask[$0] == 15 }.map { $0 / 135 })
      let heartRows = mask.indices.filter { (11...14).contains(mask[$0]) }.map { $0 / 135 }
      #expect(fatRows.count == 4 || fatRows.isEmpty)
      #expect((fatRows.max() ?? -1) < (heartRows.min() ?? 0))
      let lengths = Set(fatRows.map { row in mask[row * 135..<(row + 1) * 135].count { $0 == 15 } })
      #expect(lengths.count <= 1)
    }
  }

  @Test func `parts outside the image are cut off`() {
    var generator = RandomGenerator(seed: 1)
    var anatomy = Anatomy(diagnosis: .dcm, dataset: .size, using: &generator)
    anatomy.left.radius = 60
    anatomy.right.radius = 40
    anatomy.fatLength = 500
    let mask = Segmentation(of: anatomy).mask
    #expect(mask.count == 105 * 135)
    #expect(mask.contains(11))
    anatomy.left.radius = 10_000
    anatomy.headroom = 3_000
    #expect(Segmentation(of: anatomy).mask.count == 105 * 135)
  }

  @Test func `empty anatomy gives an empty mask`() {
    var generator = RandomGenerator(seed: 1)
    var anatomy = Anatomy(diagnosis: .nor, dataset: .size, using: &generator)
    anatomy.left.radius = 0
    anatomy.left.wallThickness = 0
    anatomy.right.radius = 0
    anatomy.right.wallThickness = 0
    anatomy.fatLength = 0
    anatomy.headroom = 0
    #expect(Segmentation(of: anatomy).mask.allSatisfy { $0 == 0 })
  }

  /// Percentages below 0 occur about three times in 10,000.
  @Test func `negative percentages of fat give no fat`() {
    var generator = RandomGenerator(seed: 2)
    let people = (0..<20_000).map { _ in Anatomy(diagnosis: .nor, dataset: .tag, using: &generator) }
    let lean = people.filter { $0.fatLength <= 0 }
    #expect(!lean.isEmpty)
    for person in lean {
      #expect(person.fatLength == 0)
      #expect(!Segmentation(of: person).mask.contains(15))
    }
  }
}

@Suite struct MaskTests {
  private let dataset = ImageDataset(synthetic: .tag, count: 12, seed: 14)

  @Test func `each region has its mask values`() {
    let maskValues = [Region.inside, .named("fat"), .marker].map { region in
      let isMember = ImageFormat.cardiac.membership(of: region)
      return (0...255).filter { isMember[$0] }
    }
    #expect(maskValues == [[11, 12, 13, 14], [15], [16]])
  }
}
