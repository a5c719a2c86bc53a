import Glibc

extension Double {
  /// `0.4 s`, `42 s`, `3 min 05 s` or `2 h 07 min`; `unknown` if they are negative, NaN, or at least a billion.
  package var formattedDuration: String {
    guard isFinite, self >= 0, self < 1e9 else { return "unknown" }
    let tenths = (self * 10).rounded() / 10
    if tenths < 10, tenths != tenths.rounded() { return "\(tenths) s" }
    let seconds = Int(rounded())

    func twoDigits(_ number: Int) -> String {
      number < 10 ? "0\(number)" : "\(number)"
    }

    return switch seconds {
    case ..<60: "\(seconds) s"
    case ..<3600: "\(seconds / 60) min \(twoDigits(seconds % 60)) s"
    default: "\(seconds / 3600) h \(twoDigits(seconds % 3600 / 60)) min"
    }
  }
}

extension Int {
  /// The number with a noun that has a regular plural: `1 trial`, `3 trials`.
  package func counted(_ noun: String) -> String {
    "\(self) \(noun)\(self == 1 ? "" : "s")"
  }
}

extension Sequence where Element: Hashable {
  /// The elements without duplicates, in the same order.
  package func uniqued() -> [Element] {
    uniqued { $0 }
  }
}

extension Sequence {
  /// Returns the first element that has the same key as an earlier one; `nil` if all keys differ.
  package func firstDuplicate<Key: Hashable>(by key: (Element) throws -> Key) rethrows -> Element? {
    var seen: Set<Key> = []
    return try first { try !seen.insert(key($0)).inserted }
  }
}

/// Formats seconds since 1970 in the time zone of this machine, like `strftime`.
package func localTime(_ seconds: Int, format: String) -> String {
  var parts = tm()
  localtime_r([seconds], &parts)
  var text = [UInt8](repeating: 0, count: 64)
  let count = strftime(&text, text.count, format, &parts)
  return String(decoding: text[..<count], as: UTF8.self)
}
