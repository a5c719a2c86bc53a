import Application
import ArgumentParser
import Dashboard
import StudyRuns
import Terminal

struct StatusCommand: ParsableCommand {
  /// The value of `--web` without an address.
  private static let previousAddress = "last"

  static let configuration = CommandConfiguration(
    commandName: "status", abstract: "Show the progress of a study, and its conclusion.",
    discussion: """
      Shows trials by state, workers, remaining time, retries, failures and the jobs of a cluster; the model that \
      'heatsweep predict' uses; the ranking of a hyperparameter search; the dashboard's address; and at the end the \
      report's conclusion, its warnings and its path. If the study has ended on Kubernetes, its results are fetched \
      first; if they cannot be, it prints the reason.

      Examples: heatsweep status results --watch
                heatsweep status results --web
      """)

  @OptionGroup var results: ResultsArgument

  @Flag(help: "Print JSON; with --watch, one object per line.") var json = false

  @Flag(help: "Update every second until the study ends.") var watch = false

  @Option(
    defaultAsFlag: previousAddress,
    help: .value(
      "address",
      """
      Serve the dashboard of the study, running or ended, until Ctrl-C: at PORT or ADDRESS:PORT, or else at its \
      previous address, so that its link works again.
      """))
  var web: String?

  func validate() throws {
    if web != nil, json || watch { throw ValidationError("--web cannot be combined with --json or --watch") }
  }

  func run() throws {
    if let web {
      // This never returns.
      try DashboardService(directory: results.url).serve(at: web == Self.previousAddress ? nil : WebAddress(web))
    }
    let statusReader = StatusReader(directory: results.url)
    var overviewReader = StudyOverview.Reader(directory: results.url)
    if watch {
      var display = json ? StatusWatch(mode: .json) : StatusWatch()
      let first = overviewReader.overview(of: try statusReader.waitForStart())
      try display.run(from: first) { overviewReader.overview(of: try statusReader.statusAfterFetchingResults()) }
      return
    }
    let overview = overviewReader.overview(of: try statusReader.statusAfterFetchingResults())
    if json {
      writeOutput(String(decoding: try overview.json(isPretty: true), as: UTF8.self))
    } else {
      writeOutput((overview.status.lines + overview.resultLines).joined(separator: "\n"))
    }
  }
}
