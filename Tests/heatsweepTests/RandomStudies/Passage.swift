import Foundation
import Search
import Studies

/// Some sentences of a methods section, and what they say wrongly about the arm of a trial.
struct Passage {
  let text: String
  let arm: Arm
  private(set) var errors: [String] = []

  init(_ sentences: [String], about arm: Arm) {
    text = sentences.joined(separator: "; ")
    self.arm = arm
  }

  /// Returns a text in lowercase, with plain spaces, and with `1.5e-3` for `1.5 × 10⁻³`.
  static func plainText(_ text: String) -> String {
    let plain = Dictionary(uniqueKeysWithValues: zip("\u{A0}⁻⁰¹²³⁴⁵⁶⁷⁸⁹", " -0123456789"))
    return String(text.lowercased().replacing("\u{A0}×\u{A0}10", with: "e").map { plain[$0] ?? $0 })
  }

  /// Whether all that is said must hold for the trial. The sentences about a search also cover other trials.
  private var isFixed: Bool { arm.searchSpace.dimensions.allSatisfy { $0.name == "learning_rate" } }

  func samples(_ field: String) -> Bool {
    !arm.dimensions(within: field).isEmpty
  }

  /// Expects a phrase if it holds, and otherwise its absence.
  mutating func expect(_ phrase: String, if holds: Bool = true) {
    guard holds || isFixed, text.contains(phrase) != holds else { return }
    errors.append("“\(phrase)” is \(holds ? "missing" : "false")")
  }

  /// Expects a value after a phrase, or the range from which its field is sampled. A value of 0 may be left out.
  mutating func expect(_ value: Double, of field: String = "", after phrase: String) {
    expect(value, of: field, atStartOf: text.components(separatedBy: phrase).dropFirst().first ?? "")
  }

  mutating func expect(_ value: Double, of field: String, atStartOf clause: String) {
    let stated = Self.numbers(atStartOf: clause)
    let distribution = arm.dimensions(within: field).first?.distribution
    let isTrue =
      if let bounds = distribution?.bounds {
        stated == [bounds.lowerBound, bounds.upperBound]
      } else if isFixed, distribution == nil {
        stated.count <= 1 && Self.areEqual(stated.first ?? 0, value)
      } else {
        value == 0 || stated.contains { Self.areEqual($0, value) }
      }
    if !isTrue { errors.append("“\(clause.prefix(40))” does not state \(field) \(value)") }
  }

  /// Expects a phrase once for each value, which follows it.
  mutating func expect(each values: [Double], after phrase: String) {
    let stated = text.components(separatedBy: phrase).dropFirst().flatMap(Self.numbers)
    let isTrue = isFixed ? stated == values : values.allSatisfy(stated.contains)
    if !isTrue { errors.append("“\(phrase)” states \(stated) instead of \(values)") }
  }

  /// Returns the numbers before the next punctuation mark or unit.
  private static func numbers(atStartOf clause: String) -> [Double] {
    let words = clause.prefix { !",;()%°".contains($0) }.split(separator: " ")
    return words.compactMap { Double($0.hasSuffix(".") ? $0.dropLast() : $0) }
  }

  private static func areEqual(_ stated: Double, _ value: Double) -> Bool {
    abs(stated - value) <= 1e-5 * value
  }
}
