import Images
import Randomness

/// Which images have a mask that mitigations use, and which need a localizer. No test image affects the answer for
/// another split.
extension ImageSets {
  /// Returns a property of the image at each position of the dataset; empty if the images lack it.
  private func byPosition<Value>(_ property: (ImageDataset) -> [Value]) -> [Value] {
    DatasetSplit.allCases.flatMap { property(original[$0]) }
  }

  /// The positions of the images in each fold or, without a cross-validation, in each split.
  private var positionsByFold: [[Int]] {
    let folds = byPosition(\.foldIndices)
    guard !folds.isEmpty else { return DatasetSplit.allCases.map(original.positions(of:)) }
    return Dictionary(grouping: folds.indices) { folds[$0] }.sorted { $0.key < $1.key }.map(\.value)
  }

  /// Returns whether the mask at each position of the dataset is used. Each fold has a sample of its own.
  /// - Parameter fraction: see `MitigationSettings.maskFraction`.
  func usedMasks(fraction: Double, seed: UInt64) -> [Bool] {
    let hasMask = byPosition(\.hasMask)
    let patients = byPosition(\.patientIndices)
    let classes = byPosition(\.classIndices)
    var isUsed = hasMask.map { _ in false }
    guard fraction > 0 else { return isUsed }
    var random = RandomGenerator(seed: RandomGenerator.derive(seed, "known masks"))
    for positions in positionsByFold {
      let shuffled = random.permutation(of: positions.count).map { positions[$0] }
      let masked = shuffled.filter { hasMask[$0] }
      var used = masked.prefix(max(Int((fraction * Double(masked.count)).rounded()), 1))
      // The other slices of a volume with a mask show where the region is not.
      if training.format.hasVolumes, patients.count == hasMask.count {
        let maskedPatients = Set(used.map { patients[$0] })
        used += positions.filter { !hasMask[$0] && maskedPatients.contains(patients[$0]) }
      }
      // So do the images without a finding. All of them would outweigh its few objects.
      used += shuffled.filter { classes[$0] == training.format.backgroundClass }.prefix(used.count)
      for position in used {
        isUsed[position] = true
      }
    }
    return isUsed
  }

  /// The positions of the images in the odd folds if an even one is tested, and the reverse. A localizer that
  /// learns from these serves half of the folds, which then share their crops.
  ///
  /// It is `nil` without a cross-validation, and if the dataset has masks but these images have none.
  package var positionsOfOtherHalf: [Int]? {
    let folds = byPosition(\.foldIndices)
    let hasMask = byPosition(\.hasMask)
    let positions = folds.indices.filter { folds[$0] % 2 != test.fold(of: 0) % 2 }
    return positions.contains { hasMask[$0] || training.format.segments.isEmpty } ? positions : nil
  }

  /// Returns the positions of the images whose region is to be predicted, among those that any fold trains on. It is
  /// empty if masks mark artifacts, or if the dataset has masks but only those of test images are used.
  /// - Parameter fraction: see `MitigationSettings.maskFraction`.
  package func positionsWithoutRegion(maskFraction fraction: Double, seed: UInt64) -> [Int] {
    let format = training.format
    guard !format.masksMarkIrrelevantRegion, fraction > 0 else { return [] }
    let folds = byPosition(\.foldIndices)
    let positions = folds.isEmpty ? original.positions(of: .training) : Array(folds.indices)
    guard !format.segments.isEmpty else { return positions }
    let isUsed = usedMasks(fraction: fraction, seed: seed)
    let hasMask = byPosition(\.hasMask)
    let classes = byPosition(\.classIndices)
    let untested = positions.filter { folds.isEmpty || folds[$0] != test.fold(of: 0) }
    let masked = untested.filter { hasMask[$0] }
    guard masked.contains(where: { isUsed[$0] }) else { return [] }
    // If most images of the other classes have a mask, a class without any shows no region, as the healthy do.
    let maskedClasses = Set(masked.map { classes[$0] })
    let areMostMasked = 2 * masked.count > untested.count { maskedClasses.contains(classes[$0]) }
    return positions.filter {
      !isUsed[$0] && classes[$0] != format.backgroundClass && (!areMostMasked || maskedClasses.contains(classes[$0]))
    }
  }
}
