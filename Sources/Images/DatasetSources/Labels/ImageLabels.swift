/// What a multi-label dataset says about each of its labels in one image.
package struct ImageLabels: Sendable, Equatable {
  /// The meaning of a value in a label's column. If an image has several rows, a later case overrides an earlier one.
  package enum Value: String, Codable, Sendable, CaseIterable, Comparable {
    case missing, negative, uncertain, positive

    /// The class for validation and testing: 1 if positive, 0 if negative, and `nil` if the truth is not known.
    package var classIndex: Int? { self == .positive ? 1 : self == .negative ? 0 : nil }

    package static func < (first: Value, second: Value) -> Bool {
      allCases.prefix { $0 != second }.contains(first)
    }
  }

  private let values: [String: Value]

  /// The value of all labels that are not in `values`.
  private let others: Value

  package init(_ values: [String: Value] = [:], others: Value = .negative) {
    self.values = values.filter { $0.value != others }
    self.others = others
  }

  /// Returns a copy in which some labels have another value.
  func setting(_ labels: [String], to value: Value) -> ImageLabels {
    ImageLabels(values.merging(labels.map { ($0, value) }) { $1 }, others: others)
  }

  package subscript(label: String) -> Value { values[label] ?? others }

  /// The labels that the image has, in alphabetical order.
  package var present: [String] { values.filter { $0.value == .positive }.keys.sorted() }

  /// A text that differs for different labels.
  package var key: String { "\(others) \(values.map { "\($0) \($1)" }.sorted())" }
}
