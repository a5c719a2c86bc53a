import Foundation
import Statistics

/// Locale-independent number formatting with nonbreaking spaces.
package enum NumberText {
  /// Returns a number with at most two decimals, without trailing zeros: "0.5". Also formats SVG coordinates.
  package static func short(_ value: Double) -> String {
    // SVG requires finite numbers, and larger numbers would overflow `Int` below.
    guard value.isFinite, abs(value) < 1e13 else { return "0" }
    // Avoids `String(format:)`, which is slow for the tens of thousands of coordinates in a report.
    let hundredths = Int((value * 100).rounded())
    let (whole, rest) = abs(hundredths).quotientAndRemainder(dividingBy: 100)
    let decimals = rest == 0 ? "" : rest % 10 == 0 ? ".\(rest / 10)" : ".\(rest / 10)\(rest % 10)"
    return (hundredths < 0 ? "-" : "") + "\(whole)" + decimals
  }

  static func fixed(_ value: Double, _ decimals: Int) -> String {
    guard value.isFinite else { return nonFinite(value) }
    return String(format: "%.\(decimals)f", value)
  }

  /// Formats a percentage with one decimal, or with more for small values.
  package static func percent(_ value: Double?) -> String {
    guard let value else { return "–" }
    return percentWithoutUnit(value) + (value.isFinite ? "\u{A0}%" : "")
  }

  fileprivate static func percentWithoutUnit(_ value: Double) -> String {
    guard value.isFinite else { return nonFinite(value) }
    let percent = value * 100
    if percent > 0 && percent < 0.001 { return "<\u{A0}0.001" }
    if percent != 0 && abs(percent) < 0.95 { return significant(percent) }
    // Never rounds up to 100 %.
    if percent < 100 && percent >= 99.95 { return "99.9" }
    let isExtreme = percent == 100 || percent == 0
    return fixed(percent, isExtreme ? 0 : 1)
  }

  /// Percentage with at most two decimals, without trailing zeros, for settings: "95 %".
  static func shortPercent(_ fraction: Double) -> String {
    "\(short(fraction * 100))\u{A0}%"
  }

  static func wholePercent(_ fraction: Double) -> String { shortPercent((100 * fraction).rounded() / 100) }

  /// Formats a p-value with two significant digits.
  package static func probability(_ value: Double) -> String {
    guard value.isFinite else { return nonFinite(value) }
    // A p-value of 0 was too small for a `Double`.
    if value <= 0 { return "<\u{A0}10⁻³⁰⁰" }
    if value < 0.001 { return scientific(value) }
    if value >= 0.995 { return "1.00" }
    if value < 0.01 { return fixed(value, 4) }
    if value < 0.1 { return fixed(value, 3) }
    return fixed(value, 2)
  }

  /// Formats a probability threshold so that its distance from the nearer of 0 and 1 has two significant digits, such
  /// as "0.0012" or "0.9988".
  static func threshold(_ value: Double) -> String {
    guard value > 0.5, value < 1 else { return significant(value) }
    return trimmingTrailingZeros(fixed(value, 1 - Int(log10(1 - value).rounded(.down))))
  }

  /// Formats a number with its sign, for directed effects.
  package static func signed(_ value: Double?, _ decimals: Int = 2) -> String {
    guard let value else { return "–" }
    guard value.isFinite else { return nonFinite(value) }
    let text = fixed(abs(value), decimals)
    if text.allSatisfy({ $0 == "0" || $0 == "." }) { return text }
    return (value < 0 ? "−" : "+") + text
  }

  /// Returns this many significant digits, or all digits before the decimal point if there are more.
  static func significant(_ value: Double, digits: Int = 2) -> String {
    guard value.isFinite else { return nonFinite(value) }
    guard value != 0 else { return "0" }
    let exponent = Int(log10(abs(value)).rounded(.down))
    guard (-4...4).contains(exponent) else { return scientific(value, digits: digits) }
    return trimmingTrailingZeros(fixed(value, max(0, digits - 1 - exponent)))
  }

  /// Formats a setting with all its digits, up to six, so that a reader can repeat the training.
  static func setting(_ value: Double, isScientific: Bool = false) -> String {
    let digits = (2...5).first { Double(String(format: "%.\($0)g", value)) == value } ?? 6
    return isScientific ? scientific(value, digits: digits) : significant(value, digits: digits)
  }

  static func scientific(_ value: Double, digits: Int = 2) -> String {
    guard value.isFinite else { return nonFinite(value) }
    guard value != 0 else { return "0" }
    let parts = String(format: "%.\(digits - 1)e", value).split(separator: "e")
    guard parts.count == 2, let exponent = Int(parts[1]) else { return "\(value)" }
    return "\(parts[0].replacingOccurrences(of: "-", with: "−"))\u{A0}×\u{A0}\(powerOfTen(exponent))"
  }

  static func powerOfTen(_ exponent: Int) -> String {
    let superscripts = Array("⁰¹²³⁴⁵⁶⁷⁸⁹")
    let digits = String(abs(exponent)).compactMap(\.wholeNumberValue).map { superscripts[$0] }
    return "10" + (exponent < 0 ? "⁻" : "") + String(digits)
  }

  private static func trimmingTrailingZeros(_ text: String) -> String {
    guard text.contains(".") else { return text }
    let trimmed = String(text.reversed().drop { $0 == "0" }.drop { $0 == "." }.reversed())
    return trimmed == "-0" ? "0" : trimmed
  }

  private static func nonFinite(_ value: Double) -> String {
    if value.isNaN { return "undefined" }
    return value < 0 ? "−∞" : "∞"
  }
}

