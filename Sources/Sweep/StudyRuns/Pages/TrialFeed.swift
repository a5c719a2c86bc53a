import Coordination
import Dashboard
import Foundation
import Search
import Studies
import TrialResults

/// Turns the trials that change in a study's store into updates of its dashboard.
struct TrialFeed {
  private let directory: StudyDirectory
  private let datasets: [DatasetRecord]
  private let metricsByExperiment: [String: [Metric]]
  private let hyperparametersByExperiment: [String: [SearchDimension]]
  private var recordsByNumber: [Int: TrialRecord]
  private var areLeaderboardsOutdated = true
  private var storedByNumber: [Int: StoredTrial] = [:]

  init(directory: StudyDirectory) {
    self.directory = directory
    // The report says so if they cannot be read.
    datasets = (try? directory.storedDatasets()) ?? []
    let study = directory.study
    metricsByExperiment = Dictionary(study.experiments.map { ($0.name, study.dashboardMetrics(of: $0)) }) { $1 }
    hyperparametersByExperiment = Dictionary(study.experiments.map { ($0.name, $0.sweptSettings) }) { $1 }
    recordsByNumber = Dictionary(uniqueKeysWithValues: zip(0..., directory.allRecords))
  }

  /// Returns the rows of the changed trials, and the leaderboards if one of them is finished or was before.
  mutating func updates(for changes: [StoredTrial]) -> [DashboardUpdate] {
    var changed: Set<Int> = []
    for stored in changes {
      guard let record = directory.record(of: stored) else { continue }
      let previous = recordsByNumber.updateValue(record, forKey: stored.number)
      if record.state != .pending || previous?.state != .pending { areLeaderboardsOutdated = true }
      storedByNumber[stored.number] = stored
      changed.insert(stored.number)
      // A failed check of the masks also withholds the robust accuracy of the other models.
      if record.result?.test?.failedMaskCheck != nil { changed.formUnion(storedByNumber.keys) }
    }
    let numbers = areLeaderboardsOutdated ? recordsByNumber.keys.sorted() : changed.sorted()
    let all = numbers.compactMap { recordsByNumber[$0] }.heedingMaskChecks()
    // A result also changes the metrics that are pooled over the folds of its round.
    let rounds = Set(changed.compactMap { recordsByNumber[$0] }.filter { $0.result != nil }.map(\.trial.roundID))
    let shown = zip(numbers, all).filter {
      changed.contains($0) || ($1.result != nil && rounds.contains($1.trial.roundID))
    }
    let table = OutcomeTable(shown.map(\.1), datasets: datasets)
    let rows = shown.compactMap { number, record in storedByNumber[number].map { row(of: record, $0, in: table) } }
    guard areLeaderboardsOutdated else { return [.trials(rows)] }
    areLeaderboardsOutdated = false
    let records = directory.study.withoutFormerWinners(all.sortedByNumber())
    let leaderboards = directory.study.leaderboards(of: records).map { DashboardLeaderboard($0, records: records) }
    return [.trials(rows), .leaderboards(leaderboards)]
  }

  private func row(of record: TrialRecord, _ stored: StoredTrial, in table: OutcomeTable) -> DashboardTrial {
    var row = record.dashboardRow(stored, metrics: metricsByExperiment[record.trial.experiment.name] ?? [], in: table)
    for hyperparameter in hyperparametersByExperiment[row.experiment] ?? [] {
      row.settings[hyperparameter.name] = record.trial.value(of: hyperparameter)?.description
    }
    return row
  }
}
