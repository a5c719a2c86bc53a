import Cluster
import Conclusions
import Dashboard
import Foundation
import Report

/// The conclusions that `summary.json` stores for all commands and displays.
extension StudyDirectory {
  package static let reportFileName = "report.html"

  /// Writes the report if it is outdated and the study has ended, and returns its conclusions.
  /// - Returns: the conclusion of each experiment, beginning with the one that answers the study's question; `nil` if
  ///   the report stays outdated, since the study is unfinished or its directory is read-only.
  func updateReport() -> [Conclusion]? {
    if let summary = StoredSummary(in: url), summary.isCurrent(for: stored.header, in: url) {
      return summary.conclusions
    }
    guard !stored.isRunning, !records.contains(where: { $0.state == .pending }) else { return nil }
    return try? writeReport().report.conclusions
  }

  /// Updates the report, and returns it for the dashboard; `nil` if it stays outdated.
  package func updateDashboardConclusion() -> DashboardConclusion? {
    guard let conclusions = updateReport() else { return nil }
    let file = url.appending(path: Self.reportFileName)
    return try? DashboardConclusion(ExecutiveSummary(conclusions, of: study), report: file)
  }
}

extension DashboardConclusion {
  package init(_ findings: ExecutiveSummary, report: URL) throws {
    let (title, lead) = findings.page
    self.init(
      finding: title, sentences: (lead.isEmpty ? [] : [lead]) + findings.models, caveats: findings.caveats,
      report: try String(contentsOf: report, encoding: .utf8))
  }
}

extension StudyStatus {
  /// Whether the study has run to its end, after which its report has a verdict.
  package var hasVerdict: Bool { [.complete, .incomplete, .failed].contains(state) && error == nil }
}
