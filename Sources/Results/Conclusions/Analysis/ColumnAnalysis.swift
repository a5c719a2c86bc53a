import Datasets
import Statistics
import Studies
import TrialResults

/// The accuracy of an experiment's arms for each value of a metadata column, and tests of whether the arms' predictions
/// depend on that column.
package struct ColumnAnalysis: Sendable {
  /// The effect of one value of the column on an arm's predictions: how much more often the arm predicts the classes
  /// associated with the value for images that have the value, compared with images of the same true class that do not
  /// have it.
  package struct Effect: Encodable, Sendable {
    package let arm: String
    package let value: String

    /// The rate at which the associated classes are predicted for images with the value, minus the rate for images
    /// without the value. It ranges from -1 to 1.
    package let difference: Double

    /// The p-value after Bonferroni's correction for all values, columns, arms and labels that are tested.
    package let p: Double

    package var isSignificant: Bool { p < significanceLevel }
  }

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

  /// For each tested arm, the effect with the smallest p-value. The list is empty if the column is not associated with
  /// the class, or if no class has test images with different values of the column.
  package let effects: [Effect]

  /// Returns an analysis of each column whose values are known for the test images.
  /// - Parameter tested: the names of the arms whose predictions are tested for a dependence on the columns.
  static func all(of columns: [ScreenedColumn], arms: [ArmAnalysis], tested: [String]) -> [ColumnAnalysis] {
    guard !columns.isEmpty else { return [] }
    let predictions = arms.map { (name: $0.name, pooled: PooledPredictions($0.included, in: $0.table)) }
    let source = arms[0].source
    let testCount = columns.count { $0.isNamed && $0.variesWithinClass } * tested.count * source.labelCount
    return columns.compactMap {
      ColumnAnalysis($0, of: source, predictions: predictions, tested: tested, testCount: testCount)
    }
  }

  /// Returns `nil` if no model has predictions for images whose values in the column are known.
  private init?(
    _ column: ScreenedColumn, of source: ImageSource, predictions: [(name: String, pooled: PooledPredictions)],
    tested: [String],
    testCount: Int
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
    let contrasts = column.isNamed ? ColumnContrast.all(counts: column.imageCounts, absence: column.absence) : []
    // If each fold holds out a site, the folds' models were trained on different sites and would differ even on
    // identical images. Images are then compared only within the same fold.
    let foldStride = source.customDataset?.settings.folds == .sites ? source.format.classes.count : 0
    effects = arms.filter { tested.contains($0.name) }.compactMap { name, pooled, values, _ in
      let strata = zip(pooled.foldIndices, pooled.classes).map { $0 * foldStride + $1 }
      let all = contrasts.compactMap { contrast in
        contrast.effect(on: pooled.predictions, values: values, strata: strata, patients: pooled.patients).map {
          (contrast, $0)
        }
      }
      return all.min { $0.1.p < $1.1.p }.map { contrast, test in
        let p = min(test.p * Double(max(testCount, 1) * all.count), 1)
        return Effect(arm: name, value: column.values[contrast.value], difference: test.value, p: p)
      }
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
