import Cluster
import Dashboard
import Files
import Foundation
import Logging
import StudyRuns
import Terminal

/// Serves the dashboard of a study that another process runs, across its restarts, for `heatsweep status --web`.
package struct DashboardService {
  /// The values that decide whether the page of a study that is not running is out of date.
  private struct Snapshot: Equatable {
    let coordinatorRunCount: Int
    let state: StudyState
    let trials: StudyStatus.TrialCounts

    /// `heatsweep report` and `heatsweep test` write the report of a study that has ended.
    let reportDate: Date?

    init(_ status: StudyStatus, in directory: URL) {
      let report = OutputEntry.report.url(in: directory)
      coordinatorRunCount = status.generation
      state = status.state
      trials = status.trials
      reportDate = try? FileManager.default.attributesOfItem(atPath: report.path)[.modificationDate] as? Date
    }
  }

  private let directory: URL

  package init(directory: URL) {
    self.directory = directory
  }

  /// Serves the dashboard until the process is ended.
  /// - Parameter address: `nil` for the address at which it was last served.
  package func serve(at address: WebAddress?) throws -> Never {
    let status = try StatusReader(directory: directory).statusAfterFetchingResults()
    if status.isActiveOnKubernetes {
      throw HeatsweepError("--web: the study is on Kubernetes; until its results are here, use --watch")
    }
    try waitForOtherServer(at: address)
    let dashboard = try DashboardObserver(at: address, directory: directory, isViewer: true)
    defer { dashboard.page.close() }
    let generation = try StudyDirectory.status(of: directory).generation
    printLink(try dashboard.open())
    Logger.console.info("Ctrl-C ends the dashboard, and does not affect the study")
    try publishStatus(on: dashboard, from: generation)
  }

  /// Publishes the status every second. Throws only if the study can no longer be read, as when it was deleted.
  /// - Parameter firstGeneration: the number of coordinators that had run the study when the dashboard was opened.
  private func publishStatus(on dashboard: DashboardObserver, from firstGeneration: Int) throws -> Never {
    var shown: Snapshot?
    while true {
      let status = try StudyDirectory.status(of: directory)
      // A new coordinator may run an edited study.
      if status.generation != (shown?.coordinatorRunCount ?? firstGeneration) { try dashboard.open() }
      let snapshot = Snapshot(status, in: directory)
      if status.isRunning || snapshot != shown {
        let conclusion = status.hasVerdict ? try? StudyDirectory(directory).dashboardConclusion() : nil
        dashboard.page.server.publish(.conclusion(conclusion))
        dashboard.page.server.publish(.status(status, status.state))
      }
      shown = snapshot
      // Only one server can record its URL for `heatsweep status`. This takes over if another one did, and has exited.
      _ = try dashboard.page.registerLink()
      sleep(1)
    }
  }

  /// Returns once no other process serves this dashboard at the address.
  private func waitForOtherServer(at address: WebAddress?) throws {
    guard let state = try WebServerState.existing(for: .study(directory)), let link = state.localServerLink(at: address)
    else { return }
    printLink(link)
    Logger.console.info("another heatsweep process is serving this dashboard; this one takes over when it exits")
    while state.localServerLink(at: address) != nil {
      sleep(1)
    }
    // A killed process may release its lock before its port. A failed bind cannot be retried instead, since the server
    // falls back to another port, which would change the link.
    sleep(1)
  }

  private func printLink(_ link: WebUILink) {
    writeOutput("dashboard: \(link.stdoutText)")
  }
}
