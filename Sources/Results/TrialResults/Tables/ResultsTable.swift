import Documents
import Files
import Foundation
import Studies

/// A table of results, ordered by the number of the trial. It has only the columns that apply to the study.
package struct ResultsTable: Sendable {
  package let header: [String]

  /// The fields of each row, one per column. Undefined values are empty.
  package let rows: [[String]]

  /// The columns that scripts can rely on, even if no trial has a value yet.
  private static let permanentColumns: Set = ["exclusion_reason", "test_accuracy", "match_id"]

  /// Creates the contents of `results.csv`: one row per trial.
  /// - Parameter external: the external test sets. If there are several, each gets its own columns.
  package init(_ records: some Sequence<TrialRecord>, external: [ExternalTest] = []) {
    let sorted = records.sortedByNumber()
    var scoped = ResultsColumn.scoped(of: sorted) + (external.count > 1 ? ResultsColumn.columns(of: external) : [])
    scoped += ResultsColumn.regions(external)
    let matchIDs = Self.matchIDs(sorted)
    let columns =
      ResultsColumn.all(for: sorted, groups: Self.groups(sorted), scoped: scoped)
      .namingRecalls(in: sorted.map(\.trial.experiment.source)).addingSettings(of: sorted.map(\.trial)) + [
        ResultsColumn("match_id") { matchIDs[$0.trial.number] }
      ]
    self.init(names: columns.map(\.name), fields: sorted.map { record in columns.map { $0.text(record) } })
  }

  /// Creates a table, and drops every column that is `nil` in all rows, except the `permanentColumns`.
  private init(names: [String], fields: [[String?]]) {
    let kept = names.indices.filter { column in
      Self.permanentColumns.contains(names[column]) || fields.contains { $0[column] != nil }
    }
    header = kept.map { names[$0] }
    rows = fields.map { row in kept.map { row[$0] ?? "" } }
  }

  /// Returns the contents of `classes.csv`: one row per tested model and class.
  package static func byClass(_ records: some Sequence<TrialRecord>) -> ResultsTable {
    let sorted = records.sortedByNumber()
    let maps = ResultsColumn.mapMetrics(of: sorted)
    let columns = Dictionary(uniqueKeysWithValues: classes(sorted).map { ($0, ResultsColumn.ofClass($0, maps: maps)) })
    let fields = sorted.flatMap { record in
      record.trial.experiment.source.format.classes.filter { record.result?.testByClass[$0] != nil }.map { name in
        let own: [ResultsColumn] =
          ResultsColumn.identity + [ResultsColumn("class") { _ in name }] + (columns[name] ?? [])
        return own.map { $0.text(record) }
      }
    }
    let names = ResultsColumn.identity.map(\.name) + ["class"] + ResultsColumn.ofClass("", maps: maps).map(\.name)
    return ResultsTable(names: names, fields: fields)
  }

  /// Returns the contents of `curves.csv`: one row per trial and epoch.
  package static func byEpoch(_ records: some Sequence<TrialRecord>) -> ResultsTable {
    let columns: [(name: String, value: (EpochResult) -> Double?)] = [
      ("training_loss", \.trainingLoss), ("training_accuracy", \.trainingAccuracy),
      ("validation_loss", \.validationLoss), ("validation_accuracy", \.validationAccuracy),
      (
        SelectionMetric.balancedAccuracy.columnName,
        { $0.score.metric == .balancedAccuracy ? $0.score.value : $0.balancedAccuracy ?? $0.validationAccuracy }
      ),
      ("validation_robust_accuracy", \.robustAccuracy),
    ]
    let metrics = SelectionMetric.allCases.filter { $0 != .balancedAccuracy }
    let fields = records.sortedByNumber().flatMap { record -> [[String?]] in
      let identity = ResultsColumn.identity.map { $0.text(record) }
      return record.epochs.enumerated().map { index, epoch -> [String?] in
        let scores = metrics.map { $0 == epoch.score.metric ? epoch.score.value : nil }
        let values = columns.map { $0.value(epoch) } + scores
        return identity + ["\(index + 1)"] + values.map { $0?.description }
      }
    }
    let names = ["epoch"] + columns.map(\.name) + metrics.map(\.columnName)
    return ResultsTable(names: ResultsColumn.identity.map(\.name) + names, fields: fields)
  }

  /// Writes `curves.csv` into a directory, unless no epoch is finished.
  package static func writeCurves(of records: some Sequence<TrialRecord>, to directory: URL) throws {
    let table = byEpoch(records)
    guard !table.rows.isEmpty else { return }
    try DurableFile.write(Data(table.csv.utf8), to: directory.appending(path: "curves.csv").path)
  }

  /// Returns the value of the column `match_id` for each trial number. Trials get the same ID if they have the same
  /// replicate number and belong to matched arms.
  private static func matchIDs(_ records: [TrialRecord]) -> [Int: String] {
    var firstTrials: [String: [Trial]] = [:]
    var matchIDs: [Int: String] = [:]
    // An arm with an adaptive search is not matched with any arm, not even with itself.
    for trial in records.map(\.trial) where trial.isFinal || trial.arm.isMatched(with: trial.arm) {
      let key = "\(trial.replicate) \(trial.experiment.name)"
      let first = firstTrials[key, default: []].first { trial.isFinal || $0.arm.isMatched(with: trial.arm) }
      if first == nil { firstTrials[key, default: []].append(trial) }
      matchIDs[trial.number] = (first ?? trial).id
    }
    return matchIDs
  }

  package static func classes(_ records: [TrialRecord]) -> [String] {
    records.flatMap(\.trial.experiment.source.format.classes).uniqued()
  }

  private static func groups(_ records: [TrialRecord]) -> [String] {
    Set(records.flatMap { $0.result?.predictionMetrics?.byGroup.keys.map(\.self) ?? [] }).sorted()
  }

  package var csv: String { ([header] + rows).map(CSVWriter.line).joined() }
}
