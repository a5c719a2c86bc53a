import Documents
import Foundation

/// Times of the day at which a host runs workers, in its own time zone, such as `20:00-7:00`.
package struct WorkingHours: Codable, Sendable, Equatable, CustomStringConvertible {
  /// Minutes since midnight. If the end is before the start, it is on the next day.
  private struct Interval: Codable, Equatable {
    var start: Int
    var end: Int
  }

  private static let minutesPerDay = 24 * 60

  private var intervals: [Interval]

  /// Parses an interval or a list of intervals. Throws `DocumentError`.
  init(_ field: DocumentField) throws {
    let expected = "times of the day such as `20:00-7:00`"
    intervals = try field.itemOrItems(expected: expected).map { item in
      let text = item.node.text ?? ""
      guard let interval = Self.interval(text) else {
        throw item.error(expected: expected, suggestion: Self.suggestion(for: text))
      }
      return interval
    }
  }

  private static func interval(_ text: String) -> Interval? {
    let pattern = /(?<startHour>\d\d?):(?<startMinute>\d\d) *[-–] *(?<endHour>\d\d?):(?<endMinute>\d\d)/
    guard let match = text.wholeMatch(of: pattern), let start = minutes(match.startHour, match.startMinute),
      let end = minutes(match.endHour, match.endMinute), start < minutesPerDay, start != end
    else { return nil }
    return Interval(start: start, end: end)
  }

  /// Minutes since midnight, up to 24:00; `nil` for invalid times.
  private static func minutes(_ hour: Substring, _ minute: Substring) -> Int? {
    guard let hour = Int(hour), let minute = Int(minute), minute < 60 else { return nil }
    let total = hour * 60 + minute
    return total <= minutesPerDay ? total : nil
  }

  /// Returns a suffix for an error message, such as "; write `20:00-7:00`" for `20-7` or `8pm-7am`; otherwise empty.
  private static func suggestion(for text: String) -> String {
    let times = text.lowercased().matches(of: /(\d\d?)(?:[:.h](\d\d))? *(am|pm)?/).map { match in
      let (_, hourDigits, minuteDigits, period) = match.output
      var hour = Int(hourDigits) ?? 0
      if let period { hour = hour % 12 + (period == "pm" ? 12 : 0) }
      return "\(hour):\(minuteDigits ?? "00")"
    }
    let correction = times.joined(separator: "-")
    return interval(correction) == nil ? "" : "; write `\(correction)`"
  }

  /// Returns whether a time, in minutes since midnight, is within one of the intervals.
  package func contains(minute: Int) -> Bool {
    intervals.contains { interval in
      if interval.start < interval.end { return (interval.start..<interval.end).contains(minute) }
      return minute >= interval.start || minute < interval.end
    }
  }

  static var currentMinute: Int {
    var now = time(nil)
    var parts = tm()
    localtime_r(&now, &parts)
    return Int(parts.tm_hour) * 60 + Int(parts.tm_min)
  }

  package var description: String {
    intervals.map { String(format: "%d:%02d-%d:%02d", $0.start / 60, $0.start % 60, $0.end / 60, $0.end % 60) }
      .joined(separator: ", ")
  }
}
