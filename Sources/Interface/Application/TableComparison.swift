import Documents
import Files
import Logging
import Statistics
import Studies
import Terminal

/// Compares groups of rows in a CSV file by rank tests.
package struct TableComparison {
  /// The column of `results.csv` that has the arms, which are the groups by default.
  package static let armColumn = "arm"

  private let file: String
  private let groupColumn: String
  private let pairColumn: String?
  private let conditions: [RowCondition]

  /// - Parameters:
  ///   - group: the column with the group of each row.
  ///   - pair: the column that identifies matched pairs; `nil` for `match_id`, if the table has it.
  ///   - conditions: the conditions of `--where`, which select the rows.
  package init(file: String, group: String, pair: String?, conditions: [RowCondition]) {
    self.file = file
    groupColumn = group
    pairColumn = pair
    self.conditions = conditions
  }

  /// Compares all pairs of groups by the values of some columns, with Holm's correction within each experiment.
  package func comparisons(by metrics: [String]) throws -> [CorrectedComparison] {
    let table = try CSVTable(path: file)
    if groupColumn == Self.armColumn, !table.columns.contains(groupColumn) {
      throw HeatsweepError("\(file): has no column `arm`; name the column that contains the groups with --group")
    }
    // This metric is computed over all folds together, so their equal values would make any difference significant.
    let pooled = Metric(.worstGroupAccuracy).name
    if metrics.contains(pooled), Set(["trial_id", "fold"]).isSubset(of: table.columns) {
      throw HeatsweepError(
        "\(file): \(pooled) is pooled over the folds, so the rows are not independent; compare the study's directory")
    }
    let all = try metrics.uniqued().flatMap { try compareExperiments(in: table, by: $0) }
    return try all.map(\.experiment).uniqued().flatMap { experiment in
      let family = all.filter { $0.experiment == experiment }
      return zip(family, try holm(family.map { $0.statistics.p })).map(CorrectedComparison.init)
    }
  }

  /// In the `results.csv` of a study, compares only rows whose `included` is true, and only within each experiment,
  /// since experiments are not comparable. Either default is dropped if `--group` or `--where` names its column.
  private func compareExperiments(in table: CSVTable, by metric: String) throws -> [Comparison] {
    let isStudy = Set(["experiment", "included"]).isSubset(of: table.columns)
    let namedColumns = [groupColumn] + conditions.map(\.column)
    var filter = conditions
    if isStudy, !namedColumns.contains("included") { filter.append(RowCondition(column: "included", value: "true")) }
    guard isStudy, !namedColumns.contains("experiment") else {
      return try comparePairs(of: groups(of: table, by: metric, where: filter), metric, experiment: nil)
    }
    let index = try table.index(ofColumn: "experiment")
    let selected = try GroupedColumn(table: table, value: metric, group: "experiment", where: filter).groups.map(\.name)
    var comparisons: [Comparison] = []
    for name in table.rows.map({ $0.cells[index] }).uniqued() {
      guard selected.contains(name) else {
        let text = filter.map(\.description).joined(separator: ", ")
        Logger.console.warning("experiment \(name) is not compared: \(file): has no rows of it where \(text)")
        continue
      }
      let column = try groups(of: table, by: metric, where: filter + [RowCondition(column: "experiment", value: name)])
      do {
        comparisons += try comparePairs(of: column, metric, experiment: name)
      } catch let error as CSVError {
        // Some metrics are undefined for some datasets, which must not prevent the other comparisons.
        Logger.console.warning("experiment \(name) is not compared: \(error.description)")
      }
    }
    guard !comparisons.isEmpty else { throw HeatsweepError("\(file): no experiment can be compared by \(metric)") }
    return comparisons
  }

  private func groups(of table: CSVTable, by metric: String, where filter: [RowCondition]) throws -> GroupedColumn {
    // In the results of a study, paired trials have the same `match_id`.
    let matchID = pairColumn ?? table.columns.first { $0 == "match_id" }
    return try GroupedColumn(table: table, value: metric, group: groupColumn, matchID: matchID, where: filter)
  }

  /// Compares all pairs of groups, in the order of the table.
  /// - Throws: `CSVError` unless there are at least two groups, each with a value.
  private func comparePairs(of column: GroupedColumn, _ metric: String, experiment: String?) throws -> [Comparison] {
    let groups = column.groups
    guard groups.count >= 2 else {
      let found = groups.first.map { "only \(CSVError.quoted($0.name))" } ?? "none"
      throw CSVError(file: file, column: groupColumn, expected: "at least two groups", found: found)
    }
    if let empty = groups.first(where: \.values.isEmpty) {
      let expected = "a number in group \(CSVError.quoted(empty.name))"
      throw CSVError(file: file, column: metric, expected: expected, found: "only empty cells")
    }
    if column.skippedRowCount > 0 {
      let scope = experiment.map { " of experiment \($0)" } ?? ""
      Logger.console.info(
        "\(file): skipped \(column.skippedRowCount) of \(column.selectedRowCount) rows\(scope) due to empty cells")
    }
    return try groups.enumerated().flatMap { index, a in
      try groups[(index + 1)...].map { b in
        let statistics = try compareGroups(a.values, b.values, pairs: b.pairs(with: a))
        return Comparison(experiment: experiment, metric: metric, a: a.name, b: b.name, statistics: statistics)
      }
    }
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
