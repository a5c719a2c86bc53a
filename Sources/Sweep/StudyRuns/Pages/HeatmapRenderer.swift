import Coordination
import Dashboard
import Foundation
import Report
import Studies
import TrialResults

/// Renders the heatmaps of the models that were finished last, one model per update, while the page is open in a
/// browser.
package struct HeatmapRenderer {
  package typealias HeatmapProvider = @Sendable (Trial) throws -> [ClassHeatmap]

  private let server: DashboardServer
  private let results: StudyDirectory
  private let heatmapProvider: HeatmapProvider?

  /// The models that have finished last, the newest at the end.
  private var latestModels: [(record: TrialRecord, isRendered: Bool)] = []

  private var nextStart = ContinuousClock.now

  init(_ server: DashboardServer, _ results: StudyDirectory, _ heatmapProvider: HeatmapProvider?) {
    self.server = server
    self.results = results
    self.heatmapProvider = heatmapProvider
    // Lowers the priority of this thread, since training is more important. On Linux, 0 stands for the calling thread,
    // not for the process.
    setpriority(__priority_which_t(PRIO_PROCESS.rawValue), 0, 10)
  }

  /// - Parameter deadline: the time by which the last update must end; `nil` for all other updates.
  mutating func update(_ changes: [StoredTrial], until deadline: ContinuousClock.Instant?) {
    let trained = changes.filter(results.contains).map(results.record(of:)).filter { $0.state == .done }
    latestModels = (latestModels + trained.map { ($0, false) }).suffix(DashboardState.maxModels)
    if let deadline {
      // Training has ended, so the cores are free to render all remaining models.
      for index in latestModels.indices where !latestModels[index].isRendered && server.hasViewers && .now < deadline {
        render(index)
      }
    } else if server.hasViewers, .now >= nextStart, let newest = latestModels.lastIndex(where: { !$0.isRendered }) {
      let start = ContinuousClock.now
      render(newest)
      // Renders for at most a sixth of the time, since training needs the cores.
      nextStart = .now + (.now - start) * 5
    }
  }

  private mutating func render(_ modelIndex: Int) {
    latestModels[modelIndex].isRendered = true
    let record = latestModels[modelIndex].record
    let trial = record.trial
    // Files that cannot be read are skipped; the report lists them.
    let heatmaps = (try? heatmapProvider?(trial) ?? ClassHeatmap.all(of: record, in: results.modelsDirectory)) ?? []
    let dashboardHeatmaps = heatmaps.map {
      DashboardHeatmap(
        trial: trial.id, experiment: trial.experiment.name, arm: trial.arm.name, className: $0.className,
        fractionInside: $0.fractionInside, width: $0.format.width, height: $0.format.height, png: $0.png)
    }
    server.publish(.heatmaps(dashboardHeatmaps))
  }
}
