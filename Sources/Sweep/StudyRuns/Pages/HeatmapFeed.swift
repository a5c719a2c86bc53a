import Cluster
import Coordination
import Dashboard
import Foundation
import Report
import TrialResults

/// Renders the dashboard's heatmaps for the most recently finished trials.
package struct HeatmapFeed {
  /// Reads the example heatmaps of a trial from the study's folder `models`, and renders them.
  package typealias Renderer = @Sendable (TrialRecord, _ modelsDirectory: URL) throws -> [ClassHeatmap]

  let directory: StudyDirectory
  let render: Renderer

  /// The latest models whose heatmaps have not been sent, the newest at the end.
  var unsent: [TrialRecord] = []

  var throttle = Throttle()

  mutating func add(_ changes: [StoredTrial]) {
    let trained = changes.compactMap(directory.record(of:)).filter { $0.result?.test != nil }
    unsent = (unsent + trained).suffix(DashboardState.maxModels)
  }

  /// Renders the unsent heatmaps, and returns an update per model.
  mutating func flush() -> [DashboardUpdate] {
    let start = ContinuousClock.now
    let updates = unsent.map { DashboardUpdate.heatmaps(heatmaps(of: $0)) }
    unsent = []
    throttle.recordWork(lasting: .now - start)
    return updates
  }

  private func heatmaps(of record: TrialRecord) -> [DashboardHeatmap] {
    let trial = record.trial
    // Files that cannot be read are skipped; the report lists them.
    let heatmaps = (try? render(record, OutputEntry.models.url(in: directory.url))) ?? []
    return heatmaps.map {
      DashboardHeatmap(
        trial: trial.id, experiment: trial.experiment.name, arm: trial.armName, className: $0.className,
        fractionInside: $0.fractionInside, width: $0.format.width, height: $0.format.height, png: $0.png)
    }
  }
}
