import Foundation
import Report
import StudyRuns
import Terminal

extension StudyDirectory {
  /// Reads a study, which takes seconds for thousands of trials.
  package init(showingProgress url: URL) throws {
    self = try ProgressLine.showing("Reading the results") { try StudyDirectory(url) }
  }

  /// Calls `writeReport`, which takes minutes for thousands of trials or classes.
  package func writeReportShowingProgress(
    format: StudyReport.Format = .html
  ) throws -> (report: StudyReport, file: URL, warnings: [String]) {
    try ProgressLine.showing("Writing the report") { try writeReport(format: format) }
  }
}
