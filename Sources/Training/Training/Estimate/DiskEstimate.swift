import Studies
import TrialResults

extension Study {
  /// Returns the estimated bytes that the models of the full study take in its output directory.
  /// - Parameter trials: at least one trial of each arm.
  package func estimatedDiskUsage(like trials: [Trial]) -> Double {
    var arms: Set<[String]> = []
    return trials.filter { arms.insert([$0.experiment.name, $0.armName]).inserted }.reduce(0) { sum, trial in
      let experiment = fullExperiments.first { $0.name == trial.experiment.name } ?? trial.experiment
      let count = experiment.arms.first { $0.name == trial.armName }.map(experiment.keptModelCount) ?? 0
      return sum + Double(count) * Double(trial.modelBytes)
    }
  }

  /// Returns the estimated bytes that the study takes in the cache, besides its prepared images.
  /// - Parameter trials: at least one trial of each experiment.
  package func estimatedCacheUsage(like trials: [Trial]) -> (features: Double, crops: Double) {
    var features: [[String]: Double] = [:]
    var crops: [[String]: Double] = [:]
    for var trial in validConfigurations(like: trials).flatMap(\.branches) {
      if trial.settings.sharedLabels != nil, !trial.followsSharedNetwork {
        let bytes = MemoryLayout<Float>.size * trial.network.featureShape.count * trial.experiment.images.total
        let experiment = experiments.first { $0.name == trial.experiment.name } ?? trial.experiment
        let count = experiment.arms.first { $0.name == trial.armName }.map(experiment.trialCount(of:)) ?? 0
        features[["labels", trial.experiment.name, trial.armName]] = Double(bytes) * Double(count)
      }
      guard trial.settings.isPretrained else { continue }
      let network = trial.networkForTraining
      let source = trial.experiment.source
      let headInputCount = trial.trainsOnHeadInputs(of: network) ? network.headInputShape.count : 0
      let bytesPerImage = Double(MemoryLayout<Float>.size * (network.featureShape.count + headInputCount))
      for fold in 0..<(source.foldCount ?? 1) {
        trial.replicate = fold
        let stored = TrialWork(of: trial, network: network).stored.filter { $0.key != [trial.id] }
        features.merge(stored.mapValues { Double($0) * bytesPerImage }, uniquingKeysWith: max)
        guard trial.hasStep else { continue }
        crops[[trial.experiment.name, network.identity, trial.halfOfFolds]] =
          Double(source.format.recordSize) * Double(trial.experiment.images.total)
      }
    }
    return (features.values.reduce(0, +), crops.values.reduce(0, +))
  }
}

extension Trial {
  /// The factor by which the examples of photographs and scans typically stay below their limit. The limit
  /// has room for maps by occlusion, which only the few models in the report's figures get.
  private static let exampleCompression = 8

  /// The size of the weights and the examples. Pretrained weights that stay as they are take no space.
  fileprivate var modelBytes: Int {
    let weightCounts = branches.flatMap { branch in
      let network = branch.networkForTraining
      let trained = Set(settings.trainableLayers.parameterNames(of: network))
      return network.parameterDeclarations.filter { !settings.isPretrained || trained.contains($0.name) }.map(
        \.shape.count)
    }
    let exampleBytes = TrialExamples.maxFileSize(for: experiment.source.format) / Self.exampleCompression
    return MemoryLayout<Float>.size * weightCounts.reduce(0, +) + exampleBytes
  }
}
