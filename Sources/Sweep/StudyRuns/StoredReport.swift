import Cluster
import Dashboard
import Foundation
import Report
import Studies

/// The report that was last written into a study's directory.
struct StoredReport {
  /// The fields of `summary.json` that say what was found, and in which results.
  struct Summary: Decodable {
    let finding: String
    let caveats: [String]
    let trials: TrialCounts
  }

  private static let fileName = "report.html"

  let file: URL
  let exists: Bool

  /// The summary; `nil` if it is missing, or if trials have ended since it was written.
  let summary: Summary?

  init(of results: StudyDirectory) {
    file = results.url.appending(path: Self.fileName)
    exists = FileManager.default.fileExists(atPath: file.path)
    let stored = try? JSONDecoder().decodeIfPresent(
      Summary.self, at: results.url.appending(path: "summary.json"), fix: "")
    summary = exists && stored?.trials == TrialCounts(results.records) ? stored : nil
  }

  static func modificationDate(in directory: URL) -> Date? {
    try? FileManager.default.attributesOfItem(atPath: directory.appending(path: fileName).path)[.modificationDate]
      as? Date
  }

  /// Reads the report for the dashboard; `nil` unless it is up to date.
  func conclusion() -> DashboardConclusion? {
    guard let summary, let html = try? String(contentsOf: file, encoding: .utf8) else { return nil }
    let caveats = summary.caveats.prefix(StudyReport.maxCaveatCount)
    return DashboardConclusion(finding: summary.finding, caveats: Array(caveats), report: html)
  }
}

extension StudyStatus {
  /// Whether the study has run to its end, after which its report has a verdict.
  var hasVerdict: Bool { [.complete, .incomplete, .failed].contains(state) && error == nil }
}
