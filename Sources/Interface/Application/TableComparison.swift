import DatasetSources
import Documents
import Files
import Logging
import Statistics
import Studies
import Terminal
import TrialResults

/// Compares groups of rows in a CSV file by rank tests.
package struct TableComparison {
  /// The column of `results.csv` that has the arms, which are the groups by default.
  package static let armColumn = "arm"

  private let file: String
  private let table: CSVTable
  private let rules: ResultsTableRules
  private let groupColumn: String
  private let pairColumn: String?
  private let filter: [RowCondition]

  /// - Parameters:
  ///   - group: the column with the group of each row.
  ///   - pair: the column that identifies matched pairs; `nil` for `match_id`, if the table has it.
  ///   - conditions: the conditions of `--where`, which select the rows.
  package init(file: String, group: String, pair: String?, conditions: [RowCondition]) throws {
    self.file = file
    table = try CSVTable.read(file, naming: [group])
    if group == Self.armColumn, !table.columns.contains(group) {
      throw HeatsweepError("\(file): has no column `arm`; name the column that contains the groups with --group")
    }
    let rules = ResultsTableRules(columns: table.columns, namedByUser: [group] + conditions.map(\.column))
    self.rules = rules
    groupColumn = group
    pairColumn = pair ?? rules.defaultPairColumn
    filter = conditions + rules.defaultConditions
  }

  /// Compares every two groups by the values of some columns, with Holm's correction within each experiment.
  package func comparisons(by metrics: [String]) throws -> [CorrectedComparison] {
    if let pooled = metrics.first(where: rules.isPooledOverFolds) {
      throw HeatsweepError(
        "\(file): \(pooled) is pooled over the folds, so the rows are not independent; compare the study's directory")
    }
    let all = try metrics.uniqued().flatMap(uncorrectedComparisons)
    return try all.map(\.experiment).uniqued().flatMap { experiment in
      let family = all.filter { $0.experiment == experiment }
      return zip(family, try holm(family.map { $0.statistics.p })).map(CorrectedComparison.init)
    }
  }

  private func uncorrectedComparisons(by metric: String) throws -> [Comparison] {
    guard let experimentColumn = rules.experimentColumn else {
      let values = try GroupedColumn(
        table: table, value: metric, group: groupColumn, matchID: pairColumn, where: filter)
      if let problem = problem(with: values, metric: metric) { throw problem }
      return try compareAll(values, metric: metric, experiment: nil)
    }
    var comparisons: [Comparison] = []
    for name in try experiments(in: experimentColumn, metric: metric) {
      let rows = filter + [RowCondition(column: experimentColumn, value: name)]
      let values = try GroupedColumn(table: table, value: metric, group: groupColumn, matchID: pairColumn, where: rows)
      if let problem = problem(with: values, metric: metric) {
        // Some metrics are undefined for some datasets, which must not prevent the other comparisons.
        Logger.console.warning("experiment \(name) is not compared: \(problem.description)")
      } else {
        comparisons += try compareAll(values, metric: metric, experiment: name)
      }
    }
    guard !comparisons.isEmpty else { throw HeatsweepError("\(file): no experiment can be compared by \(metric)") }
    return comparisons
  }

  /// Returns the experiments that have rows that pass the filter, and warns about the others.
  /// - Throws: `CSVError` if no row passes, or if the metric of such a row is not a number.
  private func experiments(in column: String, metric: String) throws -> [String] {
    let selected = try GroupedColumn(table: table, value: metric, group: column, where: filter).groups.map(\.name)
    let index = try table.index(ofColumn: column)
    let all = table.rows.map { $0.cells[index] }.uniqued()
    let filterText = filter.map(\.description).joined(separator: ", ")
    for name in all where !selected.contains(name) {
      Logger.console.warning("experiment \(name) is not compared: none of its rows in \(file) has \(filterText)")
    }
    return all.filter(selected.contains)
  }

  /// Returns why the groups cannot be compared; `nil` if there are at least two, each with a value.
  private func problem(with values: GroupedColumn, metric: String) -> CSVError? {
    guard values.groups.count >= 2 else {
      let found = values.groups.first.map { "only \(CSVError.quoted($0.name))" } ?? "none"
      return CSVError(file: file, column: groupColumn, expected: "at least two groups", found: found)
    }
    guard let empty = values.groups.first(where: \.values.isEmpty) else { return nil }
    let expected = "a number in group \(CSVError.quoted(empty.name))"
    return CSVError(file: file, column: metric, expected: expected, found: "only empty cells")
  }

  /// Compares every two groups in the order of the table, and logs how many rows were skipped.
  private func compareAll(_ values: GroupedColumn, metric: String, experiment: String?) throws -> [Comparison] {
    if values.skippedRowCount > 0 {
      let scope = experiment.map { " of experiment \($0)" } ?? ""
      Logger.console.info(
        "\(file): skipped \(values.skippedRowCount) of \(values.selectedRowCount) rows\(scope) due to empty cells")
    }
    return try values.groups.enumerated().flatMap { index, a in
      try values.groups[(index + 1)...].map { b in
        let statistics = try compareGroups(a.values, b.values, pairs: b.pairs(with: a))
        return Comparison(experiment: experiment, metric: metric, a: a.name, b: b.name, statistics: statistics)
      }
    }
  }
}

/// The rules for tables with columns of a study's `results.csv`. For other tables, they have no effect.
private struct ResultsTableRules {
  let columns: [String]

  /// The columns of `--group` and `--where`. Naming a column turns off the default that uses it.
  let namedByUser: [String]

  /// `included=true`, which leaves out the models that the study has excluded.
  var defaultConditions: [RowCondition] {
    isDefaultActive(for: "included") ? [RowCondition(column: "included", value: "true")] : []
  }

  /// The column within whose values the groups are compared, since experiments are not comparable with each other.
  var experimentColumn: String? { isDefaultActive(for: "experiment") ? "experiment" : nil }

  /// The column in which paired trials have the same value.
  var defaultPairColumn: String? { columns.first { $0 == "match_id" } }

  /// Returns whether every fold's row repeats one value of the metric. A test would treat these as independent samples.
  func isPooledOverFolds(_ metric: String) -> Bool {
    Metric.Quantity.minima.map(\.rawValue).contains(metric) && ["trial_id", "fold"].allSatisfy(columns.contains)
  }

  private func isDefaultActive(for column: String) -> Bool {
    ["experiment", "included"].allSatisfy(columns.contains) && !namedByUser.contains(column)
  }
}

/// A comparison with its p-value after Holm's correction, which is encoded as `p_holm`.
package struct CorrectedComparison: Encodable {
  package let comparison: Comparison
  package let adjustedP: Double?

  private enum CodingKeys: String, CodingKey {
    case adjustedP = "p_holm"
  }

  package func encode(to encoder: any Encoder) throws {
    try comparison.encode(to: encoder)
    var container = encoder.container(keyedBy: CodingKeys.self)
    try container.encode(adjustedP, forKey: .adjustedP)
  }
}
