import Application
import ArgumentParser
import Cluster
import Files
import Foundation
import Launchers
import Logging
import Report
import StudyRuns
import Terminal

struct ReportCommand: ParsableCommand {
  static let configuration = CommandConfiguration(
    commandName: "report", abstract: "Write results.csv, summary.json, figures and the report of a study.",
    discussion: """
      Also works while the study is running; unfinished trials are reported as pending. From Kubernetes, it \
      first fetches the results so far.

      Example: heatsweep report results
      """)

  @OptionGroup var results: ResultsArgument

  @Option(help: .value("format", "html (report.html), or json (summary.json only, no figures)."))
  var format: StudyReport.Format = .html

  func run() throws {
    try KubernetesSession.fetchIfEnded(results.url)
    try KubernetesJobs(directory: results.url).fetchSnapshot()
    let (_, file, warnings) = try results.read().writeReportShowingProgress(format: format)
    for warning in warnings {
      Logger.console.warning("\(warning)")
    }
    print(file.path)
  }
}

extension StudyReport.Format: ExpressibleByArgument {}

struct StatusCommand: ParsableCommand {
  static let configuration = CommandConfiguration(
    commandName: "status", abstract: "Show the progress of a study, and its conclusion.",
    discussion: """
      Shows trials by state, workers, remaining time, retries, failures and the jobs of a cluster; the model that \
      predict uses; the ranking of a search; the address of the dashboard; and at the end the verdict, its caveats \
      and the report. If the study has ended on Kubernetes, its results are fetched first; if they cannot be, it \
      says what they wait for.

      Examples: heatsweep status results --watch
                heatsweep status results --web
      """)

  @Argument(help: .value("directory", "Output directory of the study.")) var source: String

  @Flag(help: "Print JSON; with --watch, one object per line.") var json = false

  @Flag(help: "Update every second until the study ends.") var watch = false

  @OptionGroup var dashboard: DashboardOption

  func validate() throws {
    if dashboard.isGiven, json || watch { throw ValidationError("--web cannot be combined with --json or --watch") }
  }

  func run() throws {
    if dashboard.isGiven { try dashboard.serve(URL(filePath: source)) }
    let statuses = StatusReader(directory: URL(filePath: source))
    var reader = StudyOverview.Reader(directory: URL(filePath: source))
    guard watch else {
      let overview = reader.overview(of: try statuses.status())
      if json {
        print(String(decoding: try overview.json(isPretty: true), as: UTF8.self))
      } else {
        print((overview.status.lines + overview.resultLines).joined(separator: "\n"))
      }
      return
    }
    var statusWatch = StatusWatch(mode: json ? .json : nil)
    let first = reader.overview(of: try waitForFirstStatus(statuses))
    try statusWatch.run(from: first) { try reader.overview(of: statuses.status()) }
  }

  /// Waits up to a minute for a coordinator that is just starting, at the same time as this command.
  private func waitForFirstStatus(_ reader: StatusReader) throws -> StudyStatus {
    let directory = URL(filePath: source)
    let deadline = ContinuousClock.now + .seconds(60)
    var hasLogged = false
    while ContinuousClock.now < deadline {
      do {
        let status = try reader.status()
        if status.isUnderway || status.isComplete { return status }
      } catch {
        // Tries again if the store does not exist yet, or if a coordinator has locked it and may still be creating its
        // tables.
        guard !StudyDirectory.containsStudy(directory) || StudyStore.isLocked(directory) else { throw error }
      }
      if !hasLogged { Logger.console.info("\(directory.path): waiting for a coordinator") }
      hasLogged = true
      usleep(200_000)
    }
    return try reader.status()
  }
}
