import Datasets
import Images
import Kernels
import Models
import Randomness
import Studies

/// Fits the `OODDetector` of a trial's model to some of its training and validation images.
struct OODDetectorFitting {
  let trial: Trial
  let images: TrialImages
  let features: StoredFeatures

  /// The number of images that are taken of each split: one per feature, within this range. That is little beside an
  /// epoch, also for small networks.
  private static let sampleSizes = 128...512

  /// Returns the maximum number of images that are taken of each split.
  static func sampleSize(for features: PooledFeatures) -> Int {
    min(max(features.count, sampleSizes.lowerBound), sampleSizes.upperBound)
  }

  /// The number of images that go through the network between two checks for cancellation.
  private static let imagesPerCheck = 4 * ImageBatch.size

  /// Returns `nil` if there are too few patients, or if the network has no features.
  /// - Throws: `CancellationError`.
  func detector(for model: TrainedModel) throws -> OODDetector? {
    let network = model.firstNetwork.network
    guard let source = PooledFeatures(of: network) else { return nil }
    guard trial.settings.trainsPretrainedHead, model.singleStageNetwork != nil,
      let layer = source.layerIndex(in: network), layer <= model.firstNetwork.lastFrozenLayer
    else {
      return try detector(of: source, for: model)
    }
    // All heads on the same frozen layers and images have the same detector.
    let sets = images.withWholeVolumes
    let parts = [
      "detector \(source)", features.cache.key(ofLayer: layer, in: network), trial.settings.weights?.digest ?? "",
      sets.original.digest, "\(trial.imageSeed) \(images.validation.count) \(trial.featurePlan)",
      "\(sets.positions(of: .training)) \(sets.positions(of: .validation))",
    ]
    return try features.cache.shared(parts.joined(separator: " ")) { try detector(of: source, for: model) }
  }

  private func detector(of source: PooledFeatures, for model: TrainedModel) throws -> OODDetector? {
    let network = model.firstNetwork
    let sets = images.withWholeVolumes
    // New volumes have all their slices, and the training volumes only those that show the region.
    let hasAllSlices = sets.validation.count == images.validation.count
    let maxCount = Self.sampleSize(for: source)
    var samples: [OODDetector.Sample] = []
    for split in [DatasetSplit.training, .validation] {
      let standsForNewImages = split == .validation || (trial.settings.trainableLayers == .head && hasAllSlices)
      // Otherwise, the features of all training images would be computed and stored for the sake of a few.
      let isStored = split == .validation || trial.featurePlan != .recomputed || trial.settings.sharedLabels != nil
      let input = isStored ? features.batches(split, of: sets) : BatchedImages(sets[split])
      let firstPatient = split == .training ? 0 : sets.training.count
      let chosen = chosenImages(of: sets[split], maxCount: maxCount)
      for range in ImageBatch.ranges(chosen.count, for: model.networks) {
        let isCheckDue = range.upperBound / Self.imagesPerCheck > range.lowerBound / Self.imagesPerCheck
        if isCheckDue, features.progress.isCancelled() { throw CancellationError() }
        let batch = input.batch(chosen[range].map(\.image))
        let observations = try withExtendedLifetime(batch) {
          try OODDetector.Observation.all(in: model.firstInput(batch), of: source, by: network)
        }
        samples += zip(observations, chosen[range]).map {
          OODDetector.Sample(
            $0, patient: firstPatient + $1.patient, classIndex: sets[split].classIndices[$1.image],
            standsForNewImage: standsForNewImages)
        }
      }
    }
    try DefaultDevice.current?.throwPendingError()
    return OODDetector(samples, of: source)
  }

  /// Returns random images of as many patients as possible. Patients are numbered from 0.
  private func chosenImages(of images: ImageDataset, maxCount: Int) -> [(image: Int, patient: Int)] {
    var random = RandomGenerator(seed: RandomGenerator.derive(trial.imageSeed, "novelty"))
    // Oversampling repeats images, which must not be held out and fitted at once.
    var positions: Set<Int> = []
    let patients = images.imagesByPatient.map { members in
      members.filter { positions.insert(images.valueRange(of: $0).lowerBound).inserted }
    }
    var numbers = [Int](repeating: 0, count: images.count)
    let shuffled = random.permutation(of: patients.count).map { patient in
      for image in patients[patient] {
        numbers[image] = patient
      }
      return random.permutation(of: patients[patient].count).map { patients[patient][$0] }
    }
    return ImageOrder.interleaved(shuffled).prefix(maxCount).sorted().map { ($0, numbers[$0]) }
  }
}
