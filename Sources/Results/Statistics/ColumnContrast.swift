/// A contrast that tests whether predictions depend on a metadata column. It asks whether images with one particular
/// value are predicted as the `favoredClasses` more or less often than other images of the same true class.
package struct ColumnContrast: Sendable, Equatable {
  /// The index of the column value. Images with this value are compared with all other images.
  package let value: Int

  /// The classes whose training images have the value more often than the training images as a whole do. If there is no
  /// such class, the list contains the last class.
  package let favoredClasses: [Int]

  /// Returns one contrast per value of a column. A column with two values needs only one contrast, for which the rarer
  /// value is used.
  /// - Parameters:
  ///   - counts: the numbers of training images, values x classes.
  ///   - absence: the index of a value that means "absent", such as `no`. Its contrast comes last. If the column has
  ///     two values, the other value is used for the only contrast, even if it is not the rarer value.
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

  /// Returns the rate at which the favored classes are predicted for images with the value, minus the rate for images
  /// without the value. Returns `nil` if no stratum has both kinds of images. All arguments have one element per image.
  /// - Parameters:
  ///   - predictions: for each image, the class predicted by each model that was tested on the image; at least one.
  ///   - strata: the stratum of each image, from 0, such as its true class. Images are compared only within a stratum.
  package func effect(on predictions: [[Int]], values: [Int], strata: [Int], patients: [Int]) -> StratifiedDifference? {
    let favored = Set(favoredClasses)
    return StratifiedDifference(
      outcomes: predictions.map { Double($0.count(where: favored.contains)) / Double($0.count) },
      isExposed: values.map { $0 == value }, strata: strata, clusters: patients)
  }
}
