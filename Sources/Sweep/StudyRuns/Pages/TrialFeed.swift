import Coordination
import Dashboard
import Foundation
import Search
import Studies
import TrialResults

/// Turns the trials that change in a study's store into updates of its dashboard.
struct TrialFeed {
  private let directory: StudyDirectory
  private let metricsByExperiment: [String: [Metric]]
  private let hyperparametersByExperiment: [String: [SearchDimension]]
  private var records: [TrialRecord]
  private var areLeaderboardsOutdated = true

  /// The running trials whose hyperparameters are not sampled yet, by number. They are polled, since the sampler writes
  /// to `SearchState` and not to the store.
  private var awaitingSampler: [Int: StoredTrial] = [:]

  init(directory: StudyDirectory) {
    self.directory = directory
    let study = directory.study
    metricsByExperiment = Dictionary(study.experiments.map { ($0.name, study.dashboardMetrics(of: $0)) }) { $1 }
    hyperparametersByExperiment = Dictionary(study.experiments.map { ($0.name, $0.sweptSettings) }) { $1 }
    records = directory.records
  }

  /// Returns the rows of the changed trials, and the leaderboards if one of them is finished or was before.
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
    var row = record.dashboardRow(stored, metrics: metricsByExperiment[record.trial.experiment.name] ?? [])
    for hyperparameter in hyperparametersByExperiment[row.experiment] ?? [] {
      row.settings[hyperparameter.name] = record.trial.value(of: hyperparameter)?.description
    }
    return row
  }
}