package enum MetricUnit: Sendable {
  /// Fraction in 0...1, shown as a percentage; differences are in percentage points.
  case fraction

  case number

  package func text(_ value: Double?) -> String {
    guard let value else { return "–" }
    return self == .fraction ? NumberText.percent(value) : NumberText.significant(value)
  }

  /// Formats an interval, such as "71.2 % to 84.0 %".
  func text(_ interval: ConfidenceInterval?) -> String? {
    interval.map { "\(text($0.lower)) to \(text($0.upper))" }
  }

  /// Formats a value with its interval, such as "77.5 % (71.2 to 84.0)".
  func text(withInterval estimate: Estimate?) -> String {
    text(estimate?.value) + (estimate?.interval.map { " (\(number($0.lower)) to \(number($0.upper)))" } ?? "")
  }

  private func number(_ value: Double) -> String {
    self == .fraction ? NumberText.percentWithoutUnit(value) : NumberText.significant(value)
  }

  /// Two values with just enough digits to distinguish them: "37 %" and "83 %", "99.3 %" and "99.0 %".
  package func texts(_ first: Double, _ second: Double) -> (String, String) {
    guard self == .fraction else { return (text(first), text(second)) }
    for decimals in 0...2 {
      let texts = [first, second].map { NumberText.fixed($0 * 100, decimals) }
      // Shows 0 % and 100 % only for exact values.
      let areExtremesExact = zip([first, second], texts).allSatisfy { (value: Double, text: String) -> Bool in
        let shown = Double(text) ?? 0
        return (value == 0 || shown != 0) && (value == 1 || shown != 100)
      }
      if areExtremesExact, texts[0] != texts[1] || first == second || decimals == 2 {
        return ("\(texts[0])\u{A0}%", "\(texts[1])\u{A0}%")
      }
    }
    // Values so close to 0 % or 100 % need more decimals.
    return (text(first), text(second))
  }
}

extension NumberText {
  /// A difference in a metric's unit with its 95 % interval.
  package struct Difference {
    fileprivate let number: String

    /// What follows the number, with its space; empty for a plain number.
    fileprivate let unit: String

    /// The interval as text, such as "+44.1 to +47.3"; `nil` if there is none.
    package let interval: String?

    /// The difference as a text, such as "+45.8 points".
    package var value: String { number + unit }

    /// The difference with its interval, such as "+45.8 points (+44.1 to +47.3)".
    package var text: String { value + intervalSuffix }

    /// The difference with its interval but without the unit, for a narrow table: "+45.8 (+44.1 to +47.3)".
    var withoutUnit: String { number + intervalSuffix }

    private var intervalSuffix: String { interval.map { " (\($0))" } ?? "" }
  }

  /// Uses enough decimals to show the signs of the difference and its interval, so that rounding can't contradict the
  /// p-value.
  package static func difference(_ value: Double?, _ interval: ConfidenceInterval?, _ unit: MetricUnit) -> Difference {
    guard let value else { return Difference(number: "–", unit: "", interval: nil) }
    let factor = unit == .fraction ? 100.0 : 1
    let ends = interval.map { [$0.lower, $0.upper] } ?? []
    let numbers = ([value] + ends).map { $0 * factor }
    let excludesZero = interval.map { $0.lower > 0 || $0.upper < 0 } ?? true
    let largest = numbers.map(abs).max() ?? 0
    let mustNotRoundToZero = (excludesZero ? numbers : [largest]).filter { $0 != 0 }
    let minDecimals = unit == .fraction ? 1 : 2
    let decimals = (minDecimals...minDecimals + 3).first { decimals in
      mustNotRoundToZero.allSatisfy { abs($0) * pow(10, Double(decimals)) >= 0.5 }
    }

    func text(_ number: Double) -> String {
      guard let decimals else { return (number > 0 ? "+" : "") + scientific(number) }
      return signed(number, decimals)
    }

    // An interval printed with equal bounds would suggest certainty, although it only shows that a few models agree.
    let intervalText = interval.map { interval -> String in
      guard text(numbers[1]) == text(numbers[2]) else { return "\(text(numbers[1])) to \(text(numbers[2]))" }
      let halfWidth = (interval.upper - interval.lower) / 2
      return interval.hasWidth ? "±\(significant(halfWidth * factor))" : "same for all seeds"
    }
    return Difference(number: text(numbers[0]), unit: unit == .fraction ? "\u{A0}points" : "", interval: intervalText)
  }
}
