import Documents

/// What a multi-label dataset says about each of its labels in one image.
package struct ImageLabels: Sendable, Equatable {
  /// The values in the order in which they override each other, if an image has several rows.
  package enum Value: Sendable, Comparable {
    case blank, absent, uncertain, present

    /// Reads a cell of a label's own column; `nil` if it cannot be one.
    init?(cell: String) {
      // Spreadsheets write numbers in many ways, such as `1,0` and `1.00`.
      let number = decimalNumber(trimmed(cell)).flatMap(Int.init(exactly:))
      switch number.map(String.init) ?? TextNormalization.normalizedValue(cell) {
      case "1", "yes", "true", "x": self = .present
      case "0", "no", "false": self = .absent
      case "-1", "uncertain": self = .uncertain
      case nil: self = trimmed(cell).isEmpty ? .blank : .uncertain
      default: return nil
      }
    }
  }

  private var values: [String: Value]

  /// The value of all labels that are not in `values`.
  private var others = Value.absent

  package init(_ values: [String: Value] = [:]) {
    self.values = values.filter { $0.value != .absent }
  }

  /// Creates the labels of a list, such as that of an image's objects. An empty one is blank.
  init(listed names: some Collection<String>) {
    let known = names.filter { !$0.isEmpty && !ClassName.missingValues.contains($0.lowercased()) }
    values = Dictionary(known.map { ($0, .present) }) { first, _ in first }
    if known.isEmpty { others = names.allSatisfy(\.isEmpty) ? .blank : .uncertain }
  }

  package subscript(label: String) -> Value { values[label] ?? others }

  /// The labels that the image has, in alphabetical order.
  package var present: [String] { values.filter { $0.value == .present }.keys.sorted() }

  /// A text that differs for different labels.
  package var key: String { "\(others) \(values.map { "\($0) \($1)" }.sorted())" }
}
