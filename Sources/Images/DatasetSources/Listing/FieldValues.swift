import Documents

/// The values that a field or a column has in the images of a dataset.
struct FieldValues: CustomStringConvertible {
  private static let maxListed = 8

  /// The maximum number of distinct numbers that count as classes. More suggest measurements or sequential IDs.
  static let maxNumericClasses = 10

  /// The minimum number of patients or images in a class: one each for training, validation and test.
  static let minClassSize = SplitFractions.minFolds

  /// The value of the field for each image; `nil` if it has none.
  let values: [String?]

  /// The number of occurrences of each value, sorted by value.
  var counts: [(value: String, count: Int)] {
    let counts = Dictionary(grouping: values.compactMap(\.self), by: \.self).mapValues(\.count)
    return ClassName.sorted(Set(counts.keys)).map { ($0, counts[$0, default: 0]) }
  }

  /// Whether the values can be classes: there are several, and at least half have enough patients for three splits.
  /// - Parameters:
  ///   - patients: the patient of each image. Each image without one counts as a separate patient.
  ///   - allowsManyNumericClasses: `true` for folders, and for columns with a name such as `label`.
  ///   - allowsRareValues: whether to accept many rare values if they cover at most a fifth of the patients.
  func canBeClassLabels(
    patients: [String?]? = nil, allowsManyNumericClasses: Bool = false, allowsRareValues: Bool = false
  ) -> Bool {
    var patientsByValue: [String: Set<String>] = [:]
    for (index, value) in values.enumerated() {
      guard let value, !value.isEmpty else { continue }
      patientsByValue[value, default: []].insert(patients?[index] ?? "image \(index)")
    }
    let count = patientsByValue.count
    let areNumbers = patientsByValue.keys.allSatisfy { decimalNumber($0) != nil }
    guard ClassName.allowedCount.contains(count),
      allowsManyNumericClasses || !areNumbers || count <= Self.maxNumericClasses
    else { return false }
    let sizes = patientsByValue.values.map(\.count)
    let frequent = sizes.filter { $0 >= Self.minClassSize }
    let halfAreFrequent = 2 * frequent.count >= count
    let rareValuesCoverFewPatients = 5 * sizes.filter { $0 < Self.minClassSize }.reduce(0, +) <= sizes.reduce(0, +)
    return frequent.count > 1 && (halfAreFrequent || (allowsRareValues && rareValuesCoverFewPatients))
  }

  /// A summary of the values, such as `benign (20), malignant (22)`, or the number and the range of many values.
  var description: String {
    let counts = counts
    let names = counts.map { $0.value.isEmpty ? "empty" : DocumentField.truncated($0.value) }
    let sizes = counts.map(\.count)
    guard names.count > Self.maxListed else { return zip(names, sizes).map { "\($0) (\($1))" }.joined(separator: ", ") }
    let sizeRange = [sizes.min(), sizes.max()].compactMap(\.self).uniqued().map(String.init).joined(separator: " to ")
    return "\(names.count) values from \(names[0]) to \(names[names.count - 1]) (\(sizeRange) each)"
  }
}
