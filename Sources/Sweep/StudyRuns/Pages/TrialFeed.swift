import Coordination
import Dashboard
import Foundation
import Search
import TrialResults

/// Turns the trials that change in a study's store into updates of its dashboard.
struct TrialFeed {
  private let directory: StudyDirectory
  private let dashboardStudy: DashboardStudy
  private let dimensionsByExperiment: [String: [SearchDimension]]
  private var records: [TrialRecord]
  private var areLeaderboardsOutdated = true

  /// The running trials whose hyperparameters are not sampled yet, by number. They are polled, since the sampler writes
  /// to `SearchState` and not to the store.
  private var awaitingSampler: [Int: StoredTrial] = [:]

  init(directory: StudyDirectory, dashboardStudy: DashboardStudy) {
    self.directory = directory
    self.dashboardStudy = dashboardStudy
    dimensionsByExperiment = Dictionary(directory.study.experiments.map { ($0.name, $0.sweptSettings) }) { $1 }
    records = directory.records
  }

  mutating func updates(for changes: [StoredTrial]) -> [DashboardUpdate] {
    var latest = awaitingSampler
    for stored in changes where directory.contains(stored) {
      latest[stored.number] = stored
    }
    // Without a readable search state, the rows only lack their hyperparameters.
    let search = latest.isEmpty ? nil : try? SearchState(in: directory.url)
    var rows: [DashboardTrial] = []
    for stored in latest.values.sorted(by: { $0.number < $1.number }) {
      let previous = records[stored.number]
      let record = TrialRecord(previous.trial, stored, in: directory.study, search: search)
      let row = row(of: record, stored)
      if record.state != .pending || previous.state != .pending { areLeaderboardsOutdated = true }
      records[stored.number] = record
      awaitingSampler[stored.number] = row.state == .running && record.trial.hasUnsampledValues ? stored : nil
      rows.append(row)
    }
    guard areLeaderboardsOutdated else { return [.trials(rows)] }
    areLeaderboardsOutdated = false
    let leaderboards = directory.study.leaderboards(of: records).map { DashboardLeaderboard($0, records: records) }
    return [.trials(rows), .leaderboards(leaderboards)]
  }

  private func row(of record: TrialRecord, _ stored: StoredTrial) -> DashboardTrial {
    var row = DashboardTrial(record, stored, in: dashboardStudy)
    for setting in dimensionsByExperiment[row.experiment] ?? [] {
      row.settings[setting.name] = record.trial.value(of: setting)?.description
    }
    return row
  }
}
