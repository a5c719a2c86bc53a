import Demos
import Files
import Images
import Randomness
import Testing

extension ImageDataset {
  var pixels: [UInt8] {
    if case .uint8(let values) = intensities {
      values
    } else {
      []
    }
  }

  var pixelsWithoutMarker: [UInt8] {
    guard let variants else { return pixels }
    return if case .uint8(let values) = variants.background {
      values
    } else {
      []
    }
  }

  var diagnoses: [Diagnosis] { classIndices.compactMap { Diagnosis(rawValue: $0) } }

  /// Whether the person in each image of a synthetic dataset is male.
  static func isMale(setting: SyntheticDataset, count: Int, seed: UInt64) -> [Bool] {
    (0..<count).map { image in
      let diagnosis = Diagnosis.allCases[image % 4]
      var generator = RandomGenerator(seed: RandomGenerator.derive(seed, "image", setting.rawValue, String(image)))
      return Anatomy(diagnosis: diagnosis, dataset: setting, using: &generator).isMale
    }
  }
}

@Suite struct ImageDatasetTests {
  @Test(arguments: SyntheticDataset.allCases) func `arrays have the expected sizes`(setting: SyntheticDataset) {
    let dataset = ImageDataset(synthetic: setting, count: 9, seed: 1)
    #expect(dataset.count == 9)
    #expect(dataset.pixels.count == 9 * 105 * 135)
    #expect(dataset.pixelsWithoutMarker.count == 9 * 105 * 135)
    #expect(dataset.masks.count == 9 * 105 * 135)
    #expect(dataset.diagnoses.count == 9)
    #expect(dataset.pixelRange(of: 8) == 8 * 14_175..<9 * 14_175)
  }

  @Test func `dataset may be empty`() {
    let dataset = ImageDataset(synthetic: .tag, count: 0, seed: 1)
    #expect(dataset.pixels.isEmpty && dataset.masks.isEmpty && dataset.diagnoses.isEmpty)
    #expect(dataset.digest.count == 64)
  }

  @Test func `classes are balanced`() {
    let dataset = ImageDataset(synthetic: .tag, count: 40, seed: 1)
    for diagnosis in Diagnosis.allCases {
      #expect(dataset.diagnoses.count { $0 == diagnosis } == 10)
    }
    #expect(dataset.diagnoses.prefix(5) == [.nor, .dcm, .hcm, .arv, .nor])
  }

  @Test(arguments: SyntheticDataset.allCases) func `equal seeds give equal images`(setting: SyntheticDataset) {
    let one = ImageDataset(synthetic: setting, count: 8, seed: 3)
    let two = ImageDataset(synthetic: setting, count: 8, seed: 3)
    #expect(one.pixels == two.pixels)
    #expect(one.pixelsWithoutMarker == two.pixelsWithoutMarker)
    #expect(one.masks == two.masks)
  }

  @Test(arguments: SyntheticDataset.allCases) func `smaller dataset is a prefix of a larger one`(
    setting: SyntheticDataset
  ) {
    let small = ImageDataset(synthetic: setting, count: 6, seed: 3)
    let large = ImageDataset(synthetic: setting, count: 13, seed: 3)
    #expect(large.pixels.starts(with: small.pixels))
    #expect(large.pixelsWithoutMarker.starts(with: small.pixelsWithoutMarker))
    #expect(large.masks.starts(with: small.masks))
  }

  @Test func `all images differ`() {
    let one = ImageDataset(synthetic: .size, count: 20, seed: 3)
    let two = ImageDataset(synthetic: .size, count: 20, seed: 4)
    let images = [one, two].flatMap { dataset in (0..<20).map { Array(dataset.pixels[dataset.pixelRange(of: $0)]) } }
    #expect(Set(images).count == 40)
  }

  @Test func `diagnoses have their usual abbreviations`() {
    #expect(Diagnosis.allCases.map(\.name) == ["NOR", "DCM", "HCM", "ARV"])
  }
}

@Suite struct DigestTests {
  /// Digests by the second implementation in scripts/golden/cardiac.py, of the dataset's name and a zero byte, the
  /// number of images in 8 bytes, pixels, masks, a byte per diagnosis and a byte per sex.
  @Test(arguments: [
    (SyntheticDataset.size, "cfcba7518106873259c148d5172ee95e34fdcb71313b74d5b14b5ff7facb7f25"),
    (.tag, "237701010e764b3260d575f818e46a0d49342fd52aaf5f0386462d69eb77aec5"),
    (.corner, "191fb03c899c97fd89366c142bd8db1bf3c7ccf559020734c6ce31026327f3a2"),
  ])
  func `images equal the reference implementation's`(setting: SyntheticDataset, digest: String) {
    let dataset = ImageDataset(synthetic: setting, count: 40, seed: 2026)
    let isMale = ImageDataset.isMale(setting: setting, count: 40, seed: 2026)
    let bytes: [[UInt8]] = [
      Array(setting.rawValue.utf8) + [0], [40, 0, 0, 0, 0, 0, 0, 0], dataset.pixels,
      Array(dataset.masks),
      dataset.classIndices.map { UInt8($0) }, isMale.map { $0 ? 1 : 0 },
    ]
    #expect(sha256(bytes) == digest)
  }
}

