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
  package typealias Row = Comparison

  /// The column of `results.csv` that has the arms, which are the groups by default.
  package static let armColumn = "arm"

  private let file: String
  private let table: CSVTable
  private let groupColumn: String
  private let pairColumn: String?
  private let filter: [RowCondition]

  /// The column within whose values the groups are compared, since experiments are not comparable with each other.
  private let experimentColumn: String?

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
    // A study's `results.csv` is compared within experiments, and without the models that the study has excluded.
    // Naming one of these columns turns its default off.
    let studyColumns: Set = ["experiment", "included"]
    let named = [group] + conditions.map(\.column)
    let defaults = studyColumns.isSubset(of: table.columns) ? studyColumns.subtracting(named) : []
    groupColumn = group
    pairColumn = pair ?? table.columns.first { $0 == "match_id" }
    filter = conditions + (defaults.contains("included") ? [RowCondition(column: "included", value: "true")] : [])
    experimentColumn = defaults.contains("experiment") ? "experiment" : nil
  }

  /// Compares every two groups by the values of some columns, with Holm's correction within each experiment.
  package func comparisons(by metrics: [String]) throws -> [Row] {
    // The rows of all folds repeat one value of a pooled metric. A test would treat these as independent samples.
    let hasFolds = ["trial_id", "fold"].allSatisfy(table.columns.contains)
    if hasFolds, let pooled = metrics.first(where: Metric.Quantity.minima.map(\.rawValue).contains) {
      throw HeatsweepError(
        "\(file): \(pooled) is pooled over the folds, so the rows are not independent; compare the study's directory")
    }
    let all = try metrics.uniqued().flatMap(uncorrectedComparisons)
    return try all.map(\.experiment).uniqued().flatMap { experiment in
      let family = all.filter { $0.experiment == experiment }
      return zip(family, try holm(family.map { $0.statistics.p })).map { comparison, p in
        var corrected = comparison
        corrected.adjustedP = p
        return corrected
      }
    }
  }

  private func uncorrectedComparisons(by metric: String) throws -> [Comparison] {
    guard let experimentColumn else {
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
