/// An option with an invalid value, or options that do not fit together. It stands in for ArgumentParser's
/// `ValidationError`, since this module does not depend on the command-line parser.
package struct UsageError: Error, CustomStringConvertible {
  package let description: String

  package init(_ description: String) {
    self.description = description
  }

  package static func require(_ option: String, _ value: Int, in range: ClosedRange<Int>) throws {
    guard range.contains(value) else {
      throw UsageError("\(option): expected a number from \(range.lowerBound) to \(range.upperBound), found \(value)")
    }
  }
}
