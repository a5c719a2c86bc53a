import Documents
import Foundation
import Images
import Randomness

/// Random changes of the training images and their masks. They depend only on the trial's seed, the epoch and the
/// image, so that matched trials see the same images in every arm.
package struct Augmentation: Codable, Sendable, Equatable {
  /// A reflection, applied with probability 1/2. Horizontal flips swap left and right.
  package enum Flip: String, Codable, Sendable, CaseIterable {
    case horizontal, vertical
  }

  package var flips: [Flip]

  /// The maximum in each direction as a fraction of the image's side, 0...0.5.
  package var shift: Double

  /// The maximum to either side in degrees, 0...180.
  package var rotation: Double

  /// The standard deviation of normal noise, as a fraction of the range from black to white, 0...1.
  package var noise: Double

  package init(flips: [Flip] = [], shift: Double = 0, rotation: Double = 0, noise: Double = 0) {
    self.flips = flips
    self.shift = shift
    self.rotation = rotation
    self.noise = noise
  }

  private static let settings: [Setting<Augmentation>] = [
    Setting("flip", "`horizontal`, `vertical`, or a list of both.") { try $0.readFlips($1) },
    Setting(
      "shift",
      """
      The maximum fraction of a side, 0 to 0.5. An image whose masked region is shifted out has no heatmap loss in \
      that step.
      """
    ) { $0.shift = try $1.number(in: StudyLimits.shift) },
    Setting("rotation", "The maximum angle in degrees.") { $0.rotation = try $1.number(in: StudyLimits.rotation) },
    Setting("noise", "The standard deviation, as a fraction of the range from black to white.") {
      $0.noise = try $1.number(in: StudyLimits.fraction)
    },
  ]

  package static let fields = settings.map(\.definition)

  init(_ field: StudyField) throws {
    self.init()
    try field.fields(known: Self.fields.names).read(Self.settings, into: &self)
  }

  private mutating func readFlips(_ field: StudyField) throws {
    for item in try field.itemOrItems(expected: "horizontal, vertical or both") {
      let flip = try item.choice(Flip.self)
      guard !flips.contains(flip) else { throw item.error("duplicate direction `\(flip.rawValue)`") }
      flips.append(flip)
    }
  }

  /// The images at `indices`, augmented. An image has no mask if the transform moved its whole relevant region away.
  /// - Parameter seeds: one per index. Equal seeds give equal transforms.
  package func apply(to dataset: ImageDataset, _ indices: [Int], seeds: [UInt64]) -> ImageDataset {
    let format = dataset.format
    var uint8: [UInt8] = []
    var uint16: [UInt16] = []
    let (masks, hasMask) = transformedMasks(of: dataset, indices, seeds: seeds)
    let maxLevel: Float = format.bits == 8 ? 255 : 65_535
    for (index, seed) in zip(indices, seeds) {
      var generator = RandomGenerator(seed: seed)
      let transform = GeometricTransform(self, height: format.height, width: format.width, using: &generator)
      var values: [Float] = []
      values.reserveCapacity(format.valuesPerImage)
      // From -1...1 to 0...1.
      values += dataset.intensities.normalized(in: dataset.valueRange(of: index)).map { ($0 + 1) / 2 }
      for value in transform.transformedIntensities(values, channels: format.channels) {
        let noisy = noise > 0 ? value + Float(noise * generator.normal()) : value
        let level = (min(max(noisy, 0), 1) * maxLevel).rounded()
        if format.bits == 8 {
          uint8.append(UInt8(level))
        } else {
          uint16.append(UInt16(level))
        }
      }
    }
    return ImageDataset(
      format: format, intensities: format.bits == 8 ? .uint8(uint8) : .uint16(uint16), masks: masks,
      classIndices: indices.map { dataset.classIndices[$0] }, hasMask: hasMask,
      groupIndices: dataset.groupIndices.isEmpty ? [] : indices.map { dataset.groupIndices[$0] })
  }

  /// The images at `indices` with transformed masks but unchanged pixels.
  package func applyToMasks(of dataset: ImageDataset, _ indices: [Int], seeds: [UInt64]) -> ImageDataset {
    let (masks, hasMask) = transformedMasks(of: dataset, indices, seeds: seeds)
    return dataset.subset(indices, masks: masks, hasMask: hasMask)
  }

  private func transformedMasks(
    of dataset: ImageDataset, _ indices: [Int], seeds: [UInt64]
  ) -> (masks: [UInt8], hasMask: [Bool]) {
    let format = dataset.format
    var masks: [UInt8] = []
    var hasMask: [Bool] = []
    let isInside = format.membership(of: .inside)
    for (index, seed) in zip(indices, seeds) {
      var generator = RandomGenerator(seed: seed)
      let transform = GeometricTransform(self, height: format.height, width: format.width, using: &generator)
      let mask = transform.transformedMask(dataset.mask(of: index))
      masks += mask
      hasMask.append(dataset.hasMask[index] && mask.contains { isInside[Int($0)] })
    }
    return (masks, hasMask)
  }
}

