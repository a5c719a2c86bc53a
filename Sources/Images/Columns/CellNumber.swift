import DatasetSources
import Documents
import Foundation

/// A cell with an ordered value: a number, a number with a unit, a date or a time of day.
struct CellNumber {
  /// The number by which the cells of a column are ordered.
  let value: Double

  /// The text under which the value is shown. For a date, the time of day is removed.
  let text: String

  /// Whether the cell is a date or a time.
  var isTime = false

  /// Families of mutually convertible units. Each maps a lowercase unit to its size in the family's base unit. `m` also
  /// means months, as in DICOM ages.
  private static let unitFamilies: [[String: Double]] = [
    ["µm": 0.001, "um": 0.001, "mm": 1, "cm": 10, "m": 1000],
    ["d": 1, "days": 1, "w": 7, "weeks": 7, "m": 30.44, "months": 30.44, "y": 365.25, "years": 365.25],
    ["mg": 0.001, "g": 1, "kg": 1000],
    ["ms": 0.001, "s": 1, "sec": 1, "min": 60, "h": 3600],
  ]

  private static let months = ["jan", "feb", "mar", "apr", "may", "jun", "jul", "aug", "sep", "oct", "nov", "dec"]

  /// Parses the distinct cells of a column together, since a single date may not show whether the day or the month
  /// comes first.
  /// - Returns: one element per cell, which is `nil` if the cell cannot be parsed.
  static func all(in cells: [String]) -> [CellNumber?] {
    let quantities = quantities(in: cells)
    guard quantities.contains(where: { $0 == nil }) else { return quantities }
    let readings = [quantities, dates(in: cells), cells.map(time)]
    // `max` returns the first of several equal elements.
    return readings.max { $0.compactMap(\.self).count < $1.compactMap(\.self).count } ?? []
  }

  /// Parses numbers such as `3.5`, `12 mm` and `045Y`. If the column's units cannot be converted into each other, only
  /// cells with the most frequent unit, or without a unit, are parsed.
  private static func quantities(in cells: [String]) -> [CellNumber?] {
    func digits(of cell: String) -> Substring {
      cell.prefix { $0.isNumber || "+-.,".contains($0) }
    }

    // Most columns of wide tables have no units.
    let plain = cells.compactMap(DecimalNotation(of: cells).number)
    if plain.count == cells.count, plain.allSatisfy(\.isFinite) {
      return zip(plain, cells).map { CellNumber(value: $0, text: $1) }
    }
    let notation = DecimalNotation(of: cells.map { String(digits(of: $0)) })
    let parsed = cells.map { cell -> (number: Double, unit: String)? in
      if let number = notation.number(in: cell) { return number.isFinite ? (number, "") : nil }
      let digits = digits(of: cell)
      let unit = cell[digits.endIndex...].trimmingCharacters(in: .whitespaces).lowercased()
      // A unit may end with an exponent, as `mm2` does.
      guard let number = notation.number(in: String(digits)), number.isFinite, unit.first?.isNumber == false,
        !unit.hasPrefix(":"), !unit.dropLast().contains(where: \.isNumber)
      else { return nil }
      return (number, unit)
    }
    let counts = Dictionary(parsed.compactMap { $0.map { ($0.unit, 1) } }, uniquingKeysWith: +)
    let units = Set(counts.keys).subtracting([""])
    let usual = units.max { (counts[$0, default: 0], $0) < (counts[$1, default: 0], $1) } ?? ""
    // A whole number followed by a single letter that is not a known unit, such as the ward `12B`, is a code and not a
    // quantity.
    let areCodes =
      usual.count == 1 && usual.first?.isLetter == true && !cells.contains { $0.contains(where: ". ,".contains) }
    let sizes = unitFamilies.first { units.isSubset(of: $0.keys) } ?? (areCodes ? [:] : [usual: 1])
    return zip(cells, parsed).map { cell, quantity in
      // A number without a unit is assumed to have the column's most frequent unit.
      guard let (number, unit) = quantity, let size = sizes[unit.isEmpty ? usual : unit] ?? (units.isEmpty ? 1 : nil)
      else { return nil }
      return CellNumber(value: number * size, text: cell)
    }
  }

  /// Reads dates such as `2021-03-04`, `04.03.2021`, `3/4/21`, `4 Mar 2021`, `March 4, 2021` and `2021-03`.
  private static func dates(in cells: [String]) -> [CellNumber?] {
    let texts = cells.map(withoutTime)
    let parts = texts.map { $0.lowercased().split { " ,./-".contains($0) } }
    let areDaysFirst = parts.contains { $0.count == 3 && $0[0].count == 2 && Int($0[0]) ?? 0 > 12 }
    let areMonthsFirst = parts.contains { $0.count == 3 && Int($0[1]) ?? 0 > 12 }
    return zip(texts, parts).map { text, parts in
      // If no date shows whether day or month comes first, dates with slashes are read as American (month first).
      let isMonthFirst = !areDaysFirst && (areMonthsFirst || text.contains("/"))
      return dayNumber(of: parts, isMonthFirst: isMonthFirst).map {
        CellNumber(value: Double($0), text: text, isTime: true)
      }
    }
  }

  /// Returns a date as a number such as 20210304; `nil` if the parts are no date.
  private static func dayNumber(of parts: [Substring], isMonthFirst: Bool) -> Int? {
    let namedMonth = parts.lazy.compactMap { part in months.firstIndex { part.hasPrefix($0) } }.first
    var numbers = parts.compactMap { $0.count <= 4 ? Int($0) : nil }
    guard (2...3).contains(parts.count), numbers.count == parts.count - (namedMonth == nil ? 0 : 1),
      parts.count == 3 || namedMonth != nil || numbers.contains(where: { $0 > 1000 })
    else { return nil }
    let isYearFirst = numbers[0] > 31
    let year = isYearFirst ? numbers.removeFirst() : numbers.removeLast()
    let month =
      namedMonth.map { $0 + 1 } ?? (isYearFirst || isMonthFirst ? numbers.removeFirst() : numbers.removeLast())
    let day = numbers.first ?? 1
    guard (1...12).contains(month), (1...31).contains(day) else { return nil }
    // Two-digit years are mapped to 1969 through 2068, as in POSIX.
    let century = year >= 100 ? 0 : year >= 69 ? 1900 : 2000
    return 10_000 * (century + year) + 100 * month + day
  }

  /// Removes a trailing time of day, such as `T14:30:00` or ` 2:30 PM`, from a date.
  private static func withoutTime(_ cell: String) -> String {
    guard let colon = cell.firstIndex(of: ":") else { return cell }
    return String(cell[..<(cell[..<colon].lastIndex { !$0.isNumber } ?? cell.startIndex)])
  }

  /// Reads a time of day such as `14:30`, `14:30:15` or `2:30 PM`.
  private static func time(_ cell: String) -> CellNumber? {
    let clock = cell.prefix { $0.isNumber || ":.".contains($0) }
    let half = cell[clock.endIndex...].lowercased().filter(\.isLetter)
    let parts = clock.split(separator: ":")
    var numbers = parts.compactMap { Double($0) }
    guard (2...3).contains(parts.count), numbers.count == parts.count, ["", "am", "pm"].contains(half) else {
      return nil
    }
    if !half.isEmpty { numbers[0] = numbers[0].truncatingRemainder(dividingBy: 12) + (half == "pm" ? 12 : 0) }
    return CellNumber(value: zip(numbers, [3600, 60, 1]).reduce(0) { $0 + $1.0 * $1.1 }, text: cell, isTime: true)
  }
}
