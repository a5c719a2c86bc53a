import Cluster
import Conclusions
import Dashboard
import Files
import Foundation
import Processes
import Report
import Studies

/// The conclusions that `summary.json` stores for all commands and displays.
extension StudyDirectory {
  private struct StoredSummary: Decodable {
    let resultsDigest: String
    let conclusions: [Conclusion]
  }

  static let reportFileName = "report.html"

  var reportFile: URL { url.appending(path: Self.reportFileName) }

  /// Identifies everything from which the conclusions follow.
  var resultsDigest: String {
    var hash = BLAKE2b()
    hash.update(CurrentExecutable.version)
    let files = [Self.datasetsFileName, Self.externalFileName].map { try? Data(contentsOf: url.appending(path: $0)) }
    for data in [stored.sweep.resolvedStudy, stored.sweep.analysisPlan] + files + stored.trials.map(\.result) {
      hash.update("\n\(data?.count ?? -1)\n")
      data?.withUnsafeBytes { hash.update($0) }
    }
    for record in records {
      hash.update("\(record.state.rawValue) \(record.difference ?? "")\n")
    }
    return hash.hexDigest
  }

  /// The stored conclusions; `nil` if they are missing or damaged, or if the results have changed since.
  var storedConclusions: [Conclusion]? {
    let decoder = JSONDecoder()
    decoder.keyDecodingStrategy = .convertFromSnakeCase
    let summary = try? decoder.decodeIfPresent(StoredSummary.self, at: url.appending(path: "summary.json"), fix: "")
    return summary?.resultsDigest == resultsDigest ? summary?.conclusions : nil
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
    let findings = Findings(conclusions(), of: study)
    return storedConclusions == nil ? nil : try? DashboardConclusion(findings, report: reportFile)
  }
}

extension DashboardConclusion {
  package init(_ findings: Findings, report: URL) throws {
    self.init(
      finding: findings.headline, models: findings.models, caveats: findings.caveats,
      report: try String(contentsOf: report, encoding: .utf8))
  }
}

extension StudyStatus {
  /// Whether the study has run to its end, after which its report has a verdict.
  var hasVerdict: Bool { [.complete, .incomplete, .failed].contains(state) && error == nil }
}
