import Documents
import Kernels
import Studies
import Training

extension Study {
  /// A table of the arms with their trials and estimated times, and the sums, for `heatsweep check`.
  func planLines(cores: Int) -> [String] {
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
        let sampled = SettingColumn.varying(among: armTrials).map(\.name).joined(separator: ", ")
        rows.append([experiment.name, arm.name, sampled, "\(armTrials.count)", seconds.roughDuration])
        totalSeconds += seconds
      }
    }
    let usedCores = min(cores, trials.count)
    let time = "roughly \((totalSeconds / Double(usedCores)).roughDuration) on \(usedCores.counted("core"))"
    let heading = "Plan: \((rows.count - 1).counted("arm")), \(trials.count.counted("trial")), \(time) of this machine"
    return [heading] + foldNotes + [""] + TextTable(rows, textColumns: 3).lines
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
