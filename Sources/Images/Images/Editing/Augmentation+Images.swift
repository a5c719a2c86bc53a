import Foundation
import Randomness

// This extension is not in `Studies`, since the fast build does not optimize that module.
extension Augmentation {
  /// Normally distributed numbers with a mean of exactly 0. Choosing one of them is much faster than drawing a new one.
  private static let normalNumbers: [Float] = {
    var generator = RandomGenerator(seed: 0)
    return generator.normals(1 << 15, deviation: 1).flatMap { [$0, -$0] }
  }()

  /// Returns an augmented image as input of a network; see `ImageDataset.pixels(of:channels:)`.
  /// - Parameter seed: determines the transform, which is the same in `applyToMasks`.
  package func pixels(of index: Int, in dataset: ImageDataset, channels: Int, seed: UInt64) -> [Float] {
    guard changesImages else { return dataset.pixels(of: index, channels: channels) }
    let format = dataset.format
    var generator = RandomGenerator(seed: seed)
    let transform = GeometricTransform(self, height: format.height, width: format.width, using: &generator)
    var pixels = transform.transformedPixels(dataset.pixels(of: index, channels: format.channels))
    jitter(&pixels, channels: format.channels, using: &generator)
    if color > 0, format.channels == 3 {
      let tint = SIMD3((0..<3).map { _ in log(1 + color * generator.uniform(in: -1.0...1)) })
      pixels = EditableProperty.color.edit(pixels, format: format, by: 1, tint: tint, using: &generator)
    }
    if hue > 0, format.channels == 3 { Self.rotateHue(of: &pixels, by: hue * generator.uniform(in: -1.0...1)) }
    if sharpness > 0 {
      let blur = sharpness * generator.uniform(in: -1.0...1)
      pixels = EditableProperty.sharpness.edit(pixels, format: format, by: blur, using: &generator)
    }
    if noise > 0 { addNoise(to: &pixels, using: &generator) }
    if compression > 0 {
      let loss = compression * generator.uniform()
      pixels = EditableProperty.compression.edit(pixels, format: format, by: loss / (1 - loss), using: &generator)
    }
    return pixels.repeatingEach(channels / format.channels)
  }

  /// Rotates the hue of color pixels by a fraction of the circle, and keeps their saturation and value (HSV).
  package static func rotateHue(of pixels: inout [Float], by fraction: Double) {
    for start in stride(from: 0, to: pixels.count, by: 3) {
      let (red, green, blue) = (pixels[start], pixels[start + 1], pixels[start + 2])
      let value = max(red, green, blue)
      let chroma = value - min(red, green, blue)
      guard chroma > 0 else { continue }
      let (sector, lead): (Float, Float) =
        value == red ? (0, green - blue) : value == green ? (2, blue - red) : (4, red - green)
      for channel in 0..<3 {
        // The distance on the circle from the channel's own hue, in sixths.
        let turn = (sector + lead / chroma - Float(2 * channel)) / 6 + Float(fraction)
        let distance = 6 * abs(turn - turn.rounded())
        pixels[start + channel] = value - chroma * min(max(distance - 1, 0), 1)
      }
    }
  }

  /// Changes the brightness and the contrast in a random order. The first blends with black, and the second with the
  /// mean gray level.
  private func jitter(_ pixels: inout [Float], channels: Int, using generator: inout RandomGenerator) {
    var changes = [(range: brightness, isContrast: false), (contrast, true)].map { range, isContrast in
      (factor: Float(1 + range * generator.uniform(in: -1.0...1)), isContrast: isContrast)
    }
    if generator.uniform() < 0.5 { changes.reverse() }
    for (factor, isContrast) in changes where factor != 1 {
      let level = isContrast ? Self.meanLuma(of: pixels, channels: channels) : -1
      for index in pixels.indices {
        pixels[index] = min(max(level + factor * (pixels[index] - level), -1), 1)
      }
    }
  }

  /// Returns the mean gray level, with the weights of ITU-R BT.601.
  private static func meanLuma(of pixels: [Float], channels: Int) -> Float {
    let weights = channels == 1 ? [1] : [0.299, 0.587, 0.114]
    let sums = weights.enumerated().map { channel, weight in
      weight * stride(from: channel, to: pixels.count, by: channels).reduce(0) { $0 + Double(pixels[$1]) }
    }
    return Float(sums.reduce(0, +) / Double(pixels.count / channels))
  }

  private func addNoise(to pixels: inout [Float], using generator: inout RandomGenerator) {
    let numbers = Self.normalNumbers
    // The range from black to white has the length 2.
    let deviation = Float(2 * noise)
    var bits: UInt64 = 0
    for index in pixels.indices {
      bits = index.isMultiple(of: 4) ? generator.next() : bits >> 16
      pixels[index] = min(max(pixels[index] + deviation * numbers[Int(bits & 0xFFFF)], -1), 1)
    }
  }

  /// Returns the images with transformed masks but unchanged pixels. An image has no mask if the transform has moved
  /// its whole relevant region away.
  /// - Parameter seeds: one per image.
  package func applyToMasks(of dataset: ImageDataset, seeds: [UInt64]) -> ImageDataset {
    let format = dataset.format
    var masks: [UInt8] = []
    var hasMask: [Bool] = []
    let isInside = format.membership(of: .inside)
    for (index, seed) in seeds.enumerated() {
      var generator = RandomGenerator(seed: seed)
      let transform = GeometricTransform(self, height: format.height, width: format.width, using: &generator)
      let mask = transform.transformedMask(dataset.mask(of: index))
      masks += mask
      hasMask.append(dataset.hasMask[index] && mask.contains { isInside[Int($0)] })
    }
    return dataset.subset(seeds.indices, masks: masks, hasMask: hasMask)
  }
}
