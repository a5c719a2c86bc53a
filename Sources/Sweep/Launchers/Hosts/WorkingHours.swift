import Documents
import Foundation

/// Times of the week at which a host runs workers, in its own time zone, such as `20:00-7:00` or `Sat-Sun`.
package struct WorkingHours: Codable, Sendable, Equatable, CustomStringConvertible {
  private struct Interval: Codable, Equatable {
    /// The days on which the interval begins, from 0 for Monday.
    var days = Array(0..<7)

    /// Minutes since midnight. If the end is before the start, it is on the next day.
    var start = 0
    var end = WorkingHours.minutesPerDay
  }

  private static let minutesPerDay = 24 * 60
  private static let dayNames = ["Monday", "Tuesday", "Wednesday", "Thursday", "Friday", "Saturday", "Sunday"]

  private var intervals: [Interval]

  /// Parses an interval or a list of intervals. Throws `DocumentError`.
  init(_ field: DocumentField) throws {
    let expected = "times such as `20:00-7:00`, `Sat-Sun` or `Mon-Fri 12:00-13:00`"
    intervals = try field.itemOrItems(expected: expected).map { item in
      let text = item.node.text ?? ""
      guard let interval = Self.interval(text) else {
        throw item.error(expected: expected, suggestion: Self.suggestion(for: text))
      }
      return interval
    }
  }

  private static func interval(_ text: String) -> Interval? {
    guard let match = text.wholeMatch(of: /(?<first>[A-Za-z]+)(?: *[-–] *(?<last>[A-Za-z]+))? *(?<times>.*)/) else {
      return dailyInterval(text[...])
    }
    guard let first = day(match.first), let last = day(match.last ?? match.first),
      var interval = match.times.isEmpty ? Interval() : dailyInterval(match.times)
    else { return nil }
    interval.days = (0...(last - first + 7) % 7).map { (first + $0) % 7 }
    return interval
  }

  private static func day(_ name: Substring) -> Int? {
    name.count < 3 ? nil : dayNames.firstIndex { $0.lowercased().hasPrefix(name.lowercased()) }
  }

  private static func dailyInterval(_ text: Substring) -> Interval? {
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
    let correction = text.prefix { !$0.isNumber } + times.joined(separator: "-")
    return interval(String(correction)) == nil ? "" : "; write `\(correction)`"
  }

  /// Returns whether a time, in minutes since the start of Monday, is within one of the intervals.
  package func contains(minute minuteOfWeek: Int) -> Bool {
    let (day, minute) = minuteOfWeek.quotientAndRemainder(dividingBy: Self.minutesPerDay)
    return intervals.contains { interval in
      let hasBegun = interval.days.contains(day) && minute >= interval.start
      if interval.start < interval.end { return hasBegun && minute < interval.end }
      return hasBegun || (interval.days.contains((day + 6) % 7) && minute < interval.end)
    }
  }

  /// The minutes since the start of Monday.
  static var currentMinute: Int {
    var now = time(nil)
    var parts = tm()
    localtime_r(&now, &parts)
    // The C library counts the days from Sunday.
    return (Int(parts.tm_wday) + 6) % 7 * minutesPerDay + Int(parts.tm_hour) * 60 + Int(parts.tm_min)
  }

  package var description: String {
    intervals.map(Self.text).joined(separator: ", ")
  }

  private static func text(of interval: Interval) -> String {
    let (start, end) = (interval.start, interval.end)
    let times = String(format: "%d:%02d-%d:%02d", start / 60, start % 60, end / 60, end % 60)
    guard interval.days.count < 7 else { return times }
    let days = [interval.days.first, interval.days.last].compactMap(\.self).uniqued().map { dayNames[$0].prefix(3) }
    return "\(days.joined(separator: "-")) \(times)"
  }
}
