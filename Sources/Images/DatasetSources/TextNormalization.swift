import Documents
import Images

/// Normalizes cell values and parts of paths, so that different spellings of a value or a patient compare equal.
package enum TextNormalization {
  /// The words for a missing value in a column, in lower case. Classes use a shorter list: `unknown` can be a class.
  private static let missingValues = ClassName.missingValues.union([
    "?", "missing", "n.a", "n.a.", "not available", "not known", "undefined", "unk", "unknown",
  ])

  private static let missingValuesWithoutSpaces = Set(missingValues.map { $0.replacing(" ", with: "") })

  /// Additional words for a missing patient. In other columns, `none` and `-` are ordinary values.
  private static let missingPatients: Set = ["-", "--", "-1", ".", "anonymized", "anonymous", "nil", "none"]

  /// Returns the same text for `Yes`, `yes` and `Y`, or for `1` and `1.0`; `nil` if the value is missing.
  package static func normalizedValue(_ text: String) -> String? {
    // Most cells of wide tables are integers.
    if let number = UInt32(text), text.first != "+" { return "\(number)" }
    let content = trimmed(text).lowercased()
    // Spaces and underscores are dropped, except between digits, so that the codes `1_12` and `11_2` stay distinct.
    let words = withoutZeroPadding(content).split { $0 == " " || $0 == "_" }
    let joined = words.reduce(into: "") { text, word in
      if text.last?.isNumber == true, word.first?.isNumber == true { text += " " }
      text += word
    }
    guard !missingValuesWithoutSpaces.contains(joined) else { return nil }
    return ["y": "yes", "n": "no"][joined] ?? joined
  }

  /// Returns the same text for `P7` and `p007`; `nil` if the name stands for a missing value.
  package static func normalizedPatient(_ name: String) -> String? {
    let content = trimmed(name).lowercased()
    return missingValues.contains(content) || missingPatients.contains(content) ? nil : withoutZeroPadding(content)
  }

  /// Returns the form in which IDs in paths and in table cells are compared: `007`, `7.0` and `scans/7.png` give `7`.
  /// Unlike values and patients, IDs keep their case, and their zeros after a prefix: `p7` and `P007` can be two files.
  static func normalizedID(_ value: String) -> String {
    let file = ImageFileName(value)
    let text = file.fileExtension == nil ? value[...] : file.stem.split { $0 == "/" || $0 == "\\" }.last ?? ""
    if let number = wholeNumber(String(text)) { return "\(number)" }
    // Names of splits are unified too, so that the folder `val` matches the cell `validation`.
    return DatasetSplit(name: value)?.rawValue ?? String(text)
  }

  /// Returns 7 for `007` and `7.00`.
  static func wholeNumber(_ text: String) -> UInt? { UInt(text.dropLast(zeroFractionLength(of: text))) }

  /// Whether two paths have a name or a folder, counted from their ends, that differs only in capitals.
  static func differInCapitals(_ first: String, _ second: String) -> Bool {
    let names = [first, second].map { ImageFileName($0).stem.split { $0 == "/" || $0 == "\\" }.reversed() }
    return zip(names[0], names[1]).contains { $0 != $1 && $0.lowercased() == $1.lowercased() }
  }

  /// Removes leading zeros and a trailing `.0` from the number at the end of a text. Other decimals are kept, since
  /// `2.1`, `2.10` and `2.01` may be different versions or codes.
  private static func withoutZeroPadding(_ text: String) -> String {
    let rest = text.dropLast(zeroFractionLength(of: text))
    let digits = rest.suffix(rest.reversed().prefix(while: \.isNumber).count)
    let prefix = rest.dropLast(digits.count)
    // Digits after a point or a comma are decimals, whose zeros matter. The last digit stays, so that `00` gives `0`.
    guard let lastDigit = digits.last, prefix.last != ".", prefix.last != "," else { return text }
    return "\(prefix)\(digits.dropLast().drop { $0 == "0" })\(lastDigit)"
  }

  /// Returns the length of a suffix such as `.0` or `.00` that follows a digit; 0 if there is none.
  private static func zeroFractionLength(of text: String) -> Int {
    guard let point = text.lastIndex(of: "."), text[..<point].last?.isNumber == true else { return 0 }
    return text[point...].dropFirst().allSatisfy { $0 == "0" } ? text[point...].count : 0
  }
}
