/// The question that tells whether models follow a column: do images with one of its values get the classes that this
/// value speaks for more often than other images of the same class?
///
/// It is derived from the labels alone, so that choosing it needs no correction.
package struct ColumnContrast: Sendable, Equatable {
  /// The index of the value, whose images are compared with all others.
  package let value: Int

  /// The classes in which the value is more frequent than in all images together.
  package let favoredClasses: [Int]

  /// Returns a contrast for each value that speaks for a class, the one that says most about the class first. Of two
  /// values, the rarer one stands for both.
  /// - Parameters:
  ///   - counts: the numbers of images, values x classes.
  ///   - absence: the index of a value such as `no`. Of two values, the other one then stands for both.
  package static func all(counts: [[Int]], absence: Int? = nil) -> [ColumnContrast] {
    guard let classes = counts.first?.indices else { return [] }
    let valueTotals = counts.map { $0.reduce(0, +) }
    let classTotals = classes.map { classIndex in counts.reduce(0) { $0 + $1[classIndex] } }
    let total = valueTotals.reduce(0, +)
    let values =
      counts.count == 2 ? [absence.map { 1 - $0 } ?? (valueTotals[0] < valueTotals[1] ? 0 : 1)] : Array(counts.indices)
    let information = counts.map { mutualInformation([$0, zip(classTotals, $0).map(-)]) }
    return values.sorted { information[$0] > information[$1] }.compactMap { value in
      let favored = classes.filter { counts[value][$0] * total > valueTotals[value] * classTotals[$0] }
      return favored.isEmpty ? nil : ColumnContrast(value: value, favoredClasses: favored)
    }
  }

  /// Returns by how much the value raises the rate of the favored classes, within the true classes; `nil` if too few
  /// patients allow the comparison. All arguments have an element per image.
  /// - Parameter predictions: the classes that the models which were tested on an image have predicted; at least one.
  package func effect(on predictions: [[Int]], values: [Int], classes: [Int], patients: [Int]) -> StratifiedDifference?
  {
    let favored = Set(favoredClasses)
    return StratifiedDifference(
      outcomes: predictions.map { Double($0.count(where: favored.contains)) / Double($0.count) },
      isExposed: values.map { $0 == value }, strata: classes, clusters: patients)
  }
}
