import Columns
import Images
import Statistics

/// The association between a column and the class in the training images, which are the only images from which a model
/// can learn a shortcut. In a cross-validation, all images count as training images.
package struct ScreenedColumn: Codable, Sendable, Equatable {
  package let name: String
  package let kind: ImageColumn.Kind
  package let values: [String]

  /// The number of training images, indexed by `[value][class]`.
  package let imageCounts: [[Int]]

  /// The number of patients with training images, indexed by `[value][class]`. An image without a patient counts as its
  /// own patient.
  package let patientCounts: [[Int]]

  /// The number of patients in the test split, indexed by `[value][class]`. All counts are 0 in a cross-validation.
  private var testPatientCounts: [[Int]]

  /// The result of the `AssociationTest`.
  package let isAssociated: Bool

  /// Whether the study file says that the column is no shortcut.
  package internal(set) var isDismissed = false

  /// The minimum number of patients who must be exceptions to the association between a column and the class before the
  /// column can be the group. An adjusted model learns from these patients what else distinguishes the classes, and
  /// per-group metrics reveal failures on them.
  private static let minExceptionsOfGroup = 5

  /// - Parameters:
  ///   - column: the values of the training images.
  ///   - classes: the class of each.
  ///   - patients: for each image, a number that the images of a patient have in common.
  package init(_ column: ImageColumn, classes: [Int], classCount: Int, patients: [Int], isAssociated: Bool) {
    name = column.name
    kind = column.kind
    values = column.values
    imageCounts = column.counts(classes: classes, classCount: classCount)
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

  /// Whether the column is reported as a possible shortcut: it is associated with the class, and not listed in
  /// `not_shortcuts`.
  package var isNamed: Bool { isAssociated && !isDismissed }

  /// Whether no training image contradicts the column: each value has a single class, or each class a single value.
  /// Images without a value do not count, since they are in no group.
  package var determinesClass: Bool { withoutUnknown(patientCounts).exceptionCount == 0 }

  /// Whether some class has at least two different values of the column among the training and test images. If not, the
  /// column merely restates the class.
  package var variesWithinClass: Bool { allPatientCounts.transposed.contains { $0.count { $0 > 0 } > 1 } }

  /// Returns whether at least half of the training images of a class have values that no other class has.
  package func marks(classIndex: Int) -> Bool {
    let counts = imageCounts.map { (own: $0.dropFirst(classIndex).first ?? 0, all: $0.reduce(0, +)) }
    return 2 * counts.filter { $0.own == $0.all }.map(\.own).reduce(0, +) >= counts.map(\.own).reduce(0, +)
  }

  /// Whether heatsweep may choose the column as the group automatically. Numeric and demographic columns are excluded:
  /// numbers are often clinical findings, and sex and age are often truly related to the disease.
  package var canBecomeGroup: Bool {
    isNamed && kind != .number && kind != .demographic && isContradicted
      && withoutUnknown(allPatientCounts).exceptionCount > 0
  }

  /// Whether enough training and test patients are exceptions to the column's association with the class to show how
  /// models do when the column misleads.
  package var isContradicted: Bool { isContradicted(by: allPatientCounts) }

  /// Whether heatsweep may also train an arm that is adjusted for the column.
  package var canBeAdjustedFor: Bool { canBecomeGroup && isContradictedInTraining }

  /// Whether enough training patients are exceptions to the association for an adjusted model to learn from.
  package var isContradictedInTraining: Bool { !determinesClass && isContradicted(by: patientCounts) }

  /// Returns whether the count tables have the shape `[values.count][classCount]` and plausible counts. A column that
  /// was decoded from a file may not.
  package func isValid(classCount: Int) -> Bool {
    // Products of sums of larger counts could overflow.
    let allowed = 0...2_000_000
    return [imageCounts, patientCounts, testPatientCounts].allSatisfy { counts in
      counts.count == values.count && counts.allSatisfy { $0.count == classCount && $0.allSatisfy(allowed.contains) }
    }
  }

  private func withoutUnknown(_ counts: [[Int]]) -> [[Int]] {
    zip(values, counts).map { value, row in value == ImageColumn.unknown ? row.map { _ in 0 } : row }
  }

  private var allPatientCounts: [[Int]] { zip(patientCounts, testPatientCounts).map { zip($0, $1).map(+) } }

  /// Returns whether enough patients are exceptions to the column's association with the class.
  /// - Parameter counts: patient counts, indexed by `[value][class]`.
  private func isContradicted(by counts: [[Int]]) -> Bool {
    // A column that restates the diagnosis still does so if its value is rare or missing for some patients, so `other`
    // and `unknown` are not counted as exceptions. They are counted if only one class has actual values, such as an `x`
    // beside empty cells.
    let named = zip(values, counts).filter { ![ImageColumn.unknown, ColumnValues.other].contains($0.0) }.map(\.1)
    let hasSeveralClasses = named.transposed.count { $0.contains { $0 > 0 } } > 1
    let count = min(counts.exceptionCount, hasSeveralClasses ? named.countBesideMaxima : .max)
    return count >= Self.minExceptionsOfGroup
  }
}

extension KeyedDecodingContainer {
  /// The synthesized decoder takes this overload. The generic one looks up the type of each count, which is slow.
  fileprivate func decode(_: [[Int]].Type, forKey key: Key) throws -> [[Int]] {
    var rows = try nestedUnkeyedContainer(forKey: key)
    var table: [[Int]] = []
    while !rows.isAtEnd {
      var row = try rows.nestedUnkeyedContainer()
      table.append([])
      while !row.isAtEnd { table[table.count - 1].append(try row.decode(Int.self)) }
    }
    return table
  }
}

/// Operations on tables of counts that are indexed by `[value][class]`.
extension [[Int]] {
  fileprivate var transposed: [[Int]] { (first?.indices ?? 0..<0).map { column in map { $0[column] } } }

  /// The sum of the counts that are not the largest of their row.
  fileprivate var countBesideMaxima: Int { reduce(0) { $0 + $1.reduce(0, +) - ($1.max() ?? 0) } }

  /// The number of exceptions to the association between value and class. It is the smaller of two totals: the counts
  /// outside each value's most frequent class, and the counts outside each class's most frequent value.
  fileprivate var exceptionCount: Int { Swift.min(countBesideMaxima, transposed.countBesideMaxima) }
}
