/// A question that tells whether models follow a column: do images with one of its values get some classes more or less
/// often than other images of the same class?
package struct ColumnContrast: Sendable, Equatable {
  /// The index of the value, whose images are compared with all others.
  package let value: Int

  /// The classes in which the value is more frequent than in all training images together, or else the last class.
  package let favoredClasses: [Int]

  /// Returns a contrast for each value. Of two values, the rarer one stands for both.
  /// - Parameters:
  ///   - counts: the numbers of training images, values x classes.
  ///   - absence: the index of a value such as `no`, which comes last. Of two values, the other one stands for both.
  package static func all(counts: [[Int]], absence: Int? = nil) -> [ColumnContrast] {
    guard let classes = counts.first?.indices else { return [] }
    let valueTotals = counts.map { $0.reduce(0, +) }
    let classTotals = classes.map { classIndex in counts.reduce(0) { $0 + $1[classIndex] } }
    let total = valueTotals.reduce(0, +)
    let values =
      counts.count == 2
      ? [absence.map { 1 - $0 } ?? (valueTotals[0] < valueTotals[1] ? 0 : 1)]
      : counts.indices.filter { $0 != absence } + [absence].compactMap(\.self)
    return values.map { value in
      let favored = classes.filter { counts[value][$0] * total > valueTotals[value] * classTotals[$0] }
      return ColumnContrast(value: value, favoredClasses: favored.isEmpty ? Array(classes.suffix(1)) : favored)
    }
  }

  /// Returns by how much the value changes the rate of the favored classes; `nil` if no stratum has images with
  /// and without it. All arguments have an element per image.
  /// - Parameters:
  ///   - predictions: the classes that the models which were tested on an image have predicted; at least one.
  ///   - strata: numbers from 0, such as the true classes. Only images of one stratum are compared.
  package func effect(on predictions: [[Int]], values: [Int], strata: [Int], patients: [Int]) -> StratifiedDifference? {
    let favored = Set(favoredClasses)
    return StratifiedDifference(
      outcomes: predictions.map { Double($0.count(where: favored.contains)) / Double($0.count) },
      isExposed: values.map { $0 == value }, strata: strata, clusters: patients)
  }
}
