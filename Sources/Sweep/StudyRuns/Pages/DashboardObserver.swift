import Cluster
import Coordination
import Dashboard
import Foundation
import Report

/// Serves the dashboard of a study. It reads results from the study's directory, and receives its status from the
/// caller.
package final class DashboardObserver: StudyObserver {
  /// The longest wait for the final results when the study ends.
  private static let finishTimeout = DispatchTimeInterval.seconds(15)

  package let page: WebUIServer
  private let directory: URL
  private let renderer: HeatmapFeed.Renderer

  /// Publishes changed trials and their heatmaps; `nil` until `open` is called.
  private var watcher: StudyWatcher?

  /// The latest status that was published.
  private var status: StudyStatus?

  /// Starts the web server, so that a port in use is reported before any training starts.
  /// - Parameters:
  ///   - address: `nil` for the address at which this study's dashboard was served last.
  ///   - isViewer: whether this process only shows the study.
  package init(
    at address: WebAddress?, directory: URL, isViewer: Bool = false,
    renderer: @escaping HeatmapFeed.Renderer = ClassHeatmap.all
  ) throws {
    self.directory = directory
    self.renderer = renderer
    page = try WebUIServer(at: address, for: isViewer ? .viewer(directory) : .study(directory))
  }

  /// Reads the study in the directory, and shows it in place of the previous one.
  @discardableResult package func open() throws -> WebUILink {
    let results = try StudyDirectory(directory)
    let link = try page.registerLink()
    let study = DashboardStudy(results.study, directory: directory.relativePath)
    watcher?.finish(timeout: .now() + Self.finishTimeout)
    page.server.open(study, token: link.token, reportStyle: StudyReport.style, logs: StudyLogs(of: directory))
    // The feeds are created on the watcher's thread, which is the only one that uses them.
    watcher = StudyWatcher(directory: directory) { [server = page.server, renderer] in
      var trials = TrialFeed(directory: results)
      var labels = LabelFeed(directory: results)
      var heatmaps = HeatmapFeed(directory: results, render: renderer)
      return { changes, isLastCall in
        trials.updates(for: changes).forEach(server.publish)
        labels.updates().forEach(server.publish)
        heatmaps.add(changes)
        if server.hasViewers, isLastCall || heatmaps.throttle.isReady { heatmaps.flush().forEach(server.publish) }
      }
    }
    return link
  }

  package func handle(_ event: Event, status: StudyStatus) {
    if case .ended = event { publish(status) }
  }

  /// Publishes the status, at most once per second.
  package func refresh(_ status: StudyStatus) {
    if status.time >= (self.status?.time ?? 0) + 1 { publish(status) }
  }

  /// Shows the final results and the final state, and stops watching the directory. Call it before exiting.
  package func finish(_ state: StudyState, _ conclusion: DashboardConclusion? = nil) {
    if let conclusion { page.server.publish(.conclusion(conclusion)) }
    watcher?.finish(timeout: .now() + Self.finishTimeout)
    if let status { page.server.publish(.status(status, state)) }
  }

  /// Publishes a status as `running` until `finish` is called, since the report is written after the last trial.
  private func publish(_ status: StudyStatus) {
    self.status = status
    page.server.publish(.status(status, .running))
  }
}
