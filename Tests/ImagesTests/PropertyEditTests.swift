import Foundation
import Images
import Randomness
import Testing

@Suite struct PropertyEditTests {
  private static let side = 48

  /// A change of an image's levels, which are from 0 to 1 and have 3 channels.
  private typealias Style = ([Double], inout RandomGenerator) -> [Double]

  /// Returns a smooth colored texture with a little noise.
  private static func texture(seed: UInt64) -> [Double] {
    var random = RandomGenerator(seed: seed)
    let waves = (0..<12).map { (index: Int) -> [Double] in
      let (angle, frequency) = (random.uniform(in: 0.0..<6.28), 0.2 * Double(index + 1))
      return [frequency * cos(angle), frequency * sin(angle), random.uniform(in: 0.0..<6.28), 0.08 / Double(index + 1)]
    }
    let mean = random.uniform(in: 0.4..<0.5)
    return (0..<side * side).flatMap { (pixel: Int) -> [Double] in
      let (x, y) = (Double(pixel % side), Double(pixel / side))
      var level = mean + 0.004 * random.normal()
      for wave in waves { level += wave[3] * sin(wave[0] * x + wave[1] * y + wave[2]) }
      return [level, 0.9 * level, 0.8 * level]
    }
  }

  /// Returns styles that do not use the code under test, except for libjpeg.
  private static func style(of property: EditableProperty) -> Style {
    switch property {
    case .color: { levels, _ in levels.indices.map { levels[$0] * [1.06, 1, 0.92][$0 % 3] } }
    case .brightness: { levels, _ in levels.map { pow($0, 0.7) } }
    case .contrast: { levels, _ in levels.indices.map { 1.4 * levels[$0] - 0.4 * [0.45, 0.405, 0.36][$0 % 3] } }
    case .noise:
      { levels, random in
        (0..<side * side).flatMap { _ in [Double](repeating: random.normal(), count: 3) }
          .enumerated().map { levels[$0] + 0.02 * $1 }
      }
    case .sharpness: { levels, _ in blurring(blurring(levels, step: 3), step: 3 * side) }
    case .compression:
      { levels, _ in
        var augmentation = Augmentation()
        augmentation.compression = 0.8
        let image = dataset([levels], classes: [0])
        let versions = (0..<4).map { augmentation.pixels(of: 0, in: image, channels: 3, seed: $0) }
        let strongest = versions.max {
          distance($0, image.pixels(of: 0, channels: 3)) < distance($1, image.pixels(of: 0, channels: 3))
        }
        return (strongest ?? []).map { (Double($0) + 1) / 2 }
      }
    }
  }

  private static func blurring(_ levels: [Double], step: Int) -> [Double] {
    levels.indices.map { (index: Int) -> Double in
      guard index >= step, index + step < levels.count else { return levels[index] }
      return (levels[index - step] + 2 * levels[index] + levels[index + step]) / 4
    }
  }

  private static func dataset(
    _ images: [[Double]], classes: [Int], side: Int = side, channels: Int = 3, bits: Int = 8
  ) -> ImageDataset {
    let format = ImageFormat(
      height: side, width: side, channels: channels, bits: bits, classes: ["a", "b", "c", "d"], segments: [])
    let levels = images.joined().map { min(max($0, 0), 1) }
    let intensities: Intensities =
      bits == 8
      ? .uint8(levels.map { UInt8(($0 * 255).rounded()) }) : .uint16(levels.map { UInt16(($0 * 65535).rounded()) })
    return ImageDataset(
      format: format, intensities: intensities, masks: [UInt8](repeating: 0, count: images.count * side * side),
      classIndices: classes)
  }

  /// Returns the same 8 textures in the classes 0, 1 and 3, with a style in class 1.
  private static func planting(_ property: EditableProperty, bits: Int = 8) -> ImageDataset {
    var random = RandomGenerator(seed: 1)
    let plain = (0..<8).map { texture(seed: $0) }
    let styled = plain.map { style(of: property)($0, &random) }
    return dataset(plain + styled + plain, classes: (0..<24).map { [0, 1, 3][$0 / 8] }, bits: bits)
  }

