import Datasets
import Statistics
import Studies
import TrialResults

/// The accuracy of an experiment's arms by the values of a column, and whether their predictions follow the column.
package struct ColumnAnalysis: Sendable {
  /// The effect of a value of the column on how often an arm predicts the classes that are associated with it, among
  /// images of the same true class.
  package struct Effect: Encodable, Sendable {
    package let arm: String
    package let value: String

    /// The change of the rate, from -1 to 1.
    package let difference: Double

    /// The p-value after Bonferroni's correction for all values, columns, arms and labels that are tested.
    package let p: Double

    package var isSignificant: Bool { p < significanceLevel }
  }

  /// The test images of one class that have one value.
  package struct Cell: Encodable, Sendable, Equatable {
    package let className: String
    package let value: String
    package let imageCount: Int
    package let patientCount: Int

    /// The accuracy by the name of the arm, for the arms that were tested on such images.
    package let accuracies: [String: Double]
  }

  package let column: ScreenedColumn

  /// The cells that have test images, by class and then by value.
  package let cells: [Cell]

  /// The most significant effect on each tested arm. The list is empty if the column is not associated with the class,
  /// or if no images that can be compared differ in their value.
  package let effects: [Effect]

  /// Returns the analyses of the stored columns.
  /// - Parameter tested: the names of the arms whose predictions are tested.
  static func all(of columns: [ScreenedColumn], arms: [ArmAnalysis], tested: [String]) -> [ColumnAnalysis] {
    guard !columns.isEmpty else { return [] }
    let predictions = arms.map { (name: $0.name, pooled: PooledPredictions($0.included, in: $0.testSets)) }
    let source = arms[0].source
    let testCount = columns.count { $0.isNamed && $0.variesWithinClass } * tested.count * source.labelCount
    return columns.compactMap {
      ColumnAnalysis($0, of: source, predictions: predictions, tested: tested, testCount: testCount)
    }
  }

  /// Fails if no model has predictions for images whose values are known.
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
    // Failed trials leave an arm with fewer folds.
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
    // The models of different sites have learned from different sites, and so differ even on equal images.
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

  /// Returns the two cells of one class between which an arm's accuracy differs most clearly; `nil` if no class has
  /// two.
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
