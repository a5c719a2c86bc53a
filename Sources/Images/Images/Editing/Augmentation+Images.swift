import Randomness

// This extension is not in `Studies`, since the fast build does not optimize that module.
extension Augmentation {
  /// The images at `indices`, augmented. An image has no mask if the transform moved its whole relevant region away.
  /// - Parameter seeds: one per index. Equal seeds give equal transforms.
  package func apply(to dataset: ImageDataset, _ indices: [Int], seeds: [UInt64]) -> ImageDataset {
    let format = dataset.format
    var levels: [UInt16] = []
    let (masks, hasMask) = transformedMasks(of: dataset, indices, seeds: seeds)
    let maxLevel: Float = format.bits == 8 ? 255 : 65_535
    for (index, seed) in zip(indices, seeds) {
      var generator = RandomGenerator(seed: seed)
      let transform = GeometricTransform(self, height: format.height, width: format.width, using: &generator)
      // The intensities are mapped from -1...1 to 0...1.
      let values = dataset.intensities.normalized(in: dataset.valueRange(of: index)).map { ($0 + 1) / 2 }
      for value in transform.transformedIntensities(values, channels: format.channels) {
        let noisy = noise > 0 ? value + Float(noise * generator.normal()) : value
        levels.append(UInt16((min(max(noisy, 0), 1) * maxLevel).rounded()))
      }
    }
    return ImageDataset(
      format: format, intensities: format.bits == 8 ? .uint8(levels.map { UInt8($0) }) : .uint16(levels), masks: masks,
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
