import Images
import Statistics

/// What the labels of a dataset say about one of its columns.
package struct ScreenedColumn: Codable, Sendable, Equatable {
  package let name: String
  package let kind: ImageColumn.Kind
  package let values: [String]

  /// The numbers of images, values x classes.
  package let imageCounts: [[Int]]

  /// The numbers of patients who have such images, values x classes. An image without a patient counts as one.
  package let patientCounts: [[Int]]

  /// The result of the `AssociationTest`.
  package let isAssociated: Bool

  /// Whether the study file says that the column is no shortcut.
  package internal(set) var isDismissed = false

  /// An adjustment needs this many patients who contradict the column, to learn what else tells the classes apart.
  private static let minExceptionsOfGroup = 5

  /// - Parameters:
  ///   - classes: the class of each image of the column.
  ///   - patients: for each image, a number that the images of a patient have in common.
  package init(_ column: ImageColumn, classes: [Int], classCount: Int, patients: [Int], isAssociated: Bool) {
    var imageCounts = column.values.map { _ in [Int](repeating: 0, count: classCount) }
    var patientCounts = imageCounts
    var seen: Set<Int> = []
    for (image, value) in column.indices.enumerated() {
      imageCounts[value][classes[image]] += 1
      let key = (patients[image] * column.values.count + value) * classCount + classes[image]
      if seen.insert(key).inserted { patientCounts[value][classes[image]] += 1 }
    }
    name = column.name
    kind = column.kind
    values = column.values
    self.imageCounts = imageCounts
    self.patientCounts = patientCounts
    self.isAssociated = isAssociated
  }

  /// The mutual information with the class over the images, in bits.
  package var information: Double { mutualInformation(imageCounts) }

  /// The index of the value which says that an image does not have something, such as a ruler; `nil` if there is none.
  package var absence: Int? {
    values.firstIndex {
      ["no", "n", "false", "0", "0.0", "none", "absent", ColumnValues.unknown].contains($0.lowercased())
    }
  }

  /// Whether users are told that the column gives the class away.
  package var isNamed: Bool { isAssociated && !isDismissed }

  /// Whether no image contradicts the column: each value has a single class, or each class a single value.
  package var determinesClass: Bool { exceptionCount == 0 }

  /// Whether heatsweep may make the column the group without being asked. Numbers are often findings, and sex and age
  /// often belong to the disease.
  package var canBecomeGroup: Bool {
    isNamed && kind != .number && kind != .demographic && exceptionCount >= Self.minExceptionsOfGroup
  }

  /// Whether the column, which may come from a file, has counts for each value and class.
  package func isValid(classCount: Int) -> Bool {
    // Products of sums of larger counts could overflow.
    let allowed = 0...2_000_000
    return [imageCounts, patientCounts].allSatisfy { counts in
      counts.count == values.count && counts.allSatisfy { $0.count == classCount && $0.allSatisfy(allowed.contains) }
    }
  }

  /// The number of patients outside the most frequent class of their value or, if these are fewer, outside the most
  /// frequent value of their class.
  private var exceptionCount: Int {
    func exceptions(_ rows: [[Int]]) -> Int {
      rows.reduce(0) { $0 + $1.reduce(0, +) - ($1.max() ?? 0) }
    }

    let classes = patientCounts.first?.indices ?? 0..<0
    // A diagnosis in other words remains one if it is rare or missing for some. If only one class has a value, such as
    // an `x` beside empty cells, the other images are needed.
    let named = zip(values, patientCounts).filter { ![ColumnValues.unknown, ColumnValues.other].contains($0.0) }.map(
      \.1)
    let hasSeveralClasses = classes.count { classIndex in named.contains { $0[classIndex] > 0 } } > 1
    let byClass = classes.map { classIndex in patientCounts.map { $0[classIndex] } }
    return min(exceptions(hasSeveralClasses ? named : patientCounts), exceptions(byClass))
  }
}
