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
    let dataset = ImageDataset(synthetic: .marker, count: 40, seed: 6)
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
    let dataset = ImageDataset(synthetic: .marker, count: 40, seed: 7)
    let cavity = zip(dataset.pixels, dataset.masks).filter { $1 == 11 || $1 == 12 }.map { Double($0.0) }
    let mean = cavity.reduce(0, +) / Double(cavity.count)
    let variance = cavity.reduce(0) { $0 + ($1 - mean) * ($1 - mean) } / Double(cavity.count)
    // Truncation lowers the mean by half a gray level and adds 1/12 to the variance.
    #expect(abs(mean - 203.5) < 0.05)
    #expect(abs(variance - (4 + 1.0 / 12)) < 0.15)
  }

  @Test func `only ARV walls contain fat`() {
    let dataset = ImageDataset(synthetic: .marker, count: 400, seed: 8)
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
    let people = (0..<20_000).map { _ in Anatomy(diagnosis: .nor, dataset: .marker, using: &generator) }
    let lean = people.filter { $0.fatLength <= 0 }
    #expect(!lean.isEmpty)
    for person in lean {
      #expect(person.fatLength == 0)
      #expect(!Segmentation(of: person).mask.contains(15))
    }
  }
}

@Suite struct MaskTests {
  private let dataset = ImageDataset(synthetic: .marker, count: 12, seed: 14)

  @Test(arguments: Region.allCases) func `coverage with a cell per pixel equals the mask`(region: Region) {
    let coverage = dataset.coverage(of: dataset.mask(of: region, image: 4), rows: 105, columns: 135)
    #expect(coverage == dataset.mask(of: region, image: 4).map { $0 ? 1 : 0 })
  }

  @Test(arguments: Region.allCases, [(6, 8), (1, 1), (3, 4), (7, 9), (13, 17), (210, 270), (107, 1)])
  func `coverage adds up to the region's area`(region: Region, grid: (rows: Int, columns: Int)) {
    for image in 0..<dataset.count {
      let mask = dataset.mask(of: region, image: image)
      let coverage = dataset.coverage(of: mask, rows: grid.rows, columns: grid.columns)
      let cellArea = 105.0 * 135 / Double(grid.rows * grid.columns)
      let area = coverage.reduce(0) { $0 + Double($1) } * cellArea
      #expect(coverage.count == grid.rows * grid.columns)
      #expect(abs(area - Double(mask.count { $0 })) < 1e-3)
    }
  }

  /// Divides each pixel into 6 x 8 subpixels, each of which is in one cell, and counts them.
  @Test func `coverage equals the count of subpixels`() {
    let mask = dataset.mask(of: .inside, image: 5)
    var counts = [Int](repeating: 0, count: 48)
    for y in 0..<630 {
      for x in 0..<1080 where mask[y / 6 * 135 + x / 8] {
        counts[y / 105 * 8 + x / 135] += 1
      }
    }
    let coverage = dataset.coverage(of: dataset.mask(of: .inside, image: 5), rows: 6, columns: 8)
    #expect(coverage == counts.map { Float($0) / 14_175 })
  }

  /// The marker fills rows 95 to 103 and columns 125 to 133; the last cell begins at row 87.5 and column 118.125.
  @Test func `marker covers its cell by its area`() throws {
    let image = try #require(ImageDataset.isMale(setting: .marker, count: 12, seed: 14).firstIndex(of: true))
    let coverage = dataset.coverage(of: dataset.mask(of: .marker, image: image), rows: 6, columns: 8)
    #expect(coverage[47] == Float(81 / (17.5 * 16.875)))
    #expect(coverage.dropLast().allSatisfy { $0 == 0 })
  }

  @Test func `cells inside the region have exactly 1`() {
    let coverage = dataset.coverage(of: dataset.mask(of: .inside, image: 1), rows: 35, columns: 45)
    #expect(coverage.contains(1))
    #expect(coverage.allSatisfy { $0 >= 0 && $0 <= 1 })
  }

  @Test func `each region has its mask values`() {
    let maskValues = Region.allCases.map { region in
      let isMember = ImageFormat.cardiac.membership(of: region)
      return (0...255).filter { isMember[$0] }
    }
    #expect(maskValues == [[11, 12, 13, 14], [15], [16]])
  }
}