  private func edits(in images: ImageDataset) -> [PropertyEdit] {
    let measures = (0..<images.count).map {
      PropertyMeasures(images.pixels(of: $0, channels: images.format.channels), format: images.format)
    }
    return PropertyEdit.all(in: images, measures: measures, seed: 0)
  }

  private static func distance(_ first: [Float], _ second: [Float]) -> Double {
    (zip(first, second).reduce(0.0) { $0 + pow(Double($1.0 - $1.1), 2) } / Double(first.count)).squareRoot()
  }

  @Test(arguments: EditableProperty.allCases, [8, 16])
  func `planted style gets an edit of its strength, and the others get weak ones`(
    property: EditableProperty, bits: Int
  ) throws {
    let images = Self.planting(property, bits: bits)
    let all = edits(in: images)
    let planted = try #require(all.first { $0.property == property })
    #expect(planted.classes == [1])
    let (plain, styled) = (images.pixels(of: 0, channels: 3), images.pixels(of: 8, channels: 3))
    let values = (0..<16).map {
      planted.value(of: PropertyMeasures(images.pixels(of: $0, channels: 3), format: images.format))
    }
    let (low, high) = (values[..<8].reduce(0, +) / 8, values[8...].reduce(0, +) / 8)
    #expect(abs(high - low - planted.difference) < 1e-9 && abs(high + low - 2 * planted.midpoint) < 1e-9)
    var random = RandomGenerator(seed: 2)
    for edit in all {
      #expect(edit.isValid(classCount: 4))
      let versions = edit.versions(of: plain, format: images.format, using: &random)
      let ratio = Self.distance(versions.control, versions.edited) / Self.distance(plain, styled)
      #expect(edit == planted ? (0.75...1.33).contains(ratio) : ratio < 0.4, "\(edit.property): \(ratio)")
    }
  }

  @Test(arguments: EditableProperty.allCases)
  func `black padding stays black and does not count`(property: EditableProperty) throws {
    let images = Self.planting(property)
    let edit = try #require(edits(in: images).first { $0.property == property })
    let plain = images.pixels(of: 0, channels: 3)
    var format = images.format
    format.height += 16
    let padded = [Float](repeating: -1, count: 16 * Self.side * 3) + plain
    let values = [PropertyMeasures(plain, format: images.format), PropertyMeasures(padded, format: format)]
      .map(edit.value)
    #expect(abs(values[0] - values[1]) < 0.01 * edit.difference)
    var random = RandomGenerator(seed: 3)
    let versions = edit.versions(of: padded, format: format, using: &random)
    let copies = (0..<4).map { _ in edit.copy(of: padded, format: format, using: &random) }
    #expect((versions.control == padded) == (property != .compression))
    #expect(Set(copies + [padded]).count > 3)
    for pixels in copies + [versions.control, versions.edited] {
      #expect(pixels.prefix(16 * Self.side * 3).allSatisfy { $0 == -1 } && pixels.allSatisfy { abs($0) <= 1 })
    }
  }

  @Test func `equal classes have no edits`() {
    let textures = (0..<4).map { Self.texture(seed: $0) }
    #expect(edits(in: Self.dataset(textures + textures, classes: [0, 0, 0, 0, 1, 1, 1, 1])).isEmpty)
    #expect(edits(in: Self.dataset(textures, classes: [2, 2, 2, 2])).isEmpty)
    #expect(edits(in: Self.dataset([], classes: [])).isEmpty)
  }

