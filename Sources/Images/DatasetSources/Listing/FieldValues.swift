import Documents

/// The values that a field or a column has in the images of a dataset.
struct FieldValues: CustomStringConvertible {
  private static let maxListed = 8

  /// The value of the field for each image; `nil` if it has none.
  let values: [String?]

  /// The number of occurrences of each value, sorted by value.
  var counts: [(value: String, count: Int)] {
    let counts = Dictionary(grouping: values.compactMap(\.self), by: \.self).mapValues(\.count)
    return ClassName.sorted(Set(counts.keys)).map { ($0, counts[$0, default: 0]) }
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
