import Documents
import Foundation
import Processes

/// Times of the day at which a host runs workers, such as `20:00-7:00`.
package struct WorkingHours: Codable, Sendable, Equatable, CustomStringConvertible {
  /// Minutes since midnight. If the end is before the start, it is on the next day.
  private struct Interval: Codable, Equatable {
    var start: Int
    var end: Int
  }

  private var intervals: [Interval]

  /// Parses an interval or a list of intervals. Throws `DocumentError`.
  init(_ field: DocumentField) throws {
    let expected = "times of the day such as `20:00-7:00`"
    let items = field.node.text == nil ? try field.items(expected: expected) : [field]
    intervals = try items.map { item in
      let text = item.node.text ?? ""
      guard let interval = Self.interval(text) else {
        throw item.error(expected: expected, suggestion: Self.suggestion(for: text))
      }
      return interval
    }
  }

  private static func interval(_ text: String) -> Interval? {
    guard let match = text.wholeMatch(of: /(\d\d?):(\d\d) *[-–] *(\d\d?):(\d\d)/)?.output,
      let start = minutes(match.1, match.2), let end = minutes(match.3, match.4), start < 1440, start != end
    else { return nil }
    return Interval(start: start, end: end)
  }

  /// Minutes since midnight, up to 24:00; `nil` for invalid times.
  private static func minutes(_ hour: Substring, _ minute: Substring) -> Int? {
    guard let hour = Int(hour), let minute = Int(minute), minute < 60, hour * 60 + minute <= 1440 else { return nil }
    return hour * 60 + minute
  }

  /// A correction of two times in another notation, such as `20-7` or `8pm-7.30am`; empty for other texts.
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

  /// - Parameter minute: minutes since midnight.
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
    func text(_ minutes: Int) -> String {
      "\(minutes / 60):\(minutes % 60 < 10 ? "0" : "")\(minutes % 60)"
    }

    return intervals.map { "\(text($0.start))-\(text($0.end))" }.joined(separator: ", ")
  }
}

/// Detects whether this machine is in use: by input in a terminal during the last 15 minutes, or by a desktop session
/// that is not idle.
package struct UserActivity {
  private static let terminalTimeout = 900
  private static let checkInterval = Duration.seconds(10)

  private var nextCheck: Duration = .zero
  private var activeUser: String?

  package init() {}

  /// The name of an active user, or `nil`. Up to 10 seconds old, because the check starts other programs.
  package mutating func activeUser(at now: Duration) -> String? {
    guard now >= nextCheck else { return activeUser }
    nextCheck = now + Self.checkInterval
    activeUser = Self.terminalUser(at: time(nil)) ?? Self.desktopUser(in: Self.desktopSessions())
    return activeUser
  }

  /// The owner of a terminal with recent input. `now`: seconds since 1970.
  package static func terminalUser(at now: Int) -> String? {
    let consoles = ((try? FileManager.default.contentsOfDirectory(atPath: "/dev")) ?? [])
      .filter { $0.wholeMatch(of: /tty\d+/) != nil }
    let terminals = ((try? FileManager.default.contentsOfDirectory(atPath: "/dev/pts")) ?? [])
      .filter { $0 != "ptmx" }.map { "pts/\($0)" }
    for name in consoles + terminals {
      var status = stat()
      guard stat("/dev/\(name)", &status) == 0 else { continue }
      // The kernel sets the access time when a program reads input. Consoles exist even if they were never used.
      let lastInput = status.st_atim.tv_sec
      let wasUsed = name.hasPrefix("pts/") || lastInput > status.st_ctim.tv_sec
      guard wasUsed, now - lastInput < terminalTimeout else { continue }
      return getpwuid(status.st_uid).map { String(cString: $0.pointee.pw_name) } ?? "user \(status.st_uid)"
    }
    return nil
  }

  /// The properties of all sessions according to systemd-logind; empty without it.
  private static func desktopSessions() -> String {
    let script = """
      loginctl list-sessions --no-legend | while read -r id rest; do
      loginctl show-session "$id" -p Name -p Type -p Class -p Active -p IdleHint; echo; done
      """
    let process = try? PipedProcess(["timeout", "5", "/bin/sh", "-c", script])
    process?.wait()
    return process?.outputText ?? ""
  }

  /// The user of a desktop session that is in the foreground and not idle. `sessions`: a line `NAME=VALUE` per
  /// property, and an empty line after each.
  package static func desktopUser(in sessions: String) -> String? {
    for session in sessions.components(separatedBy: "\n\n") {
      let lines = session.split(separator: "\n")
      let isDesktop = ["Type=x11", "Type=wayland"].contains(where: lines.contains)
      // Login screens have the class `greeter`.
      let isLoggedIn = lines.contains { $0.hasPrefix("Class=user") }
      guard isDesktop, isLoggedIn, lines.contains("Active=yes"), lines.contains("IdleHint=no") else { continue }
      return lines.first { $0.hasPrefix("Name=") }.map { String($0.dropFirst("Name=".count)) }
    }
    return nil
  }
}
