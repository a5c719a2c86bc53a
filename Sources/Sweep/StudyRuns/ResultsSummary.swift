import Cluster
import Conclusions
import Foundation
import Report

/// The conclusions of a study and the rankings of its hyperparameter searches, for `heatsweep status`.
struct ResultsSummary {
  enum Origin {
    case currentReport

    /// A report that lacks the latest trials.
    case earlierReport

    /// An analysis of the stored trials, since there is no current report.
    case liveAnalysis
  }

  /// With more results, the analysis would delay the status of a running study, so its last report is shown.
  private static let maxLiveResultCount = 200

  let rankings: [RankingTable]
  let conclusions: [Conclusion]
  let executiveSummary: ExecutiveSummary
  let reportFile: URL?
  let origin: Origin

  /// Reads the results from the report, which is written first if the study has ended without a current one.
  init(updatingReportIn url: URL, at status: StudyStatus) throws {
    let header = try StoreHeader(directory: url)
    let summary = StoredSummary(in: url)
    let isCurrent = summary?.isCurrent(for: header, in: url) == true
    let isTooLargeToAnalyze = status.isRunning && status.trials.finished > Self.maxLiveResultCount
    if let summary, isCurrent || isTooLargeToAnalyze {
      rankings = summary.rankings
      conclusions = summary.conclusions
      origin = isCurrent ? .currentReport : .earlierReport
    } else {
      let directory = try StudyDirectory(url)
      rankings = directory.study.leaderboards(of: directory.records).compactMap(RankingTable.init)
      if let reported = directory.updateReport() {
        (conclusions, origin) = (reported, .currentReport)
      } else {
        (conclusions, origin) = (directory.report().conclusions, .liveAnalysis)
      }
    }
    executiveSummary = ExecutiveSummary(conclusions, of: try StudyDirectory.study(of: header, in: url))
    let file = OutputEntry.report.url(in: url)
    reportFile = FileManager.default.fileExists(atPath: file.path) ? file : nil
  }
}
