import Datasets
import Statistics
import Studies
import TrialResults

/// The accuracy of an experiment's arms for each value of a metadata column.
package struct ColumnAnalysis: Sendable {
  /// The test images that have one combination of true class and column value.
  package struct Cell: Encodable, Sendable, Equatable {
    package let className: String
    package let value: String
    package let imageCount: Int
    package let patientCount: Int

    /// Each arm's accuracy on the cell's images, keyed by the arm's name. Arms that were not tested on any of these
    /// images are missing.
    package let accuracies: [String: Double]
  }

  package let column: ScreenedColumn

  /// The cells that have test images, sorted by class and then by column value.
  package let cells: [Cell]

  /// Returns an analysis of each column whose values are known for the test images.
  static func all(of columns: [ScreenedColumn], arms: [ArmAnalysis]) -> [ColumnAnalysis] {
    guard !columns.isEmpty else { return [] }
    let predictions = arms.map { (name: $0.name, pooled: PooledPredictions($0.included, in: $0.table)) }
    return columns.compactMap { ColumnAnalysis($0, of: arms[0].source, predictions: predictions) }
  }

  /// Returns `nil` if no model has predictions for images whose values in the column are known.
  private init?(
    _ column: ScreenedColumn, of source: ImageSource, predictions: [(name: String, pooled: PooledPredictions)]
  ) {
    let valueCount = column.values.count
    let arms = predictions.compactMap { name, pooled in
      pooled.values(of: column).map { values in
        let cells = Dictionary(grouping: values.indices) { pooled.classes[$0] * valueCount + values[$0] }
        return (name: name, pooled: pooled, values: values, cells: cells)
      }
    }
    // An arm with failed trials lacks some folds, so the cells are taken from the arm with the most test images.
    guard let complete = arms.max(by: { $0.values.count < $1.values.count }) else { return nil }
    self.column = column
    cells = complete.cells.sorted { $0.key < $1.key }.map { key, images in
      let accuracies = arms.compactMap { arm in arm.cells[key].map { (arm.name, arm.pooled.accuracy(on: $0)) } }
      return Cell(
        className: source.format.classes[key / valueCount], value: column.values[key % valueCount],
        imageCount: images.count,
        patientCount: complete.pooled.patientCount(of: images), accuracies: Dictionary(uniqueKeysWithValues: accuracies)
      )
    }
  }

  /// Returns the two cells of the same class between which an arm's accuracy differs most clearly, judged by the
  /// distance between their Wilson intervals; `nil` if no class has two cells.
  package func gap(of arm: String) -> (high: Cell, low: Cell)? {
    let known = cells.compactMap { cell in
      cell.accuracies[arm].map { (cell: cell, interval: wilsonInterval($0, observations: Double(cell.patientCount))) }
    }
    let pairs = Dictionary(grouping: known, by: \.cell.className).valuesInKeyOrder.flatMap { cells in
      cells.flatMap { high in cells.filter { $0.cell.value != high.cell.value }.map { (high: high, low: $0) } }
    }
    return pairs.max { $0.high.interval.lower - $0.low.interval.upper < $1.high.interval.lower - $1.low.interval.upper }
      .map { ($0.high.cell, $0.low.cell) }
  }
}
