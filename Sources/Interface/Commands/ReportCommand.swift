import Application
import ArgumentParser
import Foundation
import Launchers
import Report
import StudyRuns
import Terminal

struct ReportCommand: ParsableCommand {
  static let configuration = CommandConfiguration(
    commandName: "report", abstract: "Write results.csv, summary.json, figures and the report of a study.",
    discussion: """
      Also works while the study is running; unfinished trials are reported as pending. If the study runs on \
      Kubernetes, its current results are downloaded first.

      Example: heatsweep report results
      """)

  @OptionGroup var results: ResultsArgument

  @Option(help: .value("format", "html (report.html), or json (summary.json; also updates an existing report.html)."))
  var format: StudyReport.Format = .html

  @Option(
    parsing: .upToNextOption, help: .value("file", "The test images whose heatmaps the report shows."),
    completion: .file())
  var images: [String] = []

  func run() throws {
    try KubernetesStudy(directory: results.url).finalizeIfEnded()
    try KubernetesJobs(directory: results.url).fetchSnapshot()
    let study = try StudyDirectory.readShowingProgress(at: results.url)
    let (_, file) = try study.writeReportShowingProgress(format: format, images: images)
    writeOutput(file.path)
  }
}

extension StudyReport.Format: ExpressibleByArgument {}
