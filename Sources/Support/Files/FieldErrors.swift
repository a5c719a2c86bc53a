extension ClosedRange {
  /// Returns an error message about a field if its value is outside the range; otherwise `nil`.
  package func error(for value: Bound, of field: String) -> String? {
    contains(value) ? nil : "\(field): expected a number from \(lowerBound) to \(upperBound), found \(value)"
  }
}

extension [String?] {
  /// The first one of some optional error messages.
  package var firstError: String? { compactMap(\.self).first }
}
