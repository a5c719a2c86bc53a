import Images
import Studies
import Training

/// The order in which trials are trained: replicate after replicate, over all experiments and arms, so that a study
/// can be looked at early.
///
/// If workers cannot keep the images and features of all experiments, changing between them takes time. Each round then
/// has twice as many replicates as the one before, and trials that need the same are trained in a row.
package struct TrialOrder {
  package let numbers: [Int]

  package init(of trials: [Trial]) {
    let featureKeys = Self.featureKeys(of: trials)
    let firstTrials = Dictionary(trials.map { ($0.experiment.name, $0) }) { first, _ in first }
    let imageBytes = firstTrials.values.reduce(0) { $0 + ImageSets.Source(of: $1).generatedBytes }
    let fitsCaches = Set(featureKeys.values).count <= 1 && (firstTrials.count == 1 || imageBytes <= ImageCache.maxBytes)
    // The number of the first trial with the same images and features.
    var groups: [[String?]: Int] = [:]
    let ranks = trials.map { trial -> [Int] in
      guard !fitsCaches else { return [trial.replicate, trial.number] }
      let key = [trial.experiment.name, featureKeys[trial.number]]
      let group = groups[key] ?? trial.number
      groups[key] = group
      let round = Int.bitWidth - (trial.replicate + 1).leadingZeroBitCount
      return [round, group, trial.replicate, trial.number]
    }
    numbers = trials.indices.sorted { ranks[$0].lexicographicallyPrecedes(ranks[$1]) }
  }

  /// Returns, for the numbers of the trials that use stored features, a text that is equal for equal features.
  static func featureKeys(of trials: [Trial]) -> [Int: String] {
    // Whether an arm has features is determined once per arm without choices, since that builds the network.
    var armsWithFeatures: [[String]: Bool] = [:]
    var keys: [Int: String] = [:]
    for trial in trials {
      guard let weights = trial.arm.weights else { continue }
      let arm = [trial.experiment.name, trial.arm.name]
      let hasFeatures = armsWithFeatures[arm] ?? (trial.featurePlan != .recomputed)
      if trial.arm.searchSpace.subspaces.count == 1 { armsWithFeatures[arm] = hasFeatures }
      guard hasFeatures else { continue }
      keys[trial.number] = "\(trial.experiment.name) \(weights.digest) \(trial.arm.trainableLayers.rawValue)"
    }
    return keys
  }
}