/// A random flip, rotation and shift, applied by looking up the source position of each pixel.
package struct GeometricTransform {
  package let height: Int
  package let width: Int
  private let flipsColumns: Bool
  private let flipsRows: Bool
  private let shift: (rows: Double, columns: Double)
  private let cosine: Double
  private let sine: Double

  package init(_ augmentation: Augmentation, height: Int, width: Int, using generator: inout RandomGenerator) {
    self.height = height
    self.width = width
    // Always five numbers, so that one setting does not affect the randomness of another.
    let samples = (0..<5).map { _ in generator.uniform() }
    flipsColumns = augmentation.flips.contains(.horizontal) && samples[0] < 0.5
    flipsRows = augmentation.flips.contains(.vertical) && samples[1] < 0.5
    shift = (
      (2 * samples[2] - 1) * augmentation.shift * Double(height),
      (2 * samples[3] - 1) * augmentation.shift * Double(width)
    )
    let angle = (2 * samples[4] - 1) * augmentation.rotation * .pi / 180
    cosine = cos(angle)
    sine = sin(angle)
  }

  /// The position in the original image of a pixel of the transformed one. The center of the first pixel is (0, 0).
  private func sourcePosition(_ row: Int, _ column: Int) -> (row: Double, column: Double) {
    let centerRow = Double(height - 1) / 2
    let centerColumn = Double(width - 1) / 2
    let y = Double(row) - centerRow - shift.rows
    let x = Double(column) - centerColumn - shift.columns
    let rotatedY = cosine * y - sine * x
    let rotatedX = sine * y + cosine * x
    return (centerRow + (flipsRows ? -rotatedY : rotatedY), centerColumn + (flipsColumns ? -rotatedX : rotatedX))
  }

  /// `sourcePosition` as a 2 x 3 matrix for `Device.resample`.
  package var matrix: [Float] {
    let (width, height) = (Double(width), Double(height))
    let x: Double = flipsColumns ? -1 : 1
    let y: Double = flipsRows ? -1 : 1
    return [
      x * cosine, x * sine * height / width, -x * (sine * shift.rows + cosine * shift.columns) * 2 / width,
      -y * sine * width / height, y * cosine, -y * (cosine * shift.rows - sine * shift.columns) * 2 / height,
    ].map { Float($0) }
  }

  /// The transformed mask by nearest-neighbor interpolation; 0 beyond the edges.
  func transformedMask(_ mask: [UInt8]) -> [UInt8] {
    var transformed = [UInt8](repeating: 0, count: height * width)
    for row in 0..<height {
      for column in 0..<width {
        let position = sourcePosition(row, column)
        let y = Int(position.row.rounded())
        let x = Int(position.column.rounded())
        guard (0..<height).contains(y), (0..<width).contains(x) else { continue }
        transformed[row * width + column] = mask[y * width + x]
      }
    }
    return transformed
  }

  /// The transformed pixels by bilinear interpolation; black beyond the edges.
  func transformedIntensities(_ values: [Float], channels: Int) -> [Float] {
    var transformed = [Float](repeating: 0, count: values.count)
    for row in 0..<height {
      for column in 0..<width {
        let position = sourcePosition(row, column)
        let top = Int(position.row.rounded(.down))
        let left = Int(position.column.rounded(.down))
        let rowFraction = Float(position.row - Double(top))
        let columnFraction = Float(position.column - Double(left))
        for (y, weightY) in [(top, 1 - rowFraction), (top + 1, rowFraction)]
        where weightY > 0 && (0..<height).contains(y) {
          for (x, weightX) in [(left, 1 - columnFraction), (left + 1, columnFraction)]
          where weightX > 0 && (0..<width).contains(x) {
            for channel in 0..<channels {
              transformed[(row * width + column) * channels + channel] +=
                weightY * weightX * values[(y * width + x) * channels + channel]
            }
          }
        }
      }
    }
    return transformed
  }
}
