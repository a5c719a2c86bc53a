import Foundation
import Kernels
import Logging
import Processes
import Report
import StudyRuns
import Terminal

extension StudyDirectory {
  /// Reads a study while showing a progress line, since that takes seconds for thousands of trials.
  package static func readShowingProgress(at url: URL) throws -> StudyDirectory {
    try ProgressLine.showing("Reading the results") { try StudyDirectory(url) }
  }

  /// Writes the report while showing a progress line, since that may take minutes, and logs its warnings.
  /// - Parameter images: the files of the test images whose heatmaps it shows; empty for the first of each class.
  @discardableResult
  package func writeReportShowingProgress(format: StudyReport.Format = .html, images: [String] = []) throws -> (
    report: StudyReport, file: URL
  ) {
    if !images.isEmpty { Threads.setCount(AvailableCores.count) }
    let chosen =
      images.isEmpty ? [] : try heatmaps(ofFiles: images, datasets: CacheSettings.lastUsed(in: url).makeDatasetStore())
    let (report, file, warnings) = try ProgressLine.showing("Writing the report") {
      try writeReport(format: format, chosen: chosen)
    }
    Logger.console.log(level: .warning, lines: warnings)
    return (report, file)
  }
}
