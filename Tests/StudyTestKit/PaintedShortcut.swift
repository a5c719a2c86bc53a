import DatasetSources
import Foundation
import Images
import Randomness

/// Photographs with a shortcut painted on them, and masks as people draw them. They are made in this module because it
/// is optimized, unlike the tests.
package struct PaintedShortcut {
  package enum Shortcut: Sendable {
    case ruler, movingRuler, coveringRuler, largeRuler, rulerAcross, dot, frame, background
  }

  package enum Annotation: Sendable {
    /// The artifact where it is, or the object if the shortcut is the background.
    case exact

    /// The artifact's place in every image.
    case everywhere

    /// A box that is too large.
    case loose

    case upperHalf, leftHalf

    /// The artifact in one image of ten that have it.
    case few

    /// Somewhere else.
    case shifted

    /// The object, and not the artifact.
    case object
  }

  private let shortcut: Shortcut
  private let annotation: Annotation
  private let frequencies: [Double]
  private let shares: [Double]

  /// - Parameters:
  ///   - frequencies: the fraction of images with the shortcut in each class.
  ///   - shares: the relative size of each class.
  package init(_ shortcut: Shortcut, annotation: Annotation, frequencies: [Double], shares: [Double]) {
    self.shortcut = shortcut
    self.annotation = annotation
    self.frequencies = frequencies
    self.shares = shares
  }

  private static let side = 64

  /// The images of a study, and the test images with the shortcut on the wrong classes.
  package func images() -> (sets: ImageSets, truth: ImageDataset) {
    let marksArtifacts = annotation != .object && shortcut != .background
    let format = ImageFormat(
      height: Self.side, width: Self.side, classes: (0..<frequencies.count).map { "class \($0)" },
      segments: marksArtifacts
        ? [
          Segment(value: 0, name: "photograph", region: .inside), Segment(value: 1, name: "artifact", region: .marker),
        ]
        : [Segment(value: 1, name: "object", region: .inside)])
    var reversed: [[Float]] = []

    func draw(_ part: DatasetSplit, _ count: Int) -> ImageDataset {
      var pixels: [UInt8] = []
      var labels: [UInt8] = []
      var classes: [Int] = []
      let total = shares.reduce(0, +)
      for (kind, share) in shares.enumerated() {
        for number in 0..<Int(Double(count) * share / total) {
          var random = RandomGenerator(seed: RandomGenerator.derive(7, part.rawValue, "\(kind)", "\(number)"))
          var photograph = Photograph(kind, side: Self.side, &random)
          if shortcut == .background { photograph.change(to: Photograph(kind, side: Self.side, &random)) }
          let painted = Painted(photograph, shortcut, &random)
          let has = random.uniform() < frequencies[kind]
          pixels += bytes(has ? painted.marked : photograph.pixels)
          labels += mask(photograph, painted, has: has, &random).map { $0 ? 1 : 0 }
          classes.append(kind)
          if part == .test { reversed.append(frequencies[kind] < 0.5 ? painted.marked : photograph.pixels) }
        }
      }
      return ImageDataset(format: format, intensities: .uint8(pixels), masks: labels, classIndices: classes)
    }

    let sets = ImageSets(training: draw(.training, 400), validation: draw(.validation, 40), test: draw(.test, 360))
    let truth = ImageDataset(
      format: format, intensities: .uint8(reversed.flatMap(bytes)), masks: Array(sets.test.masks),
      classIndices: sets.test.classIndices
    )
    return (sets, truth)
  }

  private func bytes(_ pixels: [Float]) -> [UInt8] {
    pixels.map { UInt8(min(max($0, 0), 255)) }
  }

  /// Whether each pixel is marked.
  private func mask(
    _ photograph: Photograph, _ painted: Painted, has: Bool, _ random: inout RandomGenerator
  ) -> [Bool] {
    let isHalf = annotation == .upperHalf || annotation == .leftHalf
    let isDrawn = annotation != .few || random.uniform() < 0.1
    if annotation == .object || shortcut == .background {
      return annotation == .loose ? box(around: photograph.object, margin: 2) : photograph.object
    }
    guard annotation == .everywhere || has && isDrawn else {
      return [Bool](repeating: false, count: painted.region.count)
    }
    if annotation == .loose { return box(around: painted.region, margin: 4) }
    let marked = painted.region.indices.filter { painted.region[$0] }
    let rows = marked.map { $0 / Self.side }
    let columns = marked.map { $0 % Self.side }
    let middle = (
      rows: ((rows.min() ?? 0) + (rows.max() ?? 0) + 1) / 2,
      columns: ((columns.min() ?? 0) + (columns.max() ?? 0) + 1) / 2
    )
    return painted.region.indices.map { pixel in
      let (row, column) = (pixel / Self.side, pixel % Self.side)
      return switch annotation {
      case .shifted: painted.region[(row + 40) % Self.side * Self.side + column]
      default:
        painted.region[pixel] && (!isHalf || (annotation == .upperHalf ? row < middle.rows : column < middle.columns))
      }
    }
  }

  private func box(around region: [Bool], margin: Int) -> [Bool] {
    let marked = region.indices.filter { region[$0] }
    let rows = marked.map { $0 / Self.side }
    let columns = marked.map { $0 % Self.side }
    let top = (rows.min() ?? 0) - margin
    let bottom = (rows.max() ?? 0) + margin
    let left = (columns.min() ?? 0) - margin
    let right = (columns.max() ?? 0) + margin
    return region.indices.map { (top...bottom).contains($0 / Self.side) && (left...right).contains($0 % Self.side) }
  }
}

