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
    if noise > 0 { addNoise(to: &pixels, using: &generator) }
    return pixels.repeatingEach(channels / format.channels)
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
