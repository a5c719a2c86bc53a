import ArgumentParser
import Cluster
import Documents
import Files
import Foundation
import Logging
import Processes
import Report
import Studies
import StudyRuns

struct ReportCommand: ParsableCommand {
  static let configuration = CommandConfiguration(
    commandName: "report", abstract: "Write results.csv, summary.json, figures and the report of a study.",
    discussion: """
      Also works while the study is running; unfinished trials are reported as pending.

      Example: heatsweep report results
      """)

  @OptionGroup var results: ResultsArgument

  @Option(help: .value("format", "html (report.html), or json (summary.json only, no figures)."))
  var format: StudyReport.Format = .html

  func run() throws {
    let (_, file, warnings) = try results.read().writeReport(format: format)
    for warning in warnings {
      Logger.console.warning("\(warning)")
    }
    print(file.path)
  }
}

extension StudyReport.Format: ExpressibleByArgument {}

struct StatusCommand: ParsableCommand {
  static let configuration = CommandConfiguration(
    commandName: "status", abstract: "Show the progress of a study.",
    discussion: """
      Shows trials by state, workers, remaining time, retries and failures, and the study's jobs in Slurm's queue.

      Example: heatsweep status results --watch
      """)

  @Argument(help: .value("directory", "Output directory of the study.")) var source: String

  @Flag(help: "Print JSON; with --watch, one object per line.") var json = false

  @Flag(help: "Update every second until the study ends.") var watch = false

  func run() throws {
    let reader = StatusReader(directory: URL(filePath: source))
    guard watch else {
      let status = try reader.status()
      if json {
        print(String(decoding: try status.json(isPretty: true), as: UTF8.self))
      } else {
        print(status.lines.joined(separator: "\n"))
      }
      return
    }
    var statusWatch = StatusWatch(mode: json ? .json : nil)
    try statusWatch.run(from: waitForFirstStatus(reader), reader.status)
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
