import Foundation

/// The decimal mark of a column, without which `1,200` could be 1200 or 1.2.
package struct DecimalNotation {
  /// `nil` if the cells do not tell it.
  private let mark: Character?

  /// Takes the mark from the cells that are numbers with only one of both, such as `0,5` and `1,200.5`.
  /// - Parameter isOfWorkbook: its numbers are read with a decimal point, whatever its author sees.
  package init(of cells: [String], isOfWorkbook: Bool = false) {
    let marks = cells.lazy.map(Self.readings).filter { $0.count == 1 }.compactMap(\.keys.first)
    // `1.200` beside `800` is doubtful, but not beside `1.350` alone. One stray `12.5` does not decide for many such.
    let integerCount = cells.count { Int($0) != nil }
    let doubtCount = integerCount == 0 ? 0 : min(integerCount, cells.count(where: Self.isAmbiguous))
    let isDoubtful = marks.prefix(doubtCount).count < doubtCount
    if cells.contains(where: { $0.utf8.contains(UInt8(ascii: ",")) }) {
      mark = Set(marks).count == 1 && !isDoubtful ? marks.first : nil
    } else {
      mark = isOfWorkbook ? "." : isDoubtful ? nil : marks.first ?? "."
    }
  }

  /// Returns `nil` if a cell is no number, or is ambiguous.
  package func number(in cell: String) -> Double? {
    if mark == ".", !cell.utf8.contains(UInt8(ascii: ",")), let plain = decimalNumber(cell) { return plain }
    let readings = Self.readings(of: cell)
    if readings.isEmpty { return decimalNumber(cell) }
    return Set(readings.values).count == 1 ? readings.values.first : mark.flatMap { readings[$0] }
  }

  package static func isAmbiguous(_ cell: String) -> Bool {
    let hasThreeDecimals = cell.utf8.dropLast(3).last.map(".,".utf8.contains) == true
    return hasThreeDecimals && cell.utf8.count <= "-999,999".count && Set(readings(of: cell).values).count > 1
  }

  /// Returns the value with each decimal mark that fits; none for a cell without any separator.
  private static func readings(of cell: String) -> [Character: Double] {
    guard Int(cell) == nil, cell.utf8.count <= 40, cell.contains(where: ".,\(spaces)".contains) else { return [:] }
    // Splitting is slow, and a wide table has a million numbers such as `3.25` and `3.250`.
    if strspn(cell, "0123456789.-") == cell.utf8.count, let number = Double(cell) {
      let halves = cell.utf8.split(separator: UInt8(ascii: "."), omittingEmptySubsequences: false)
      let mayBeThousands = halves.last?.count == 3 && (1..<1000).contains(abs(number))
      return mayBeThousands ? [".": number, ",": (1000 * number).rounded()] : [".": number]
    }
    let pairs: [(mark: Character, separators: String)] = [(".", ",\(spaces)"), (",", ".\(spaces)")]
    return pairs.reduce(into: [:]) { values, pair in
      let parts = cell.split(separator: pair.mark, maxSplits: 1, omittingEmptySubsequences: false)
      let groups = parts[0].split(omittingEmptySubsequences: false, whereSeparator: pair.separators.contains)
      let areThousands =
        (1...999).contains(Int(groups[0])?.magnitude ?? 0) && groups.dropFirst().allSatisfy { $0.count == 3 }
      guard groups.count == 1 || areThousands, !parts.dropFirst().contains(where: { $0.contains(",") }) else { return }
      values[pair.mark] = decimalNumber(([groups.joined()] + parts.dropFirst().map(String.init)).joined(separator: "."))
    }
  }

  /// The other characters that separate thousands.
  private static let spaces = " \u{A0}\u{202F}'’"
}