/// The paper's table (section 1) has means over 500 images per class from the author's generator. This test generates
/// as many: both means vary, so their difference has a standard error of sqrt(2 / 500) times the table's standard
/// deviation.
@Suite struct DistributionTests {
  struct Row: Sendable {
    let setting: SyntheticDataset
    let diagnosis: Diagnosis
    let heartArea: (mean: Double, deviation: Double)
    let meanPixel: (mean: Double, deviation: Double)
    var markerFraction = 0.0
  }

  static let table = [
    Row(setting: .size, diagnosis: .nor, heartArea: (0.098, 0.036), meanPixel: (14.5, 4.8)),
    Row(setting: .size, diagnosis: .hcm, heartArea: (0.096, 0.033), meanPixel: (10.5, 3.2)),
    Row(setting: .size, diagnosis: .dcm, heartArea: (0.187, 0.066), meanPixel: (31.2, 10.3)),
    Row(setting: .size, diagnosis: .arv, heartArea: (0.133, 0.044), meanPixel: (21.7, 6.7)),
    Row(setting: .tag, diagnosis: .nor, heartArea: (0.0710, 0.0008), meanPixel: (11.6, 0.9), markerFraction: 0.50),
    Row(setting: .tag, diagnosis: .hcm, heartArea: (0.0665, 0.0026), meanPixel: (8.6, 1.0), markerFraction: 0.62),
    Row(setting: .tag, diagnosis: .dcm, heartArea: (0.1367, 0.0024), meanPixel: (23.8, 1.0), markerFraction: 0.51),
    Row(setting: .tag, diagnosis: .arv, heartArea: (0.0899, 0.0034), meanPixel: (16.2, 1.0), markerFraction: 0.73),
  ]

  private static let datasets = [
    SyntheticDataset.size: ImageDataset(synthetic: .size, count: 2000, seed: 16),
    .tag: ImageDataset(synthetic: .tag, count: 2000, seed: 16),
  ]

  @Test(arguments: table) func `means equal the paper's within three standard errors`(row: Row) throws {
    let dataset = try #require(Self.datasets[row.setting])
    let images = (0..<dataset.count).filter { dataset.diagnoses[$0] == row.diagnosis }
    try #require(images.count == 500)
    let pixels = Double(ImageFormat.cardiac.pixelsPerImage)
    let heartAreas = images.map { Double(dataset.mask(of: .inside, image: $0).count { $0 }) / pixels }
    let meanPixels = images.map {
      Double(dataset.pixels[dataset.pixelRange(of: $0)].reduce(0) { $0 + Int($1) }) / pixels
    }
    let markers = images.map { dataset.mask(of: .marker, image: $0).contains(true) ? 1.0 : 0 }
    let fractionDeviation = (row.markerFraction * (1 - row.markerFraction)).squareRoot()

    let metrics: [(values: [Double], expected: (mean: Double, deviation: Double))] = [
      (heartAreas, row.heartArea), (meanPixels, row.meanPixel), (markers, (row.markerFraction, fractionDeviation)),
    ]
    for (values, expected) in metrics {
      let mean = values.reduce(0, +) / 500
      let standardError = expected.deviation * (2.0 / 500).squareRoot()
      #expect(abs(mean - expected.mean) <= 3 * standardError, "\(mean) is not \(expected.mean)")
    }
  }

  /// The sample standard deviation varies by 1 / sqrt(2 x 500) = 3.2 % of itself; the table rounds to one or two
  /// digits.
  @Test(arguments: table) func `heart areas vary as in the paper`(row: Row) throws {
    let dataset = try #require(Self.datasets[row.setting])
    let areas = (0..<dataset.count).filter { dataset.diagnoses[$0] == row.diagnosis }.map { image in
      Double(dataset.mask(of: .inside, image: image).count { $0 }) / Double(ImageFormat.cardiac.pixelsPerImage)
    }
    let mean = areas.reduce(0, +) / 500
    let deviation = (areas.reduce(0) { $0 + ($1 - mean) * ($1 - mean) } / 499).squareRoot()
    #expect(abs(deviation / row.heartArea.deviation - 1) < 0.2)
  }
}
