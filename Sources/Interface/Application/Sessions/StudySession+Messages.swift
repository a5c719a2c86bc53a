import Logging
import Report
import Studies
import StudyRuns
import Training
import TrialResults

extension StudySession {
  /// The estimated size of the output directory in bytes, without the limits of `--trials` and `--images`.
  private var estimatedFullStudyBytes: Double { studyRun.study.estimatedDiskUsage(like: studyRun.trials) }

  func warnIfDiskSpaceIsLow() {
    guard let warning = DiskSpace(directory: directory).warning(forStudyOf: estimatedFullStudyBytes) else { return }
    Logger.console.warning("\(warning)")
  }

  /// Logs notes on the design of the study and on its datasets. The warnings among them start with `warning:`.
  func logWarnings(about datasets: [DatasetRecord]) {
    let study = studyRun.study
    Logger.console.log(level: .info, lines: studyRun.accountLines(datasets))
    let differences = study.armDifferences.flatMap { $0.split(separator: "\n").map(String.init) }
    Logger.console.log(level: .info, lines: differences + study.settingWarnings.map { "warning: \($0)" })
    Logger.console.log(level: .info, lines: [study.statisticalPowerWarning].compactMap(\.self) + study.foldNotes)
  }

  /// Logs the size of a run with `--trials` or `--images`, and the estimated cost of the study without these limits.
  func logStart(of subset: StudySubset, localWorkers: Int) {
    let estimate = fullStudyEstimate(localWorkers: localWorkers).map { "; \($0)" } ?? ""
    Logger.console.info("running a subset of the study: \(subset.description); \(subsetSize)\(estimate)")
  }

  func logEndOfSubset(after duration: Duration, localWorkers: Int) {
    let estimate =
      fullStudyEstimate(localWorkers: localWorkers)
      ?? "no estimate for the full study, since not every arm has a readable result"
    Logger.console.info("subset finished: \(subsetSize) in \((duration / .seconds(1)).formattedDuration); \(estimate)")
    warnIfDiskSpaceIsLow()
  }

  private var subsetSize: String {
    "\(studyRun.study.experiments.map(\.trialCount).reduce(0, +)) of \(studyRun.study.fullTrialCount) trials"
  }

  /// Returns `nil` if an arm has no trained model to estimate from, or if the results cannot be read.
  private func fullStudyEstimate(localWorkers: Int) -> String? {
    guard let results = try? StudyDirectory(directory),
      let seconds = results.study.fullStudySeconds(from: results.records)
    else { return nil }
    // Workers on other machines count once they have returned a result.
    let knownWorkers = max(localWorkers, Set(results.records.compactMap(\.worker)).count, 1)
    let workers = min(knownWorkers, results.study.fullTrialCount)
    return """
      the full study would take about \((seconds / Double(workers)).formattedDuration) with \
      \(workers.counted("worker")), and \(estimatedFullStudyBytes.formattedBytes) of disk space
      """
  }
}