  @Test(arguments: [1, 7, 16])
  func `flat gray images differ only in brightness, and a black one has none`(side: Int) throws {
    let levels = [0.3, 0.6, 0.3, 0.6, 0].map { [Double](repeating: $0, count: side * side) }
    let images = Self.dataset(levels, classes: [0, 1, 0, 1, 1], side: side, channels: 1, bits: 16)
    let all = edits(in: images)
    let edit = try #require(all.first)
    #expect(all.map(\.property) == [.brightness] && abs(edit.difference - 0.3) < 1e-4)
    #expect(edit.value(of: PropertyMeasures(images.pixels(of: 4, channels: 1), format: images.format)).isNaN)
    var random = RandomGenerator(seed: 4)
    let edited = edit.versions(of: images.pixels(of: 0, channels: 1), format: images.format, using: &random).edited
    #expect(edited.allSatisfy { abs($0 - 0.2) < 0.06 })
  }

  @Test func `stored edit is the same, and is invalid with wrong numbers`() throws {
    let edit = try #require(edits(in: Self.planting(.color)).first)
    #expect(edit.comparatives == ("redder", "bluer"))
    let data = try JSONEncoder().encode(edit)
    #expect(try JSONDecoder().decode(PropertyEdit.self, from: data) == edit)
    let changes: [(String, Any)] = [
      ("amount", 1e9), ("amount", -1), ("difference", 0), ("tint", [9, 0, 0]), ("classes", [4]), ("classes", [1, 1]),
      ("classes", [Int]()), ("classes", [0, 1, 2, 3]),
    ]
    for (key, value) in changes {
      var fields = try #require(try JSONSerialization.jsonObject(with: data) as? [String: Any])
      fields[key] = value
      let changed = try JSONDecoder().decode(PropertyEdit.self, from: JSONSerialization.data(withJSONObject: fields))
      #expect(!changed.isValid(classCount: 4), "\(key): \(value)")
    }
  }

  @Test(arguments: ["color", "hue", "sharpness", "compression"])
  func `augmentation stores a field only if it is set, and applies it`(field: String) throws {
    let old = #""brightness":0,"contrast":0,"crop":0,"flips":[],"noise":0,"rotation":0,"shift":0"#
    let (none, augmentation) = (
      try JSONDecoder().decode(Augmentation.self, from: Data("{\(old)}".utf8)),
      try JSONDecoder().decode(Augmentation.self, from: Data("{\(old),\"\(field)\":0.5}".utf8))
    )
    let encoder = JSONEncoder()
    encoder.outputFormatting = .sortedKeys
    #expect(try none == Augmentation() && encoder.encode(none) == Data("{\(old)}".utf8))
    #expect(try JSONDecoder().decode(Augmentation.self, from: encoder.encode(augmentation)) == augmentation)
    let images = Self.dataset([Self.texture(seed: 0)], classes: [0])
    let versions = (0..<4).map { augmentation.pixels(of: 0, in: images, channels: 3, seed: $0) }
    #expect(Set(versions + [images.pixels(of: 0, channels: 3)]).count == 5)
    let gray = Self.dataset([[0.5]], classes: [0], side: 1, channels: 1, bits: 16)
    #expect(augmentation.pixels(of: 0, in: gray, channels: 3, seed: 0).allSatisfy { abs($0) < 0.02 })
  }

  /// The expected values are from torchvision's `adjust_hue`.
  @Test(arguments: [
    (0.1, [0.9, 0.42, 0.2, 0.1, 0.7, 0.66, 0.8, 0.25, 0.77, 0.6, 0.6, 0.6] as [Float]),
    (-0.35, [0.2, 0.47, 0.9, 0.7, 0.24, 0.1, 0.25, 0.8, 0.445, 0.6, 0.6, 0.6] as [Float]),
  ])
  func `hue is rotated as in torchvision`(fraction: Double, expected: [Float]) {
    var pixels: [Float] = [0.9, 0.2, 0.4, 0.1, 0.7, 0.3, 0.5, 0.25, 0.8, 0.6, 0.6, 0.6].map { 2 * $0 - 1 }
    Augmentation.rotateHue(of: &pixels, by: fraction)
    #expect(zip(pixels, expected).allSatisfy { abs(($0 + 1) / 2 - $1) < 1e-4 })
  }
}
