import Documents

/// A table that fits the width of a terminal.
struct TerminalTable {
  /// The number of columns of a terminal.
  static let width = 100

  /// The maximum number of compared arms: the reference, the chosen arm, and then the best.
  static let maxArmCount = 6

  /// The line above the table; empty for none.
  let title: String

  /// The titles of the columns, and the rows. The most important columns come first.
  let rows: [[String]]

  /// The number of leading columns that are left-aligned.
  let textColumns: Int

  /// The lengths to which the names of the rows and other texts are shortened if the table is too wide.
  private static let maxLengths = (name: 24, other: 32)

  /// Whether the table fits as it is.
  var fits: Bool { Self.fit(TextTable(rows, textColumns: textColumns).lines) }

  /// The title and the rows. If the table is too wide, long texts are shortened, and then the last columns left out.
  var lines: [String] {
    let shortened = rows.map { row in
      row.enumerated().map { Self.shortened($1, to: $0 == 0 ? Self.maxLengths.name : Self.maxLengths.other) }
    }
    let cells = fits ? rows : shortened
    let candidates = (1...cells[0].count).reversed().lazy.map { count in
      TextTable(cells.map { Array($0.prefix(count)) }, textColumns: textColumns).lines
    }
    return title.wrapped(toWidth: Self.width) + (candidates.first(where: Self.fit) ?? [])
  }

  private static func fit(_ lines: [String]) -> Bool {
    lines.allSatisfy { $0.count <= width }
  }

  /// Keeps both ends, since names often differ only in their last words.
  private static func shortened(_ text: String, to length: Int) -> String {
    guard text.count > length else { return text }
    return text.abbreviatedName(toLength: length) ?? "\(text.prefix((length - 1) / 2))…\(text.suffix(length / 2))"
  }
}
