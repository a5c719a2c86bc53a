import Cluster
import Dashboard
import Foundation
import Report
import Studies

/// Passes the table of labels from each new report of a study, interim or final, to its dashboard.
struct LabelFeed {
  let directory: StudyDirectory

  /// The time at which the summary that the dashboard shows was written.
  var shownDate: Date?

  mutating func updates() -> [DashboardUpdate] {
    guard directory.study.experiments.contains(where: { $0.source.labelCount > 1 }) else { return [] }
    let path = OutputEntry.summary.url(in: directory.url).path
    let date = try? FileManager.default.attributesOfItem(atPath: path)[.modificationDate] as? Date
    guard date != shownDate else { return [] }
    shownDate = date
    return [.labels(StoredSummary(in: directory.url).map { DashboardTable($0.firstScreen.table) })]
  }
}
