import Documents
import Files
import Logging
import Statistics
import Studies
import Terminal

/// Compares groups of rows in a CSV file by rank tests.
package struct TableComparison {
  private let file: String
  private let group: String
  private let pair: String?
  private let conditions: [RowCondition]

  /// - Parameters:
  ///   - group: the column with the group of each row.
  ///   - pair: the column that identifies matched pairs; `nil` for `match_id`, if the table has it.
  ///   - conditions: select the rows.
  package init(file: String, group: String, pair: String?, conditions: [RowCondition]) {
    self.file = file
    self.group = group
    self.pair = pair
    self.conditions = conditions
  }

  /// Compares all pairs of groups by the values of some columns, with Holm's correction within each experiment.
  package func comparisons(by metrics: [String]) throws -> [CorrectedComparison] {
    let table = try CSVTable(path: file)
    if group == "arm", !table.columns.contains(group) {
      throw HeatsweepError("\(file): has no column `arm`; name the column that contains the groups with --group")
    }
    // All folds of a cross-validation have the same pooled value, which would make any difference significant.
    let pooled = Metric(.worstGroupAccuracy).name
    if metrics.contains(pooled), Set(["trial_id", "fold"]).isSubset(of: table.columns) {
      throw HeatsweepError(
        "\(file): \(pooled) is pooled over the folds, whose rows are no separate results; compare the study's directory"
      )
    }
    let all = try metrics.uniqued().flatMap { try compareExperiments(in: table, by: $0) }
    return try all.map(\.experiment).uniqued().flatMap { experiment in
      let family = all.filter { $0.experiment == experiment }
      return zip(family, try holm(family.map { $0.statistics.p })).map(CorrectedComparison.init)
    }
  }

  /// The comparisons within each experiment: arms of different experiments are not comparable, even if they have the
  /// same name.
  private func compareExperiments(in table: CSVTable, by metric: String) throws -> [Comparison] {
    let isStudy = Set(["experiment", "included"]).isSubset(of: table.columns)

    /// The default filters for the `results.csv` of a study apply only to columns that no option names.
    func isUnnamed(_ column: String) -> Bool {
      group != column && !conditions.contains { $0.column == column }
    }

    var rowConditions = conditions
    if isStudy, isUnnamed("included") { rowConditions.append(RowCondition(column: "included", value: "true")) }
    guard isStudy, isUnnamed("experiment") else {
      let column = try groupedColumn(metric, of: table, where: rowConditions)
      if let error = validationError(of: column, metric) { throw error }
      return try comparePairs(of: column, metric, experiment: nil)
    }
    let index = try table.index(ofColumn: "experiment")
    let selected = try GroupedColumn(table: table, value: metric, group: "experiment", where: rowConditions).groups
    // Some metrics are undefined for some datasets, which must not keep the other experiments from being compared.
    var comparisons: [Comparison] = []
    for name in table.rows.map({ $0.cells[index] }).uniqued() {
      guard selected.contains(where: { $0.name == name }) else {
        let filter = rowConditions.map(\.description).joined(separator: ", ")
        Logger.console.warning("experiment \(name) is not compared: \(file): has no rows of it where \(filter)")
        continue
      }
      let isInExperiment = RowCondition(column: "experiment", value: name)
      let column = try groupedColumn(metric, of: table, where: rowConditions + [isInExperiment])
      if let error = validationError(of: column, metric) {
        Logger.console.warning("experiment \(name) is not compared: \(error.description)")
      } else {
        comparisons += try comparePairs(of: column, metric, experiment: name)
      }
    }
    guard !comparisons.isEmpty else { throw HeatsweepError("\(file): no experiment can be compared by \(metric)") }
    return comparisons
  }

  private func groupedColumn(_ metric: String, of table: CSVTable, where conditions: [RowCondition]) throws
    -> GroupedColumn
  {
    // In the results of a study, matched trials have the same `match_id`.
    let matchID = pair ?? table.columns.first { $0 == "match_id" }
    return try GroupedColumn(table: table, value: metric, group: group, matchID: matchID, where: conditions)
  }

  /// Returns the reason why the groups cannot be compared; `nil` if they can.
  private func validationError(of column: GroupedColumn, _ metric: String) -> CSVError? {
    let groups = column.groups
    guard groups.count >= 2 else {
      let found = groups.first.map { "only \(CSVError.quoted($0.name))" } ?? "none"
      return CSVError(file: file, column: group, expected: "at least two groups", found: found)
    }
    guard let empty = groups.first(where: \.values.isEmpty) else { return nil }
    return CSVError(
      file: file, column: metric, expected: "a number in group \(CSVError.quoted(empty.name))",
      found: "only empty cells")
  }

  /// Compares all pairs of groups, in the order of the table.
  private func comparePairs(of column: GroupedColumn, _ metric: String, experiment: String?) throws -> [Comparison] {
    let groups = column.groups
    if column.skippedRowCount > 0 {
      let scope = experiment.map { " of experiment \($0)" } ?? ""
      Logger.console.info(
        "\(file): skipped \(column.skippedRowCount) of \(column.selectedRowCount) rows\(scope) due to empty cells")
    }
    return try groups.indices.flatMap { first in
      try groups[(first + 1)...].map { b in
        let a = groups[first]
        let statistics = try compareGroups(a.values, b.values, pairs: b.pairs(with: a))
        return Comparison(experiment: experiment, metric: metric, a: a.name, b: b.name, statistics: statistics)
      }
    }
  }
}

/// A comparison with the additional field `p_holm`.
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
