import Documents
import Foundation

/// A column of a table whose cells occur at the same position in the paths of images.
struct TableKey {
  /// A part of a name or a folder, by the indices of its first and its last word; `nil` for the end of the name.
  private struct Span: Hashable {
    var level: Int
    var first: Int
    var last: Int?
  }

  /// Folders with more tables have them for other purposes, such as one per image.
  static let maxTables = 20

  /// The minimum number of cells that must match paths. Fewer could match by chance.
  private static let minMatches = 4

  let table: CSVTable
  let column: Int

  /// The part of each path that occurs in the column; `nil` if the table has no such row.
  let values: [String?]

  private let matchCount: Int

  /// Finds the key that joins most images to a table which may have their classes.
  static func best(for paths: [String], tables: [String]) -> TableKey? {
    guard (1...maxTables).contains(tables.count) else { return nil }
    var spans: [Span: [String?]] = [:]
    for (index, path) in paths.enumerated() {
      for (span, text) in Self.spans(in: path) {
        spans[span, default: [String?](repeating: nil, count: paths.count)][index] = text
      }
    }
    // Of equal keys, the one in the outermost folder and with the longest text is taken.
    let ordered = spans.sorted { first, second in
      (first.key.level, first.key.first, second.key.last ?? .max) < (
        second.key.level, second.key.first, first.key.last ?? .max
      )
    }.map { (values: $0.value, keys: Set($0.value.compactMap { $0.map(FieldTable.key) })) }
    let best = Self.best(among: ordered, paths: paths, tables: tables.compactMap { try? FieldTable.read($0) })
    // If the first row names an image as well, the table has no header.
    guard let best, let table = try? FieldTable.read(best.table.file, isHeader: { _ in false }),
      let other = Self.best(among: ordered, paths: paths, tables: [table]), other.matchCount > best.matchCount
    else { return best }
    return other
  }

  /// - Parameter ordered: for each part of the paths, its text in each path, and the keys of these texts.
  private static func best(
    among ordered: [(values: [String?], keys: Set<String>)], paths: [String], tables: [CSVTable]
  ) -> TableKey? {
    var best: TableKey?
    for table in tables {
      let isInScope = scope(of: table.file, among: paths)
      for column in table.columns.indices where !table.columns[column].isEmpty {
        let cells = Set(table.rows.map { FieldTable.key(trimmed($0.cells[column])) })
        for (values, keys) in ordered where min(keys.count, cells.count) > best?.matchCount ?? 0 {
          let matchCount = keys.count(where: cells.contains)
          // Measurements recur, and agree with a few numbers in names by chance.
          let isMost = 2 * matchCount >= keys.count || 10 * matchCount >= 9 * cells.count
          guard matchCount >= minMatches, isMost, matchCount > best?.matchCount ?? 0 else { continue }
          let listed = zip(values, isInScope).map { value, isInScope in
            value.flatMap { isInScope && cells.contains(FieldTable.key($0)) ? $0 : nil }
          }
          let key = TableKey(table: table, column: column, values: listed, matchCount: matchCount)
          if !key.classColumns.isEmpty { best = key }
        }
      }
    }
    return best
  }

  /// Returns whether a table can describe each path. For example, `labels of set 1.csv` is only about the folder
  /// `set 1`.
  private static func scope(of table: String, among paths: [String]) -> [Bool] {
    let name = PathWords(NSString(string: table).deletingPathExtension).name
    let isNamed = paths.map { PathWords($0).folders.contains { !$0.isEmpty && name.contains($0) } }
    return isNamed.contains(true) ? isNamed : paths.map { _ in true }
  }

  private static func spans(in path: String) -> [(Span, String)] {
    ImageFileName(path).stem.split(separator: "/").enumerated().flatMap { level, name in
      let characters = Array(name)
      let starts = characters.indices.filter { $0 == 0 || PathTemplate.isBoundary(characters[$0 - 1], characters[$0]) }
      let words = zip(starts, starts.dropFirst() + [characters.count]).filter { start, _ in
        characters[start].isLetter || characters[start].isNumber
      }
      // Identifiers have a few words, or reach to the end of the name.
      return words.indices.prefix(8).flatMap { first in
        let parts = words.indices[first...].prefix(6).map { last in
          (Span(level: level, first: first, last: last), String(characters[words[first].0..<words[last].1]))
        }
        return parts + [(Span(level: level, first: first, last: nil), String(characters[words[first].0...]))]
      }
    }
  }

  /// The names of the columns that can be the class of the joined images.
  var classColumns: [String] {
    let keys = Set(values.compactMap { $0.map(FieldTable.key) })
    let rows = table.rows.filter { keys.contains(FieldTable.key(trimmed($0.cells[column]))) }
    let patients = rows.map { Optional($0.cells[column]) }
    return table.columns.indices.filter { other in
      let isCommon = TableColumns.isCommon(table.columns[other], for: "label")
      return other != column && !table.columns[other].isEmpty
        && FieldValues(values: rows.map { trimmed($0.cells[other]) }).canBeClass(
          patients: patients, allowsManyNumbers: isCommon)
    }.map { table.columns[$0] }
  }

  /// The column that is clearly the class: the only other one, or the only candidate with a common name for it.
  var classColumn: String? {
    let candidates = classColumns
    let named = table.columns.count == 2 ? candidates : candidates.filter { TableColumns.isCommon($0, for: "label") }
    return named.count == 1 ? named[0] : nil
  }
}
