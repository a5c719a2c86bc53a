import Documents
import Foundation
import Processes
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
        let planned = trialsByArm[ArmID(experiment: experiment.name, arm: arm.name)] ?? []
        // The winner of a search is not known yet, so its final trials are estimated by those of the search.
        var trials = (0..<experiment.trialCount(of: arm)).map { planned[$0 % planned.count] }
        for index in trials.indices.dropFirst(planned.count) { trials[index].isFinal = true }
        let seconds = trials.reduce(0) { $0 + estimate.seconds(of: $1) }
        return Row(experiment: experiment, arm: arm, trials: trials, seconds: seconds)
      }
    }
  }

  /// Returns the totals, a table of the arms, and warnings, such as of too little space for the default output.
  func lines(cores: Int, cache: CacheSettings) -> [String] {
    let trials = rows.flatMap(\.trials)
    let memory = WorkerMemory(of: study, like: trials, maxFeatureBytes: cache.maxFeatureBytes)
    let (usedCores, note) = memory.fitting(min(cores, trials.count), usingGPU: false, into: AvailableMemory().total)
    let seconds = rows.map(\.seconds).reduce(0, +) / Double(usedCores)
    let bytes = study.estimatedDiskUsage(like: trials)
    let heading = """
      Plan: \(rows.count.counted("arm")), \(trials.count.counted("trial")), roughly \(seconds.roughDuration) on \
      \(usedCores.counted("core")) of this machine, about \(bytes.formattedBytes) of disk space\
      \(study.subset == nil ? "" : " for the full study")
      """
    let memoryLine = "Memory on the CPU: \(note ?? "about \(memory.withCPU.formattedBytes) per worker")"
    var lines = [heading, memoryLine] + networkLines + study.labelNetworkNotes + study.foldNotes + searchNotes
    if trials.contains(where: { !$0.settings.rungs.isEmpty }) {
      lines.append("These figures are without pruning, which usually saves more than half of the time.")
    }
    lines += [""] + table.lines
    let disk = DiskSpace(directory: URL(filePath: StudyDirectory.defaultName(study: study.name)))
    for case let warning? in [cache.warning(for: study, like: trials), disk.warning(forStudyOf: bytes)] {
      lines += ["", "warning: \(warning)"]
    }
    return lines
  }

  /// The networks and their initial weights, since a study that names none trains a small one from random weights.
  private var networkLines: [String] {
    let settings = study.experiments.flatMap(\.alternatives)
    let networks = settings.map { "\($0.model.name) from \($0.isPretrained ? "pretrained" : "random") weights" }
    let lacksWeights = !settings.contains(where: \.isPretrained)
    let hasOwnImages = study.experiments.contains { $0.source.customDataset != nil }
    let advice = """
      For the pretrained network that a folder of images gets, set `model` to facebook/dinov2-small, \
      `trainable_layers` to head, and `size` in `data` to [224, 224].
      """
    return ["Network: \(networks.uniqued().joined(separator: "; "))"] + (lacksWeights && hasOwnImages ? [advice] : [])
  }

  /// A sentence for each search that names its metric.
  private var searchNotes: [String] {
    study.experiments.filter(\.isSearch).map { experiment in
      let metric = SelectionMetric(of: experiment)
      let definition = metric == .score ? ", \(experiment.scoreDefinition)" : ""
      return "The search of \(experiment.name) maximizes the \(metric.title)\(definition)."
    }
  }

  private var table: TextTable {
    let keys = rows.map { [$0.experiment.baseName, $0.arm.name] }
    let cells = keys.uniqued().map { key in
      let labels = zip(keys, rows).filter { $0.0 == key }.map(\.1)
      let row = labels[0]
      let sampled = row.arm.search.space.dimensions.map(\.name).uniqued().joined(separator: ", ")
      return key + [sampled, "\(labels.flatMap(\.trials).count)", labels.map(\.seconds).reduce(0, +).roughDuration]
    }
    return TextTable(
      [["experiment", "arm", "sampled per trial", "trials", "time on one core"]] + cells, textColumns: 3)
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
