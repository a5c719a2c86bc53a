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
  private var hasSentLeaderboards = false

  /// The running trials whose settings a search has yet to choose, by number. The store does not change when it does.
  private var undecided: [Int: StoredTrial] = [:]

  init(_ results: StudyDirectory, _ study: DashboardStudy) {
    self.results = results
    self.study = study
    settingsByExperiment = Dictionary(results.study.experiments.map { ($0.name, $0.sweptSettings) }) { $1 }
    records = results.records
  }

  mutating func updates(for changes: [StoredTrial]) -> [DashboardUpdate] {
    let changed = changes.filter(results.contains).map { ($0.number, $0) }
    let stored = undecided.merging(changed) { $1 }.values.sorted { $0.number < $1.number }
    let search = stored.isEmpty ? nil : try? SearchState(in: results.url)
    var hasNewResults = !hasSentLeaderboards
    var trials: [DashboardTrial] = []
    for trial in stored {
      let record = TrialRecord(records[trial.number].trial, trial, in: results.study, search: search)
      if record.state != .pending || records[trial.number].state != .pending { hasNewResults = true }
      records[trial.number] = record
      var row = DashboardTrial(record, trial, in: study)
      for setting in settingsByExperiment[row.experiment] ?? [] {
        row.settings[setting.name] = record.trial.value(of: setting)?.description
      }
      undecided[trial.number] = row.state == .running && record.trial.awaitsSampler ? trial : nil
      trials.append(row)
    }
    guard hasNewResults else { return [.trials(trials)] }
    hasSentLeaderboards = true
    let leaderboards = results.study.leaderboards(of: records).map { DashboardLeaderboard($0, records: records) }
    return [.trials(trials), .leaderboards(leaderboards)]
  }
}
