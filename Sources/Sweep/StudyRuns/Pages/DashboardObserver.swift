import Cluster
import Coordination
import Dashboard
import Foundation
import Report

/// Shows a study in the dashboard: as an observer of its coordinator, or by following its directory.
package final class DashboardObserver: StudyObserver {
  /// The seconds for which the end waits for the last results, and for the last heatmaps. Only those of a complete
  /// study are worth a longer wait.
  private static let resultWait = 15.0
  private static let heatmapWait = 2.0
  private static let finalHeatmapWait = 10.0

  private let page: PageServer
  private let directory: URL
  private let heatmapProvider: HeatmapRenderer.HeatmapProvider?
  private var trialWatcher: StudyWatcher?
  private var heatmapWatcher: StudyWatcher?

  /// The status that the coordinator has published last.
  private var status: StudyStatus?

  /// The number of coordinators that the study had when it was read. The next one may run an edited study.
  private var generation = 0

  private var server: DashboardServer { page.server }

  /// Starts the web server, so that a port in use is reported before any training starts.
  /// - Parameters:
  ///   - address: `nil` for the one at which the page was served last.
  ///   - heatmapProvider: `nil` for the same heatmaps as in the report.
  package init(
    at address: WebAddress?, directory: URL, heatmapProvider: HeatmapRenderer.HeatmapProvider? = nil
  ) throws {
    self.directory = directory
    self.heatmapProvider = heatmapProvider
    page = try PageServer(at: address, for: .study(directory))
  }

  /// Reads the study in the directory, and shows it.
  @discardableResult package func open() throws -> PageLink {
    let results = try StudyDirectory(directory)
    let link = try page.announce()
    let study = DashboardStudy(results.study, directory: directory.relativePath)
    generation = results.stored.generation
    trialWatcher?.finish(within: Self.resultWait)
    heatmapWatcher?.finish(within: Self.heatmapWait)
    server.open(study, token: link.token, reportStyle: StudyReport.style, logs: StudyLogs(of: directory))
    trialWatcher = StudyWatcher(directory) { [server] in
      var feed = TrialFeed(results, study)
      return { changes, _ in feed.updates(for: changes).forEach(server.publish) }
    }
    // Heatmaps have a thread of their own, since rendering them may take long while all cores are training.
    heatmapWatcher = StudyWatcher(directory) { [server, heatmapProvider] in
      var renderer = HeatmapRenderer(server, results, heatmapProvider)
      return { renderer.update($0, until: $1) }
    }
    return link
  }

  /// Shows the status of a study that this process does not run, through its ends and restarts. Call `open` first.
  /// - Throws: `HeatsweepError` if the study can no longer be read.
  package func follow() throws -> Never {
    var shown: StudyStatus?
    var shownReportDate: Date?
    while true {
      let current = try StudyDirectory.status(of: directory)
      if current.generation != generation {
        try open()
        shown = nil
      }
      // `heatsweep report` and `heatsweep test` write the report of a study that has ended.
      let report = directory.appending(path: StudyDirectory.reportFileName)
      let reportDate = try? FileManager.default.attributesOfItem(atPath: report.path)[.modificationDate] as? Date
      let hasChanged = current.state != shown?.state || current.trials != shown?.trials
      if current.isRunning || hasChanged || reportDate != shownReportDate {
        let conclusion = try current.hasVerdict ? StudyDirectory(directory).dashboardConclusion() : nil
        server.publish(.conclusion(conclusion))
        server.publish(.status(current, current.state))
      }
      shown = current
      shownReportDate = reportDate
      // Another server of this page may have ended.
      _ = try page.announce()
      sleep(1)
    }
  }

  package func handle(_ event: Event, status: StudyStatus) {
    if case .ended = event { publish(status) }
  }

  package func refresh(_ status: StudyStatus) {
    if status.time >= (self.status?.time ?? 0) + 1 { publish(status) }
  }

  /// Publishes a status with the run state `running`. After the study has ended, `finish` publishes the final state.
  private func publish(_ status: StudyStatus) {
    self.status = status
    server.publish(.status(status, .running))
  }

  /// Shows the last results and how the sweep ended, and stops watching the store. The server runs until `close`.
  package func finish(_ runState: StudyState, _ conclusion: DashboardConclusion? = nil) {
    if let conclusion { server.publish(.conclusion(conclusion)) }
    trialWatcher?.finish(within: Self.resultWait)
    let isComplete = conclusion != nil || runState == .complete
    heatmapWatcher?.finish(within: isComplete ? Self.finalHeatmapWait : Self.heatmapWait)
    if let status { server.publish(.status(status, runState)) }
  }

  /// Stops the server. Call `finish` first, unless the process is about to end.
  package func close() {
    page.close()
  }
}
