import Images
import Statistics

/// The association between a column and the labels of the training images. Only they can teach a shortcut. In a
/// cross-validation, all images are training images.
package struct ScreenedColumn: Codable, Sendable, Equatable {
  package let name: String
  package let kind: ImageColumn.Kind
  package let values: [String]

  /// The numbers of training images, values x classes.
  package let imageCounts: [[Int]]

  /// The numbers of patients who have such images, values x classes. An image without a patient counts as one.
  package let patientCounts: [[Int]]

  /// The same for the patients of a separate test split; all 0 in a cross-validation.
  private var testPatientCounts: [[Int]]

  /// The result of the `AssociationTest`.
  package let isAssociated: Bool

  /// Whether the study file says that the column is no shortcut.
  package internal(set) var isDismissed = false

  /// The number of patients who have to contradict a column: an adjustment learns from them what else tells the classes
  /// apart, and a test by groups finds the failures among them.
  private static let minExceptionsOfGroup = 5

  /// - Parameters:
  ///   - column: the values of the training images.
  ///   - classes: the class of each.
  ///   - patients: for each image, a number that the images of a patient have in common.
  package init(_ column: ImageColumn, classes: [Int], classCount: Int, patients: [Int], isAssociated: Bool) {
    name = column.name
    kind = column.kind
    values = column.values
    imageCounts = column.counts(classes: classes, classCount: classCount, of: Array(classes.indices))
    patientCounts = column.counts(classes: classes, classCount: classCount, of: patients)
    testPatientCounts = patientCounts.map { $0.map { _ in 0 } }
    self.isAssociated = isAssociated
  }

  /// Counts the patients of a separate test split. The arguments are like those of the initializer.
  package mutating func setTestImages(_ column: ImageColumn, classes: [Int], patients: [Int]) {
    testPatientCounts = column.counts(classes: classes, classCount: patientCounts.first?.count ?? 0, of: patients)
  }

  /// The mutual information with the class over the training images, in bits.
  package var information: Double { mutualInformation(imageCounts) }

  /// The index of the value which says that an image does not have something, such as a ruler; `nil` if there is none.
  package var absence: Int? {
    values.firstIndex {
      ["no", "n", "false", "0", "0.0", "none", "absent", ColumnValues.unknown].contains($0.lowercased())
    }
  }

  /// Whether users are told that the column gives the class away.
  package var isNamed: Bool { isAssociated && !isDismissed }

  /// Whether no training image contradicts the column: each value has a single class, or each class a single value.
  package var determinesClass: Bool { patientCounts.exceptionCount == 0 }

  /// Whether a class has two values among the training and test images. Otherwise, the column is the class itself.
  package var variesWithinClass: Bool { allPatientCounts.transposed.contains { $0.count { $0 > 0 } > 1 } }

  /// Returns whether at least half of the training images of a class have values that no other class has.
  package func marks(classIndex: Int) -> Bool {
    let counts = imageCounts.map { (own: $0.dropFirst(classIndex).first ?? 0, all: $0.reduce(0, +)) }
    return 2 * counts.filter { $0.own == $0.all }.map(\.own).reduce(0, +) >= counts.map(\.own).reduce(0, +)
  }

  /// Whether heatsweep may make the column the group without being asked. Numbers are often findings, and sex and age
  /// often belong to the disease.
  package var canBecomeGroup: Bool {
    isNamed && kind != .number && kind != .demographic && isContradicted
  }

  /// Whether enough patients of any split contradict the column to show what models do without it.
  package var isContradicted: Bool { isContradicted(by: allPatientCounts) }

  /// Whether heatsweep may also train an arm that is adjusted for the column.
  package var canBeAdjustedFor: Bool { canBecomeGroup && isContradicted(by: patientCounts) }

  /// Whether the column, which may come from a file, has counts for each value and class.
  package func isValid(classCount: Int) -> Bool {
    // Products of sums of larger counts could overflow.
    let allowed = 0...2_000_000
    return [imageCounts, patientCounts, testPatientCounts].allSatisfy { counts in
      counts.count == values.count && counts.allSatisfy { $0.count == classCount && $0.allSatisfy(allowed.contains) }
    }
  }

  private var allPatientCounts: [[Int]] { zip(patientCounts, testPatientCounts).map { zip($0, $1).map(+) } }

  /// Returns whether enough patients contradict the column.
  /// - Parameter counts: values x classes.
  private func isContradicted(by counts: [[Int]]) -> Bool {
    // A diagnosis in other words remains one if it is rare or missing for some. If only one class has a value, such as
    // an `x` beside empty cells, the other images are needed.
    let named = zip(values, counts).filter { ![ColumnValues.unknown, ColumnValues.other].contains($0.0) }.map(\.1)
    let hasSeveralClasses = named.transposed.count { $0.contains { $0 > 0 } } > 1
    let count = min(counts.exceptionCount, hasSeveralClasses ? named.countBesideMaxima : .max)
    return count >= Self.minExceptionsOfGroup
  }
}

extension ImageColumn {
  /// Returns the numbers of different units, such as patients, values x classes.
  /// - Parameter units: for each image, the number of its unit.
  fileprivate func counts(classes: [Int], classCount: Int, of units: [Int]) -> [[Int]] {
    var counts = values.map { _ in [Int](repeating: 0, count: classCount) }
    var seen: Set<Int> = []
    for (image, value) in indices.enumerated() {
      let key = (units[image] * values.count + value) * classCount + classes[image]
      if seen.insert(key).inserted { counts[value][classes[image]] += 1 }
    }
    return counts
  }
}

/// Tables of counts, values x classes.
extension [[Int]] {
  fileprivate var transposed: [[Int]] { (first?.indices ?? 0..<0).map { column in map { $0[column] } } }

  /// The sum of the counts that are not the largest of their row.
  fileprivate var countBesideMaxima: Int { reduce(0) { $0 + $1.reduce(0, +) - ($1.max() ?? 0) } }

  /// The count outside the most frequent class of each value or, if that is less, outside the most frequent value of
  /// each class.
  fileprivate var exceptionCount: Int { Swift.min(countBesideMaxima, transposed.countBesideMaxima) }
}
