import ArgumentParser
import Cluster
import Documents
import Files
import Foundation
import Logging
import Statistics

struct CompareCommand: ParsableCommand {
  static let configuration = CommandConfiguration(
    commandName: "compare", abstract: "Compare groups of rows in a CSV file statistically.",
    discussion: """
      Prints a row for each pair of groups, where A is the group that appears first in the file: the medians, the \
      shift from A to B with its 95 % confidence interval, the p-value of a test (Wilcoxon signed-rank for matched \
      rows, otherwise Mann-Whitney U), and the p-value after Holm's correction for all pairs. Rows with empty cells \
      are skipped.

      The arms of a study are compared like in the report: only within an experiment, without excluded models, and \
      with matching trials as pairs.

      Examples: heatsweep compare results --value test_accuracy
                heatsweep compare table.csv --value weight --group diet
      """)

  enum Format: String, CaseIterable, ExpressibleByArgument {
    case text, csv
  }

  @Argument(help: .value("file", "CSV file with a header row, or output directory of a study.")) var file: String

  @Option(help: .value("column", "Column with the values to compare.")) var value: String

  @Option(help: .value("column", "Column with the group of each row.")) var group = "arm"

  @Option(help: .value("column", "Column that identifies matched pairs: rows with the same value are a pair."))
  var pair: String?

  @Option(name: .customLong("where"), help: .value("column=value", "Use only rows with this value; repeatable."))
  var conditions: [RowCondition] = []

  @Option(help: .value("format", "text (rounded numbers in aligned columns) or csv.")) var format = Format.text

  @Flag(help: "Print JSON, which also contains means, quartiles and effect sizes.") var json = false

  func validate() throws {
    guard !json || format == .text else { throw ValidationError("--json cannot be combined with --format") }
  }

  func run() throws {
    let results = URL(filePath: file).appending(path: "results.csv").path
    let table = try CSVTable(path: FileManager.default.fileExists(atPath: results) ? results : file)
    if group == "arm", !table.columns.contains(group) {
      throw HeatsweepError("\(file): has no column `arm`; name the column that contains the groups with --group")
    }
    let experiments = try compareExperiments(in: table)
    if json {
      try printJSON(experiments.flatMap(\.self))
      return
    }
    let header = [
      "experiment", "a", "b", "n_a", "n_b", "pairs", "median_a", "median_b", "shift", "shift_lower", "shift_upper", "p",
      "p_holm",
    ]
    let rows: [[String]] = try experiments.flatMap { comparisons in
      let adjusted = try holm(comparisons.map { $0.statistics.p })
      return zip(comparisons, adjusted).map { cells(of: $0, adjustedP: $1) }
    }
    switch format {
    case .text:
      // Without its title, an empty column is omitted.
      let titles = header.indices.map { column in rows.contains { !$0[column].isEmpty } ? header[column] : "" }
      print(TextTable([titles] + rows, textColumns: 3))
    case .csv: print(([header] + rows).map(CSVWriter.line).joined(), terminator: "")
    }
  }

  private func cells(of comparison: Comparison, adjustedP: Double?) -> [String] {
    let statistics = comparison.statistics
    let names = [comparison.experiment ?? "", comparison.a, comparison.b]
    let counts: [Int?] = [statistics.countA, statistics.countB, statistics.pairs]
    let numbers: [Double?] = [
      statistics.medianA, statistics.medianB, statistics.shift, statistics.lowerShift, statistics.upperShift,
      statistics.p, adjustedP,
    ]
    let countTexts = counts.map { count in count.map { "\($0)" } ?? "" }
    let numberTexts = numbers.map { number -> String in
      guard let number else { return "" }
      return format == .text ? String(format: "%.4g", number) : "\(number)"
    }
    return names + countTexts + numberTexts
  }

  /// The comparisons within each experiment: arms of different experiments are not comparable, even if they have the
  /// same name.
  private func compareExperiments(in table: CSVTable) throws -> [[Comparison]] {
    let isStudy = Set(["experiment", "included"]).isSubset(of: table.columns)

    /// Options override the rules for studies.
    func isUnused(_ column: String) -> Bool {
      group != column && !conditions.contains { $0.column == column }
    }

    var rowConditions = conditions
    if isStudy, isUnused("included") { rowConditions.append(RowCondition(column: "included", value: "true")) }
    guard isStudy, isUnused("experiment") else {
      return [try comparePairs(in: table, experiment: nil, where: rowConditions)]
    }
    let index = try table.index(ofColumn: "experiment")
    let results = table.rows.map { $0.cells[index] }.uniqued().map { name in
      let isInExperiment = RowCondition(column: "experiment", value: name)
      return Result { try comparePairs(in: table, experiment: name, where: rowConditions + [isInExperiment]) }
    }
    // Omits experiments without values, since some metrics are undefined for some datasets. If no experiment has
    // values, throws the first error.
    let successful = results.compactMap { try? $0.get() }
    return successful.isEmpty ? try results.map { try $0.get() } : successful
  }

  /// Compares all pairs of groups, in the order of the table.
  private func comparePairs(
    in table: CSVTable, experiment: String?, where conditions: [RowCondition]
  ) throws -> [Comparison] {
    // In the results of a study, matched trials have the same `match_id`.
    let matchID = pair ?? table.columns.first { $0 == "match_id" }
    let column = try GroupedColumn(table: table, value: value, group: group, matchID: matchID, where: conditions)
    let groups = column.groups
    guard groups.count >= 2 else {
      let found = groups.first.map { "only \(CSVError.quoted($0.name))" } ?? "none"
      throw CSVError(file: file, column: group, expected: "at least two groups", found: found)
    }
    if let empty = groups.first(where: \.values.isEmpty) {
      throw CSVError(
        file: file, column: value, expected: "a number in group \(CSVError.quoted(empty.name))",
        found: "only empty cells")
    }
    if column.skippedRowCount > 0 {
      let scope = experiment.map { " of experiment \($0)" } ?? ""
      Logger.console.info(
        "\(file): skipped \(column.skippedRowCount) of \(column.selectedRowCount) rows\(scope) due to empty cells")
    }
    return try groups.indices.flatMap { first in
      try groups[(first + 1)...].map { b in
        let a = groups[first]
        let statistics = try compareGroups(a.values, b.values, pairs: b.pairs(with: a))
        return Comparison(experiment: experiment, metric: value, a: a.name, b: b.name, statistics: statistics)
      }
    }
  }
}

extension RowCondition: ExpressibleByArgument {}
