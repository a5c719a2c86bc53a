/// Limits log output that untrusted peers and faulty hosts can cause. Suppressed lines are counted.
package struct LogRateLimiter {
  private static let repeatInterval: Duration = .seconds(600)
  private static let maxLinesPerMinute = 10

  private var printedLines: [String: (time: Duration, suppressed: Int)] = [:]
  private var minuteEnd: Duration = .zero
  private var remainingLines = 0
  private var suppressedCount = 0

  package init() {}

  /// The line to print, with the number of suppressed lines.
  package mutating func filter(_ line: String, at now: Duration) -> String? {
    if let entry = printedLines[line], now - entry.time < Self.repeatInterval {
      printedLines[line]?.suppressed += 1
      return nil
    }
    if now >= minuteEnd {
      minuteEnd = now + .seconds(60)
      remainingLines = Self.maxLinesPerMinute
    }
    guard remainingLines > 0 else {
      suppressedCount += 1
      return nil
    }
    remainingLines -= 1
    let repetitions = printedLines[line]?.suppressed ?? 0
    printedLines = printedLines.filter { now - $0.value.time < Self.repeatInterval }
    printedLines[line] = (now, 0)
    var text = line
    if repetitions > 0 { text += " (repeated \(repetitions) times)" }
    if suppressedCount > 0 { text += " (\(suppressedCount) other lines suppressed)" }
    suppressedCount = 0
    return text
  }
}
