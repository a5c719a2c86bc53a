import Cluster
import Conclusions
import Dashboard
import Files
import Foundation
import Report

/// The conclusions that `summary.json` stores for all commands and displays.
extension StudyDirectory {
  static let reportFileName = "report.html"

  var reportFile: URL { url.appending(path: Self.reportFileName) }

  /// The stored conclusions; `nil` if they are missing or damaged, or if the results have changed since.
  var storedConclusions: [Conclusion]? {
    StoredSummary(in: url).flatMap { $0.isCurrent(for: stored.header, in: url) ? $0.conclusions : nil }
  }

  /// Returns the conclusion of each experiment, beginning with the one that answers the study's question. A finished
  /// study without current ones gets its report, unless its coordinator is about to write it or it is read-only.
  package func conclusions() -> [Conclusion] {
    if let storedConclusions { return storedConclusions }
    let isFinished = !stored.isRunning && !records.contains { $0.state == .pending }
    let written = isFinished ? try? writeReport().report : nil
    return (written ?? report(examples: nil)).conclusions
  }

  /// Returns the end of the dashboard; `nil` if there is no current report.
  func dashboardConclusion() -> DashboardConclusion? {
    let findings = ExecutiveSummary(conclusions(), of: study)
    return storedConclusions == nil ? nil : try? DashboardConclusion(findings, report: reportFile)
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
  var hasVerdict: Bool { [.complete, .incomplete, .failed].contains(state) && error == nil }
}
