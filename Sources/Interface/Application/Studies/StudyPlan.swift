import Datasets
import Documents
import Images
import Kernels
import Report
import Studies
import StudyRuns
import Training

extension Study {
  /// A table of the arms with their trials and estimated times, and the sums, for `heatsweep check`.
  package func planLines(cores: Int) -> [String] {
    // The measurement uses one thread, as a worker does.
    Threads.setCount(1)
    let trials = trials()
    let trialsByArm = Dictionary(grouping: trials) { [$0.experiment.name, $0.arm.name] }
    var estimate = DurationEstimate()
    var totalSeconds = 0.0
    var rows = [["experiment", "arm", "sampled per trial", "trials", "time on one core"]]
    for experiment in experiments {
      for arm in experiment.arms {
        let armTrials = trialsByArm[[experiment.name, arm.name]] ?? []
        let seconds = armTrials.reduce(0) { $0 + estimate.seconds(of: $1) }
        let sampled = arm.searchSpace.dimensions.map(\.name).uniqued().joined(separator: ", ")
        rows.append([experiment.name, arm.name, sampled, "\(armTrials.count)", seconds.roughDuration])
        totalSeconds += seconds
      }
    }
    let usedCores = min(cores, trials.count)
    let time = "roughly \((totalSeconds / Double(usedCores)).roughDuration) on \(usedCores.counted("core"))"
    let heading = "Plan: \((rows.count - 1).counted("arm")), \(trials.count.counted("trial")), \(time) of this machine"
    let bytes = fullStudyBytes(like: trials)
    let space = "about \(bytes.formattedBytes) of disk space\(subset == nil ? "" : " for the full study")"
    let warnings = [
      cacheWarning(for: trialsByArm.values.flatMap { $0.prefix($0[0].arm.searchSpace.subspaces.count > 1 ? .max : 1) }),
      DiskSpace(directory: StudyDirectory.defaultURL(study: name)).warning(forStudyOf: bytes),
    ]
    let warningLines = warnings.compactMap(\.self).flatMap { ["", "warning: \($0)"] }
    let isPruned = trials.contains { !$0.arm.rungs.isEmpty }
    let notes = foldNotes + (isPruned ? ["These figures are without pruning, which usually saves more than half."] : [])
    return ["\(heading), \(space)"] + notes + [""] + TextTable(rows, textColumns: 3).lines + warningLines
  }

  /// Returns a warning if the estimate assumes stored features that exceed the default limit of the cache.
  private func cacheWarning(for trials: [Trial]) -> String? {
    let sizes = trials.filter { $0.featurePlan != .recomputed && $0.arm.isPretrained }.map { trial in
      let counts = trial.experiment.images
      return 4 * trial.trainedNetwork.featureShape.count * (counts.training + counts.validation + counts.test)
    }
    guard let bytes = sizes.max(), bytes > FeatureCache.defaultMaxBytes else { return nil }
    let gigabytes = bytes / 1_000_000_000 + 1
    return """
      this time needs \(gigabytes) GB for the features of the images. Give `run` the option --cache-limit \
      \(gigabytes), or they are computed again in each epoch, which takes many times as long
      """
  }
}

extension Double {
  /// Seconds in whole units, since estimates are not more precise.
  fileprivate var roughDuration: String {
    switch self {
    case ..<90: "\(Int(rounded(.up))) s"
    case ..<5400: "\(Int((self / 60).rounded())) min"
    default: "\(Int((self / 3600).rounded())) h"
    }
  }
}

extension Study {
  package func loadExperimentImages(from datasets: DatasetStore) throws -> [DataReport.Item] {
    let trials = trials()
    return try experiments.compactMap { experiment in
      guard let trial = trials.first(where: { $0.experiment.name == experiment.name }) else { return nil }
      let summary = try experiment.source.customDataset?.load(from: datasets).summary
      return DataReport.Item(
        name: experiment.name, source: experiment.source,
        sets: try ImageSets(ImageSets.Source(of: trial), from: datasets),
        summary: summary)
    }
  }
}