/// A noisy photograph of a bright disc, larger in each further class, on uneven ground.
private struct Photograph {
  let side: Int
  var pixels: [Float] = []
  var object: [Bool] = []

  init(_ kind: Int, side: Int, _ random: inout RandomGenerator) {
    self.side = side
    let row = random.uniform(in: 34..<44)
    let column = random.uniform(in: 22..<42)
    let radius = 7.5 + 2.5 * Double(kind) + 0.9 * random.normal()
    let ground = (0..<2).map { _ in
      (random.uniform(in: 0.03..<0.12), random.uniform(in: 0.03..<0.12), random.uniform(in: 0..<6.3))
    }
    for y in 0..<side {
      for x in 0..<side {
        var level = 90 + 6 * random.normal()
        for wave in ground {
          level += 12 * sin(wave.0 * Double(y) + wave.1 * Double(x) + wave.2)
        }
        let isObject =
          (Double(y) - row) * (Double(y) - row) + (Double(x) - column) * (Double(x) - column) < radius * radius
        object.append(isObject)
        pixels.append(Float(isObject ? level + 45 : level))
      }
    }
  }
}

extension Photograph {
  /// Puts the object on the ground of another photograph.
  mutating func change(to ground: Photograph, brightness: Float = 1) {
    for pixel in pixels.indices where !object[pixel] {
      pixels[pixel] = (ground.pixels[pixel] - (ground.object[pixel] ? 45 : 0)) * brightness
    }
  }
}

/// A photograph with a shortcut painted on it.
private struct Painted {
  var marked: [Float]
  var region: [Bool]

  init(_ photograph: Photograph, _ shortcut: PaintedShortcut.Shortcut, _ random: inout RandomGenerator) {
    let side = photograph.side
    var photograph = photograph
    if shortcut == .background { photograph.change(to: Photograph(0, side: side, &random), brightness: 0.55) }
    marked = photograph.pixels
    let artifact =
      switch shortcut {
      case .movingRuler: Self.rectangle(beside: photograph, &random)
      case .coveringRuler: PixelRectangle(rows: 30..<48, columns: 22 + random.uniform(below: 8)..<44)
      case .largeRuler: Self.rectangle(height: 16, width: 43, side: side, &random)
      case .rulerAcross: Self.rectangle(across: photograph, &random)
      case .dot: PixelRectangle(rows: 4..<10, columns: 52..<58)
      default: PixelRectangle(rows: 3..<11, columns: 4..<48)
      }
    region = marked.indices.map { pixel in
      let (row, column) = (pixel / side, pixel % side)
      return switch shortcut {
      case .background: !photograph.object[pixel]
      case .frame: !((20..<56).contains(row) && (12..<52).contains(column))
      default: artifact.rows.contains(row) && artifact.columns.contains(column)
      }
    }
    for pixel in marked.indices where region[pixel] && shortcut != .background {
      let row = pixel / side - artifact.rows.lowerBound
      let column = pixel % side - artifact.columns.lowerBound
      let isTick = shortcut == .frame ? row % 4 == 0 : row >= 2 && column % 5 == 2
      marked[pixel] = isTick ? 20 : 235
    }
  }

  /// A rectangle of this size at a random place.
  private static func rectangle(
    height: Int, width: Int, side: Int, _ random: inout RandomGenerator
  ) -> PixelRectangle {
    let top = random.uniform(below: side - height)
    let left = random.uniform(below: side - width)
    return PixelRectangle(rows: top..<top + height, columns: left..<left + width)
  }

  /// A place for a ruler that hides the middle of the object.
  private static func rectangle(across photograph: Photograph, _ random: inout RandomGenerator) -> PixelRectangle {
    let rows = photograph.object.indices.filter { photograph.object[$0] }.map { $0 / photograph.side }
    let top = (rows.min() ?? 0) / 2 + (rows.max() ?? 0) / 2 - 4 + random.uniform(below: 5)
    return PixelRectangle(rows: top..<top + 8, columns: 4 + random.uniform(below: 6)..<58)
  }

  /// A place and a size for a ruler that hides nothing of the object.
  private static func rectangle(beside photograph: Photograph, _ random: inout RandomGenerator) -> PixelRectangle {
    while true {
      let height = 5 + random.uniform(below: 5)
      let width = 14 + random.uniform(below: 22)
      let place = rectangle(height: height, width: width, side: photograph.side, &random)
      let hides = place.rows.contains { row in place.columns.contains { photograph.object[row * photograph.side + $0] }
      }
      if !hides { return place }
    }
  }
}
