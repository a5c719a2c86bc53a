import Application
import ArgumentParser
import Conclusions
import Documents
import Foundation
import Report
import Terminal

/// The table that `heatsweep compare` prints, with a row per comparison.
struct ComparisonTable {
  enum Format: String, CaseIterable, ExpressibleByArgument {
    case text, csv

    fileprivate func cell(_ number: Double?) -> String {
      guard let number else { return "" }
      return self == .text ? String(format: "%.4g", number) : "\(number)"
    }
  }

  private let format: Format
  private var header: [String]
  private var rows: [[String]]

  /// The number of leading columns that contain names, not numbers.
  private var nameColumnCount = 3

  /// Lists comparisons of the arms of a study.
  init(_ results: [Difference], format: Format) {
    self.format = format
    header = [
      "experiment", "reference", "arm", "reference_mean", "arm_mean", "difference", "difference_lower",
      "difference_upper", "p", "p_holm", "role", "verdict",
    ]
    rows = results.map { result in
      let numbers: [Double?] = [
        result.referenceMean, result.armMean, result.difference, result.differenceLower, result.differenceUpper,
        result.p, result.pHolm,
      ]
      let names = [result.experiment, result.reference, result.arm]
      return names + numbers.map(format.cell) + [result.role.rawValue, result.verdict.word]
    }
    prependColumn("test_set", ifVarying: results.map { $0.testSet ?? "internal" })
    prependColumn("metric", ifVarying: results.map(\.metric.name))
  }

  /// Lists comparisons of groups of rows in a CSV file. `shift` is the Hodges-Lehmann estimate of their difference.
  init(_ results: [TableComparison.Row], format: Format) {
    self.format = format
    header = [
      "experiment", "a", "b", "n_a", "n_b", "pairs", "median_a", "median_b", "shift", "shift_lower", "shift_upper", "p",
      "p_holm",
    ]
    rows = results.map { result in
      let statistics = result.statistics
      let names = [result.experiment ?? "", result.a, result.b]
      let counts = [statistics.countA, statistics.countB, statistics.pairs].map { $0?.description ?? "" }
      let numbers: [Double?] = [
        statistics.medianA, statistics.medianB, statistics.shift, statistics.lowerShift, statistics.upperShift,
        statistics.p, result.adjustedP,
      ]
      return names + counts + numbers.map(format.cell)
    }
    prependColumn("metric", ifVarying: results.map(\.metric))
  }

  func show() {
    switch format {
    case .text:
      // `TextTable` drops empty columns, so the titles of columns without values are cleared.
      let titles = header.indices.map { column in rows.contains { !$0[column].isEmpty } ? header[column] : "" }
      writeOutput(TextTable([titles] + rows, textColumns: nameColumnCount))
    case .csv: writeOutput(([header] + rows).map(CSVWriter.line).joined(), terminator: "")
    }
  }

  private mutating func prependColumn(_ title: String, ifVarying names: [String]) {
    guard Set(names).count > 1 else { return }
    header.insert(title, at: 0)
    rows = zip(names, rows).map { name, row in [name] + row }
    nameColumnCount += 1
  }
}
