import Foundation
import Logging
import Report
import StudyRuns
import Terminal

extension StudyDirectory {
  /// Reads a study while showing a progress line, since that takes seconds for thousands of trials.
  package static func readShowingProgress(at url: URL) throws -> StudyDirectory {
    try ProgressLine.showing("Reading the results") { try StudyDirectory(url) }
  }

  /// Writes the report while showing a progress line, since that may take minutes, and logs its warnings.
  @discardableResult
  package func writeReportShowingProgress(format: StudyReport.Format = .html) throws -> (report: StudyReport, file: URL)
  {
    let (report, file, warnings) = try ProgressLine.showing("Writing the report") { try writeReport(format: format) }
    Logger.console.log(level: .warning, lines: warnings)
    return (report, file)
  }

  /// Writes the report, and prints its summary and its path.
  package func printReport() throws {
    let (report, file) = try writeReportShowingProgress()
    writeOutput(report.summary(directory: url.relativePath).joined(separator: "\n"))
    writeOutput("\nreport: \(file.path)")
  }
}
