import Cluster
import Foundation
import Report

/// The conclusions of a study and the leaderboards of its hyperparameter searches, for `heatsweep status`.
struct ResultsSummary {
  enum Origin {
    case currentReport

    /// A report that lacks the latest trials.
    case earlierReport

    /// An analysis of the stored trials, since there is no current report.
    case liveAnalysis
  }

  /// The maximum number of finished trials of a running study that are analyzed on demand, which delays its status.
  private static let maxLiveResultCount = 200

  let contents: StoredSummary
  let reportFile: URL?
  let origin: Origin

  /// Reads the results from the report, which is written first if the study has ended without a current one.
  init(updatingReportIn url: URL, status: StudyStatus) throws {
    let header = try StoreHeader(directory: url)
    let summary = StoredSummary(in: url)
    let isCurrent = summary?.isCurrent(for: header, in: url) == true
    let isTooLargeToAnalyze = status.isRunning && status.trials.finished > Self.maxLiveResultCount
    if let summary, isCurrent || isTooLargeToAnalyze {
      contents = summary
      origin = isCurrent ? .currentReport : .earlierReport
    } else {
      let directory = try StudyDirectory(url)
      // The directory may be read-only. The status then says that the report is outdated.
      try? directory.updateReport()
      let reported = directory.currentSummary
      contents = reported ?? StoredSummary(directory.report())
      origin = reported == nil ? .liveAnalysis : .currentReport
    }
    let file = OutputEntry.report.url(in: url)
    reportFile = FileManager.default.fileExists(atPath: file.path) ? file : nil
  }
}
