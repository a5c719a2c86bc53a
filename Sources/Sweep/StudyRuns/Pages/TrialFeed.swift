import Coordination
import Dashboard
import Foundation
import Search
import TrialResults

/// Turns the trials that change in a study's store into updates of its dashboard.
struct TrialFeed {
  private let results: StudyDirectory
  private let study: DashboardStudy
  private let settingsByExperiment: [String: [SearchDimension]]
  private var records: [TrialRecord]
  private var areLeaderboardsOutdated = true

  /// The running trials whose hyperparameters are not sampled yet, by number. They are polled, since the sampler writes
  /// to `SearchState` and not to the store.
  private var awaitingSampler: [Int: StoredTrial] = [:]

  init(_ results: StudyDirectory, _ study: DashboardStudy) {
    self.results = results
    self.study = study
    settingsByExperiment = Dictionary(results.study.experiments.map { ($0.name, $0.sweptSettings) }) { $1 }
    records = results.records
  }

  mutating func updates(for changes: [StoredTrial]) -> [DashboardUpdate] {
    var latest = awaitingSampler
    for stored in changes where results.contains(stored) {
      latest[stored.number] = stored
    }
    let search = latest.isEmpty ? nil : try? SearchState(in: results.url)
    var rows: [DashboardTrial] = []
    for stored in latest.values.sorted(by: { $0.number < $1.number }) {
      let previous = records[stored.number]
      let record = TrialRecord(previous.trial, stored, in: results.study, search: search)
      let row = row(of: record, stored)
      if record.state != .pending || previous.state != .pending { areLeaderboardsOutdated = true }
      records[stored.number] = record
      awaitingSampler[stored.number] = row.state == .running && record.trial.hasUnsampledValues ? stored : nil
      rows.append(row)
    }
    guard areLeaderboardsOutdated else { return [.trials(rows)] }
    areLeaderboardsOutdated = false
    let leaderboards = results.study.leaderboards(of: records).map { DashboardLeaderboard($0, records: records) }
    return [.trials(rows), .leaderboards(leaderboards)]
  }

  private func row(of record: TrialRecord, _ stored: StoredTrial) -> DashboardTrial {
    var row = DashboardTrial(record, stored, in: study)
    for setting in settingsByExperiment[row.experiment] ?? [] {
      row.settings[setting.name] = record.trial.value(of: setting)?.description
    }
    return row
  }
}
