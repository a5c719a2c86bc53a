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

  /// Reads the results from the report, or analyzes them if it is missing or outdated.
  init(in url: URL, status: StudyStatus) throws {
    let header = try StoreHeader(directory: url)
    let summary = StoredSummary(in: url)
    let isCurrent = summary?.isCurrent(for: header, in: url) == true
    let isTooLargeToAnalyze = status.isRunning && status.trials.finished > Self.maxLiveResultCount
    if let summary, isCurrent || isTooLargeToAnalyze {
      contents = summary
      origin = isCurrent ? .currentReport : .earlierReport
    } else {
      contents = StoredSummary(try StudyDirectory(url).report())
      origin = .liveAnalysis
    }
    let file = OutputEntry.report.url(in: url)
    reportFile = FileManager.default.fileExists(atPath: file.path) ? file : nil
  }
}
