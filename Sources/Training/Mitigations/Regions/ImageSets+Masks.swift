import Images
import Randomness

/// Which images have a mask that mitigations use, and which need a localizer.
extension ImageSets {
  /// Returns whether the mask at each position of the dataset is used.
  /// - Parameter fraction: see `MitigationSettings.maskFraction`.
  func usedMasks(fraction: Double, seed: UInt64) -> [Bool] {
    DatasetSplit.allCases.flatMap { split -> [Bool] in
      let images = original[split]
      let isMasked = images.sampledMasks(fraction: fraction, seed: seed)
      // The other slices of a volume with a mask show where the region is not.
      let patients = images.patientIndices
      let maskedPatients = Set(zip(patients, isMasked).filter(\.1).map(\.0))
      return (0..<images.count).map { image in
        let isEmptySlice = images.format.hasVolumes && !patients.isEmpty && !images.hasMask[image]
        return isMasked[image] || (isEmptySlice && maskedPatients.contains(patients[image]))
      }
    }
  }

  /// Returns the positions of the images in the even and in the odd folds; `nil` unless both have masks that are used.
  package func crossFittingHalves(maskFraction: Double, seed: UInt64) -> [[Int]]? {
    let isUsed = usedMasks(fraction: maskFraction, seed: seed)
    let folds = DatasetSplit.allCases.flatMap { original[$0].foldIndices }
    let halves = [0, 1].map { half in folds.indices.filter { folds[$0] % 2 == half } }
    return halves.allSatisfy { $0.contains { isUsed[$0] } } ? halves : nil
  }

  /// Returns the positions of the images that may be trained on, and whose region is to be predicted. It is empty if
  /// masks mark artifacts, or if the dataset has masks but none of these images uses one.
  /// - Parameter fraction: see `MitigationSettings.maskFraction`.
  package func positionsWithoutRegion(maskFraction fraction: Double, seed: UInt64) -> [Int] {
    let format = training.format
    guard !format.masksMarkIrrelevantRegion, fraction > 0 else { return [] }
    let splits = training.foldIndices.isEmpty ? [.training] : DatasetSplit.allCases
    let positions = splits.flatMap(original.positions(of:))
    guard !format.segments.isEmpty else { return positions }
    let isUsed = usedMasks(fraction: fraction, seed: seed)
    let hasMask = splits.flatMap { original[$0].hasMask }
    let classes = splits.flatMap { original[$0].classIndices }
    guard positions.contains(where: { isUsed[$0] && hasMask[$0] }) else { return [] }
    // If most images of the other classes have a mask, a class without any shows no region, as the healthy do.
    let maskedClasses = Set(zip(classes, hasMask).filter(\.1).map(\.0))
    let areMostMasked = 2 * hasMask.count { $0 } > classes.count(where: maskedClasses.contains)
    return positions.filter { !isUsed[$0] && (!areMostMasked || maskedClasses.contains(classes[$0])) }
  }
}

extension ImageDataset {
  /// Returns whether each image has a mask that is among a random fraction of all masks.
  fileprivate func sampledMasks(fraction: Double, seed: UInt64) -> [Bool] {
    var isUsed = hasMask
    guard fraction < 1 else { return isUsed }
    var random = RandomGenerator(seed: RandomGenerator.derive(seed, "known masks"))
    let order = random.permutation(of: isUsed.count).filter { hasMask[$0] }
    for image in order.dropFirst(Int((fraction * Double(order.count)).rounded())) {
      isUsed[image] = false
    }
    return isUsed
  }
}
