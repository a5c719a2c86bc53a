/// A message that knows where it names patients or files, so that a terminal can show the names and a report can
/// replace them.
///
///     let text: SensitiveText = "\(count) images have no mask, such as \(names: file)."
package struct SensitiveText: Sendable, Hashable, CustomStringConvertible {
  /// The message with its names.
  package private(set) var text: String

  /// The positions of the names in `text.utf8`, in ascending order.
  package private(set) var nameRanges: [Range<Int>]

  /// Creates a message, by default without names. Ranges are limited to the text, since they may come from a file.
  package init(_ text: String, nameRanges: [Range<Int>] = []) {
    var start = 0
    self.text = text
    self.nameRanges = nameRanges.map { range in
      let valid = range.clamped(to: start..<text.utf8.count)
      start = valid.upperBound
      return valid
    }.filter { !$0.isEmpty }
  }

  package var description: String { text }

  /// Returns the message with another text in place of each name or list of names.
  package func replacingNames(with replacement: (String) -> String) -> String {
    let bytes = Array(text.utf8)
    var result = ""
    var start = 0
    for range in nameRanges {
      result += String(decoding: bytes[start..<range.lowerBound], as: UTF8.self)
      result += replacement(String(decoding: bytes[range], as: UTF8.self))
      start = range.upperBound
    }
    return result + String(decoding: bytes[start...], as: UTF8.self)
  }
}

extension SensitiveText: ExpressibleByStringInterpolation {
  package struct StringInterpolation: StringInterpolationProtocol {
    fileprivate var message = SensitiveText(String())

    package init(literalCapacity: Int, interpolationCount: Int) {}

    package mutating func appendLiteral(_ literal: String) {
      message.text += literal
    }

    package mutating func appendInterpolation(_ value: some Any) {
      appendLiteral("\(value)")
    }

    package mutating func appendInterpolation(_ other: SensitiveText) {
      let offset = message.text.utf8.count
      message.nameRanges += other.nameRanges.map { $0.lowerBound + offset..<$0.upperBound + offset }
      appendLiteral(other.text)
    }

    /// Appends the name of a patient or file, or a list of such names, with control characters escaped.
    package mutating func appendInterpolation(names: String) {
      appendInterpolation(SensitiveText(names.safeForLine, nameRanges: [0..<Int.max]))
    }
  }

  package init(stringLiteral text: String) {
    self.init(text)
  }

  package init(stringInterpolation: StringInterpolation) {
    self = stringInterpolation.message
  }
}
