import Documents
import Evaluation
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
  package init(_ records: [TrialRecord], in table: OutcomeTable) {
    let sorted = records.sortedByNumber()
    let maps = HeatmapColumns(sorted)
    let groups = Self.prefixes(ofGroups: Set(sorted.compactMap { table.test(of: $0) }.flatMap(\.byGroup.keys)).sorted())
    let matchIDs = Self.matchIDs(sorted)
    let settings = SettingColumn.varying(among: sorted.map(\.trial))
    self.init(
      sorted.map { record in
        var row = ResultsRow(record, in: table, maps: maps, groups: groups)
        row.add(settings)
        row.add("match_id", matchIDs[record.trial.number])
        return row
      })
  }

  private init(_ rows: [ResultsRow]) {
    let names = rows.flatMap { $0.cells.map(\.name) }.uniqued()
    let texts = rows.map { Dictionary($0.cells.map { ($0.name, $0.text) }) { $0 ?? $1 } }
    self.init(names: names, fields: texts.map { row in names.map { row[$0] ?? nil } })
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
  package static func byClass(_ records: [TrialRecord], in table: OutcomeTable) -> ResultsTable {
    let maps = HeatmapColumns(records)
    return ResultsTable(
      records.sortedByNumber().flatMap { record in
        zip(record.trial.experiment.source.format.classes, table.test(of: record)?.byClass ?? [])
          .filter { $1.own.outcomes.count > 0 }.map { ResultsRow(record, className: $0, tests: $1, maps: maps) }
      })
  }

  /// Returns the contents of `curves.csv`: one row per trial and epoch.
  package static func byEpoch(_ records: some Collection<TrialRecord>) -> ResultsTable {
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
      let identity = ResultsRow(identifying: record).cells.map(\.text)
      return record.epochs.enumerated().map { index, epoch -> [String?] in
        let scores = metrics.map { $0 == epoch.score.metric ? epoch.score.value : nil }
        let values = columns.map { $0.value(epoch) } + scores
        return identity + ["\(index + 1)"] + values.map { $0?.description }
      }
    }
    let names = ["epoch"] + columns.map(\.name) + metrics.map(\.columnName)
    let identity = Array(records.prefix(1)).flatMap { ResultsRow(identifying: $0).cells.map(\.name) }
    return ResultsTable(names: identity + names, fields: fields)
  }

  /// Writes `curves.csv` into a directory, unless no epoch is finished.
  package static func writeCurves(of records: some Collection<TrialRecord>, to directory: URL) throws {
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
    for trial in records.map(\.trial) where trial.isFinal || !trial.search.isAdaptive {
      let key = "\(trial.replicate) \(trial.experiment.name)"
      let first = firstTrials[key, default: []].first {
        trial.isFinal || $0.search.isMatched(with: trial.search, settings: $0.settings, trial.settings)
      }
      if first == nil { firstTrials[key, default: []].append(trial) }
      matchIDs[trial.number] = (first ?? trial).id
    }
    return matchIDs
  }

  /// Returns the prefix of each group's columns. If two columns would differ only in case, the groups are numbered, as
  /// in `group1_water_accuracy`.
  private static func prefixes(ofGroups groups: [String]) -> [(name: String, prefix: String)] {
    // Names are compared in upper case, where `ß` equals `ss`, because some CSV readers treat these as equal too.
    let names = groups.flatMap { group in
      Metric.Quantity.predictionQuantities.map { "\(group)_\($0.unprefixedName)".uppercased() }
    }
    let areUnique = Set(names).count == names.count
    return groups.enumerated().map { ($1, "group\(areUnique ? "" : "\($0 + 1)")_\($1.lowercased())_") }
  }

  package var csv: String { ([header] + rows).map(CSVWriter.line).joined() }
}
