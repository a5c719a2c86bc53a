import Foundation
import Images
import Studies
import Training

extension [Trial] {
  /// The trial numbers in the order of training: by replicate (seed index), over all experiments and arms, so that
  /// early results are balanced.
  ///
  /// Switching between trials is slow if they use different cached features, or synthetic images that exceed the cache.
  /// Replicates are then trained in blocks that double in size, in which trials that share cached data are adjacent.
  package var trainingOrder: [Int] {
    let featureKeys = featureKeys
    guard Set(featureKeys.values).count > 1 || !imagesFitCache else {
      return sorted { ($0.replicate, $0.number) < ($1.replicate, $1.number) }.map(\.number)
    }
    // A feature key includes the name of the experiment, which identifies the images.
    let cacheKeys = map { featureKeys[$0.number] ?? $0.experiment.name }
    // Trials with the same key form a group, and groups are ordered by their first trial.
    let firstNumbers = Dictionary(zip(cacheKeys, map(\.number)), uniquingKeysWith: Swift.min)
    let sortKeys = zip(self, cacheKeys).map { trial, key in
      let block = Int(log2(Double(trial.replicate + 1)))
      return (block: block, group: firstNumbers[key, default: 0], replicate: trial.replicate, number: trial.number)
    }
    return sortKeys.sorted(by: <).map(\.number)
  }

  /// The cache key of each trial that trains on cached features of a frozen backbone, by trial number.
  var featureKeys: [Int: String] {
    // `featurePlan` builds the network, so it is cached per arm, unless categorical hyperparameters may vary it.
    var usesFeaturesByArm: [ArmID: Bool] = [:]
    var keys: [Int: String] = [:]
    for trial in self {
      guard let weights = trial.settings.weights else { continue }
      let usesFeatures = usesFeaturesByArm[trial.armID] ?? (trial.featurePlan != .recomputed)
      if trial.search.space.subspaces.count == 1 { usesFeaturesByArm[trial.armID] = usesFeatures }
      guard usesFeatures else { continue }
      keys[trial.number] = "\(trial.experiment.name) \(weights.digest) \(trial.settings.trainableLayers.rawValue)"
    }
    return keys
  }

  private var imagesFitCache: Bool {
    let trials = Dictionary(grouping: self, by: \.experiment.name).values.compactMap(\.first)
    let bytes = trials.reduce(0) { $0 + ImageSets.Source(of: $1).generatedBytes }
    return trials.count == 1 || bytes <= ImageCache.maxBytes
  }
}
