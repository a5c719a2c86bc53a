import Documents
import Foundation
import Report
import Studies
import StudyRuns
import Training
import TrialResults

/// The arms of a study with their trials, and the estimated time and disk space, for `heatsweep check`.
struct StudyPlan {
  private struct Row {
    let experiment: Experiment
    let arm: Arm
    let trials: [Trial]

    /// The estimated time of all trials on one core.
    let seconds: Double
  }

  private let study: Study
  private let rows: [Row]

  /// Measures the speed of each network on this machine, with the current number of threads.
  init(measuring study: Study) {
    let trialsByArm = Dictionary(grouping: study.trials(), by: \.armID)
    var estimate = DurationEstimate()
    self.study = study
    rows = study.experiments.flatMap { experiment in
      experiment.arms.map { arm in
        let trials = trialsByArm[ArmID(experiment: experiment.name, arm: arm.name)] ?? []
        let seconds = trials.reduce(0) { $0 + estimate.seconds(of: $1) }
        return Row(experiment: experiment, arm: arm, trials: trials, seconds: seconds)
      }
    }
  }

  /// Returns the totals, a table of the arms, and warnings, such as of too little space for the default output.
  func lines(cores: Int) -> [String] {
    let trials = rows.flatMap(\.trials)
    let usedCores = min(cores, trials.count)
    let seconds = rows.map(\.seconds).reduce(0, +) / Double(usedCores)
    let bytes = study.estimatedDiskUsage(like: trials)
    let heading = """
      Plan: \(rows.count.counted("arm")), \(trials.count.counted("trial")), roughly \(seconds.roughDuration) on \
      \(usedCores.counted("core")) of this machine, about \(bytes.formattedBytes) of disk space\
      \(study.subset == nil ? "" : " for the full study")
      """
    var lines = [heading] + study.foldNotes + searchNotes
    if trials.contains(where: { !$0.arm.rungs.isEmpty }) {
      lines.append("These figures are without pruning, which usually saves more than half.")
    }
    lines += [""] + table.lines
    let disk = DiskSpace(directory: URL(filePath: StudyDirectory.defaultName(study: study.name)))
    for case let warning? in [cacheWarning, disk.warning(forStudyOf: bytes)] {
      lines += ["", "warning: \(warning)"]
    }
    return lines
  }

  /// A sentence for each search that names its metric.
  private var searchNotes: [String] {
    study.experiments.filter(\.isSearch).map { experiment in
      let metric = SelectionMetric(of: experiment)
      let definition = metric == .score ? ", the mean of balanced and robust accuracy" : ""
      return "The search of \(experiment.name) maximizes the \(metric.title)\(definition)."
    }
  }

  private var table: TextTable {
    let cells = rows.map { row in
      let sampled = row.arm.searchSpace.dimensions.map(\.name).uniqued().joined(separator: ", ")
      return [row.experiment.name, row.arm.name, sampled, "\(row.trials.count)", row.seconds.roughDuration]
    }
    return TextTable(
      [["experiment", "arm", "sampled per trial", "trials", "time on one core"]] + cells, textColumns: 3)
  }

  /// A warning if the estimate assumes cached features that exceed the default limit of the cache.
  private var cacheWarning: String? {
    // All trials of an arm have the same network, unless its search space has categorical hyperparameters.
    let representatives = rows.flatMap { row in
      let hasCategoricalDimensions = row.arm.searchSpace.subspaces.count > 1
      return hasCategoricalDimensions ? row.trials : Array(row.trials.prefix(1))
    }
    let sizes = representatives.filter { $0.featurePlan != .recomputed && $0.arm.isPretrained }.map { trial in
      let counts = trial.experiment.images
      let bytesPerImage = trial.networkForTraining.featureShape.count * MemoryLayout<Float>.size
      return bytesPerImage * (counts.training + counts.validation + counts.test)
    }
    guard let bytes = sizes.max(), bytes > FeatureCache.defaultMaxBytes else { return nil }
    // This is rounded up, so that the suggested limit suffices.
    let gigabytes = bytes / 1_000_000_000 + 1
    return """
      this estimate assumes \(gigabytes) GB of cached features. Give `run` the option --cache-limit \(gigabytes), or \
      they are computed again in each epoch, which takes many times as long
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
