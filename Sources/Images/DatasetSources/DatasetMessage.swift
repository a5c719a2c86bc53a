import Documents

/// A message about the files of a dataset. The terminal and the page of `check` show `text`, which may name
/// files and patients as examples. A report is meant to be shared, and shows `withoutNames`.
package struct DatasetMessage: Sendable, Hashable, ExpressibleByStringInterpolation {
  package let text: String
  package let withoutNames: String

  package init(_ text: String, withoutNames: String) {
    self.text = text
    self.withoutNames = withoutNames
  }

  /// Creates a message that names no file and no patient.
  package init(stringLiteral text: String) {
    self.init(text, withoutNames: text)
  }

  /// Creates a message of the form `START, such as NAMES.`, in which `end` takes the place of the period.
  package init(_ start: String, suchAs names: String, _ end: String = ".") {
    self.init("\(start), such as \(names.safeForLine)\(end)", withoutNames: start + end)
  }

  package static func + (first: Self, second: Self) -> Self {
    Self(first.text + second.text, withoutNames: first.withoutNames + second.withoutNames)
  }
}
