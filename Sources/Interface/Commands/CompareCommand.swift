import Application
import ArgumentParser
import DatasetSources
import Documents
import Files
import Foundation
import Logging
import Report
import Studies
import StudyRuns
import Terminal

struct CompareCommand: ParsableCommand {
  static let configuration = CommandConfiguration(
    commandName: "compare", abstract: "Compare the arms of a study, or groups of rows in a table.",
    discussion: """
      For the output directory of a study, prints the report's statistics for a metric: the means of the reference \
      (baseline) arm and the other arm, their difference with its 95 % confidence interval, and the p-value before and \
      after the correction for multiple comparisons. Arms that the report does not compare by this metric get the same \
      test, with Holm's correction for all comparisons, and a warning that the result is exploratory. The last column \
      has the verdict.

      For a table, prints a row for each pair of groups, where A is the group that appears first in the file: the \
      medians, the Hodges-Lehmann shift with its interval, the p-value of a rank test (Wilcoxon signed-rank for \
      matched rows, otherwise Mann-Whitney U), and the p-value after Holm's correction over all pairs of groups and \
      all --value columns. Rows with empty cells are skipped. In a study's results.csv, arms are compared only within \
      an experiment, without excluded models, and with the trials of the same match_id as pairs.

      Examples: heatsweep compare results --value test_accuracy
                heatsweep compare table.csv --value weight --group diet
      """)

  @Argument(help: .value("path", "Output directory of a study, or CSV file or workbook with a header.")) var path:
    String

  @Option(
    name: .customLong("value"),
    help: .value("column", "Metric of the study, or column with the values to compare; repeatable."))
  var values: [String]

  @Option(help: .value("column", "Column with the group of each row.")) var group = TableComparison.armColumn

  @Option(help: .value("column", "Column that identifies matched pairs: rows with the same value are a pair."))
  var pair: String?

  @Option(name: .customLong("where"), help: .value("column=value", "Use only rows with this value; repeatable."))
  var conditions: [RowCondition] = []

  @Option(help: .value("format", "text (rounded numbers in aligned columns) or csv."))
  var format = ComparisonTable.Format.text

  @Flag(help: "Print JSON, which also contains quartiles and effect sizes.") var json = false

  func validate() throws {
    guard !json || format == .text else { throw ValidationError("--json cannot be combined with --format") }
  }

  func run() throws {
    if PathKind(of: path) == .directory {
      try compareArms()
    } else {
      try compareRows()
    }
  }

  /// The path of the study's `results.csv`, for messages.
  private var quotedCSVPath: String { URL(filePath: path).appending(path: "results.csv").relativePath.shellWord }

  private func compareArms() throws {
    guard group == TableComparison.armColumn, pair == nil, conditions.isEmpty else {
      throw HeatsweepError("\(path): --group, --pair and --where need a CSV file, such as \(quotedCSVPath)")
    }
    let metrics = try values.uniqued().map(metric(named:))
    let comparisons = MetricComparisons(try StudyDirectory(URL(filePath: path)).report(), by: metrics)
    Logger.console.log(level: .warning, lines: comparisons.warnings)
    let compared = Set(comparisons.results.map(\.metric.name))
    if let missing = values.first(where: { !compared.contains($0) }) {
      throw HeatsweepError("\(path): no arms can be compared by \(missing)")
    }
    guard !json else { return try printJSON(comparisons, keyStrategy: .convertToSnakeCase) }
    ComparisonTable(comparisons.results, format: format).show()
  }

  private func metric(named name: String) throws -> Metric {
    if let metric = Metric(name: name) { return metric }
    let suggestion = SpellingSuggestion.text(for: name, among: (Metric.all + Metric.scoped).map(\.name))
    let hint = suggestion.isEmpty ? "; for other columns, compare \(quotedCSVPath)" : suggestion
    throw HeatsweepError("\(path): --value: expected a metric, such as test_accuracy, found '\(name)'\(hint)")
  }

  private func compareRows() throws {
    let comparison = try TableComparison(file: path, group: group, pair: pair, conditions: conditions)
    let results = try comparison.comparisons(by: values)
    guard !json else { return try printJSON(results) }
    ComparisonTable(results, format: format).show()
  }
}

extension RowCondition: ExpressibleByArgument {}
