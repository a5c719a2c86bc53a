import Application
import ArgumentParser
import Cluster
import Documents
import Files
import Foundation
import Logging
import Report
import Statistics
import Studies
import StudyRuns
import Terminal

struct CompareCommand: ParsableCommand {
  static let configuration = CommandConfiguration(
    commandName: "compare", abstract: "Compare the arms of a study, or groups of rows in a CSV file.",
    discussion: """
      For the output directory of a study, prints the report's figures for a metric: the means of the reference and \
      of the arm, their difference with its 95 % confidence interval, and the p-value before and after the \
      correction. Arms that the report does not compare by this metric get the same test, with Bonferroni's \
      correction for all comparisons.

      For a CSV file, prints a row for each pair of groups, where A is the group that appears first in the file: the \
      medians, the Hodges-Lehmann shift with its interval, the p-value of a rank test (Wilcoxon signed-rank for \
      matched rows, otherwise Mann-Whitney U), and the p-value after Holm's correction for all pairs and values. Rows \
      with empty cells are skipped. In a study's results.csv, arms are compared only within an experiment, without \
      excluded models, and with matching trials as pairs.

      Examples: heatsweep compare results --value test_accuracy
                heatsweep compare table.csv --value weight --group diet
      """)

  enum Format: String, CaseIterable, ExpressibleByArgument {
    case text, csv
  }

  @Argument(help: .value("file", "Output directory of a study, or CSV file with a header row.")) var file: String

  @Option(
    name: .customLong("value"),
    help: .value("column", "Metric of the study, or column with the values to compare; repeatable."))
  var values: [String]

  @Option(help: .value("column", "Column with the group of each row.")) var group = "arm"

  @Option(help: .value("column", "Column that identifies matched pairs: rows with the same value are a pair."))
  var pair: String?

  @Option(name: .customLong("where"), help: .value("column=value", "Use only rows with this value; repeatable."))
  var conditions: [RowCondition] = []

  @Option(help: .value("format", "text (rounded numbers in aligned columns) or csv.")) var format = Format.text

  @Flag(help: "Print JSON, which also contains quartiles and effect sizes.") var json = false

  func validate() throws {
    guard !json || format == .text else { throw ValidationError("--json cannot be combined with --format") }
  }

  func run() throws {
    var isDirectory: ObjCBool = false
    if FileManager.default.fileExists(atPath: file, isDirectory: &isDirectory), isDirectory.boolValue {
      try compareArms()
    } else {
      try compareRows()
    }
  }

  // MARK: The arms of a study

  private func compareArms() throws {
    let url = URL(filePath: file)
    let table = url.appending(path: "results.csv").relativePath.shellWord
    guard group == "arm", pair == nil, conditions.isEmpty else {
      throw HeatsweepError("\(file): --group, --pair and --where need a CSV file, such as \(table)")
    }
    let metrics = try values.uniqued().map { value in
      guard let metric = Metric(name: value) else {
        let suggestion = SpellingSuggestion.text(for: value, among: (Metric.all + Metric.scoped).map(\.name))
        let fix = suggestion.isEmpty ? "; for other columns, compare \(table)" : suggestion
        throw HeatsweepError("\(file): --value: expected a metric, such as test_accuracy, found '\(value)'\(fix)")
      }
      return metric
    }
    let comparisons = MetricComparisons(try StudyDirectory(url).report(examples: nil), by: metrics)
    for warning in comparisons.warnings {
      Logger.console.warning("\(warning)")
    }
    let results = comparisons.results
    if let value = values.first(where: { !results.map(\.metric).contains($0) }) {
      throw HeatsweepError("\(file): no arms can be compared by \(value)")
    }
    if json {
      try printJSON(comparisons, keys: .convertToSnakeCase)
      return
    }
    let header = [
      "experiment", "reference", "arm", "reference_mean", "arm_mean", "difference", "difference_lower",
      "difference_upper", "p", "p_holm", "is_planned", "sample",
    ]
    printTable(header, results.map { cells(of: $0) }, metrics: results.map(\.metric), testSets: results.map(\.testSet))
  }

  // Foundation has a type of the same name.
  private func cells(of result: Report.ComparisonResult) -> [String] {
    let names = [result.experiment, result.reference, result.arm]
    let interval = result.difference?.interval
    let numbers: [Double?] = [
      result.referenceMean, result.armMean, result.difference?.value, interval?.lower, interval?.upper, result.p,
      result.adjustedP,
    ]
    let design = ["\(result.isPlanned)", result.sampleSizes]
    return names + texts(of: numbers) + design
  }

  // MARK: The rows of a CSV file

  private func compareRows() throws {
    let corrected = try TableComparison(file: file, group: group, pair: pair, conditions: conditions).comparisons(
      by: values)
    if json {
      try printJSON(corrected)
      return
    }
    let header = [
      "experiment", "a", "b", "n_a", "n_b", "pairs", "median_a", "median_b", "shift", "shift_lower", "shift_upper", "p",
      "p_holm",
    ]
    let rows = corrected.map { cells(of: $0.comparison, adjustedP: $0.adjustedP) }
    printTable(header, rows, metrics: corrected.map(\.comparison.metric))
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
    return names + countTexts + texts(of: numbers)
  }

  // MARK: Output

  private func texts(of numbers: [Double?]) -> [String] {
    numbers.map { number -> String in
      guard let number else { return "" }
      return format == .text ? String(format: "%.4g", number) : "\(number)"
    }
  }

  /// The metric and the test set of each row get a column if there are several.
  private func printTable(_ titles: [String], _ cells: [[String]], metrics: [String], testSets: [String?] = []) {
    let keys = [("metric", metrics), ("test_set", testSets.map { $0 ?? "internal" })].filter { Set($0.1).count > 1 }
    let header = keys.map(\.0) + titles
    let rows = cells.enumerated().map { index, row in keys.map { $0.1[index] } + row }
    switch format {
    case .text:
      // Without its title, an empty column is omitted.
      let titles = header.indices.map { column in rows.contains { !$0[column].isEmpty } ? header[column] : "" }
      print(TextTable([titles] + rows, textColumns: keys.count + 3))
    case .csv: print(([header] + rows).map(CSVWriter.line).joined(), terminator: "")
    }
  }
}

extension RowCondition: ExpressibleByArgument {}
