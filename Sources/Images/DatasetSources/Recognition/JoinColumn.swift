import Documents
import Foundation

/// A table column whose cells occur at the same position in the paths of images, so that it can be the join key.
struct JoinColumn {
  /// The maximum number of tables that are tried. A folder with more, such as one per image, is not searched.
  static let maxTables = 20

  /// The minimum number of cells that must match paths. Fewer could match by chance.
  private static let minMatches = 4

  let table: CSVTable
  let column: Int

  /// The part of each path that occurs in the column; `nil` if the table has no such row.
  let values: [String?]

  private let matchCount: Int

  var name: String { table.columns[column] }

  var matchedValues: [String] { values.compactMap(\.self) }

  /// Finds the column that joins the most images to a table which may have their classes.
  static func find(for paths: [String], in files: [String]) -> JoinColumn? {
    guard (1...maxTables).contains(files.count) else { return nil }
    let parts = PathPart.all(in: paths)
    let tables = files.compactMap { try? CSVTable.read($0) }
    let best: JoinColumn? = tables.reduce(nil) { bestColumn(in: $1, betterThan: $0, parts: parts, paths: paths) }
    // If the first row matches an image as well, the table has no header.
    guard let best, let table = try? CSVTable.read(best.table.file, isHeader: { _ in false }) else { return best }
    return bestColumn(in: table, betterThan: best, parts: parts, paths: paths)
  }

  /// Returns the column whose cells match one of the `parts` of the paths most often, or `previous` if none beats it.
  private static func bestColumn(
    in table: CSVTable, betterThan previous: JoinColumn?, parts: [PathPart], paths: [String]
  ) -> JoinColumn? {
    var best = previous
    let isCovered = pathsCovered(by: table.file, among: paths)
    for column in table.columns.indices where !table.columns[column].isEmpty {
      let cells = Set(table.rows.map { Spelling.normalizedID(trimmed($0.cells[column])) })
      for part in parts {
        let minCount = best.map { $0.matchCount + 1 } ?? minMatches
        guard let matchCount = part.matchCount(with: cells, atLeast: minCount) else { continue }
        let values = zip(part.values, isCovered).map { value, isCovered in
          value.flatMap { isCovered && cells.contains(Spelling.normalizedID($0)) ? $0 : nil }
        }
        let candidate = JoinColumn(table: table, column: column, values: values, matchCount: matchCount)
        if !candidate.classColumns.isEmpty { best = candidate }
      }
    }
    return best
  }

  /// Returns whether a table applies to each path. For example, `labels of set 1.csv` applies only to `set 1/`.
  private static func pathsCovered(by table: String, among paths: [String]) -> [Bool] {
    let name = PathWords(NSString(string: table).deletingPathExtension).name
    let isMentioned = paths.map { PathWords($0).folders.contains { !$0.isEmpty && name.contains($0) } }
    return isMentioned.contains(true) ? isMentioned : paths.map { _ in true }
  }

  /// The names of the columns that can be the class of the joined images.
  private var classColumns: [String] {
    let keys = Set(matchedValues.map(Spelling.normalizedID))
    let rows = table.rows.filter { keys.contains(Spelling.normalizedID(trimmed($0.cells[column]))) }
    let patients = rows.map { $0.cells[column] }
    return table.columns.enumerated().filter { index, name in
      guard index != column, !name.isEmpty else { return false }
      let values = FieldValues(values: rows.map { trimmed($0.cells[index]) })
      return values.canBeClass(patients: patients, allowsManyNumbers: TableColumns.isAlias(name, for: "label"))
    }.map(\.element)
  }

  /// Returns `patient` or `id` as the role of the path field that this column matches.
  func role(isInFolder: Bool, hasVolumes: Bool) -> FieldRoles.Role {
    let imagesPerValue = Double(matchedValues.count) / Double(Set(matchedValues).count)
    // The whole name of a file is never proposed as its patient.
    guard isInFolder || imagesPerValue > 1 else { return .id }
    return TableColumns.isAlias(name, for: "patient") || hasVolumes || imagesPerValue > 1.5 ? .patient : .id
  }

  /// Returns the table, joined on a field. It supplies the patient and the site unless the paths have them, and the
  /// label if one column clearly is the class: the only other column, or the only one with a name such as `label`.
  func tableSource(joinedOn field: String, pathFields: Set<String>) -> TableSource {
    var columns = [field: name]
    let patient = TableColumns.suggestion(for: "patient", among: table.columns)
    let site = table.columns.firstIndex { PatientWords.sites.contains($0.lowercased()) }
    for (field, index) in [("patient", patient), ("site", site)] where !pathFields.contains(field) && index != column {
      columns[field] = index.map { table.columns[$0] }
    }
    let labels = classColumns.filter { table.columns.count == 2 || TableColumns.isAlias($0, for: "label") }
    if labels.count == 1 { columns["label"] = labels[0] }
    return TableSource(.csv(table.file), columns: columns)
  }
}

/// The text at one position in all paths: a range of words in a folder name or in the file name.
private struct PathPart {
  private struct Position: Hashable {
    var level: Int
    var firstWord: Int

    /// The index of the last word, or `Int.max` for the end of the name.
    var lastWord: Int

    /// A key that sorts outer folders first, then from left to right, and then longer texts first.
    var priority: (Int, Int, Int) { (level, firstWord, -lastWord) }
  }

  /// Identifiers start within the first words of a name, and have only a few words or extend to the end of the name.
  private static let maxStartWords = 8
  private static let maxWords = 6

  /// The text in each path; `nil` if the path is too short.
  let values: [String?]

  private let keys: Set<String>

  static func all(in paths: [String]) -> [PathPart] {
    let texts = paths.map(texts(in:))
    return Set(texts.flatMap(\.keys)).sorted { $0.priority < $1.priority }.map { position in
      let values = texts.map { $0[position] }
      return PathPart(values: values, keys: Set(values.compactMap { $0.map(Spelling.normalizedID) }))
    }
  }

  private static func texts(in path: String) -> [Position: String] {
    var texts: [Position: String] = [:]
    for (level, name) in ImageFileName(path).stem.split(separator: "/").map(Array.init).enumerated() {
      let starts = name.indices.filter { $0 == 0 || PathTemplate.isBoundary(name[$0 - 1], name[$0]) }
      let tokens = zip(starts, starts.dropFirst() + [name.count]).map { $0..<$1 }
      let words = tokens.filter { name[$0.lowerBound].isLetter || name[$0.lowerBound].isNumber }
      for first in words.indices.prefix(maxStartWords) {
        let rest = name[words[first].lowerBound...]
        texts[Position(level: level, firstWord: first, lastWord: .max)] = String(rest)
        for last in words.indices[first...].prefix(maxWords) {
          texts[Position(level: level, firstWord: first, lastWord: last)] = String(rest[..<words[last].upperBound])
        }
      }
    }
    return texts
  }

  /// Returns the number of distinct texts that are among some cells. A numeric column can match a few by accident, so
  /// the result is `nil` unless they are half of the texts or 90 % of the cells.
  func matchCount(with cells: Set<String>, atLeast minCount: Int) -> Int? {
    guard min(keys.count, cells.count) >= minCount else { return nil }
    let count = keys.count(where: cells.contains)
    return count >= minCount && (2 * count >= keys.count || 10 * count >= 9 * cells.count) ? count : nil
  }
}
