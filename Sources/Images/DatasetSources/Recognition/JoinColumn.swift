import Documents
import Foundation

/// A table column whose cells occur at the same position in the paths of images, so that it can be the join key.
struct JoinColumn {
  /// The maximum number of tables that are tried. A folder with more, such as one per image, is not searched.
  static let maxTables = 20

  /// The average number of images per cell above which the cells are patients. A few repeats may be accidental.
  private static let maxImagesPerID = 1.5

  let table: CSVTable
  let column: Int

  /// The part of each path that occurs in the column; `nil` if the table has no such row.
  let values: [String?]

  /// The number of distinct cells that occur in the paths, by which columns are ranked.
  private let distinctMatchCount: Int

  var name: String { table.columns[column] }

  var matchedValues: [String] { values.compactMap(\.self) }

  /// Finds the column with the most matches in the paths, among tables that could have a label column.
  static func find(for paths: [String], inTables files: [String]) -> JoinColumn? {
    guard (1...maxTables).contains(files.count) else { return nil }
    let parts = PathPart.all(in: paths)
    let all = files.compactMap { try? CSVTable.read($0) }.flatMap { candidates(in: $0, parts: parts, paths: paths) }
    guard let best = strongest(of: all) else { return nil }
    // If the first row matches an image as well, the table has no header.
    guard let table = try? CSVTable.read(best.table.file, isHeader: { _ in false }) else { return best }
    return strongest(of: [best] + candidates(in: table, parts: parts, paths: paths))
  }

  /// Returns the candidate with the most matches whose table could have a label column. In a tie, the first wins.
  private static func strongest(of candidates: [JoinColumn]) -> JoinColumn? {
    candidates.sorted { $0.distinctMatchCount > $1.distinctMatchCount }.first { !$0.labelCandidates.isEmpty }
  }

  /// Returns a candidate for each column and each of the `parts` of the paths that matches its cells.
  private static func candidates(in table: CSVTable, parts: [PathPart], paths: [String]) -> [JoinColumn] {
    let isCovered = pathsCovered(by: table.file, among: paths)
    return table.namedColumns.flatMap { column in
      let cells = Set(table.rows.map { TextNormalization.normalizedID(trimmed($0.cells[column])) })
      return parts.compactMap { part -> JoinColumn? in
        guard let count = part.matchCount(with: cells) else { return nil }
        let values = zip(part.values, isCovered).map { value, isCovered in
          value.flatMap { isCovered && cells.contains(TextNormalization.normalizedID($0)) ? $0 : nil }
        }
        return JoinColumn(table: table, column: column, values: values, distinctMatchCount: count)
      }
    }
  }

  /// Returns whether a table applies to each path. For example, `labels of set 1.csv` applies only to `set 1/`.
  private static func pathsCovered(by table: String, among paths: [String]) -> [Bool] {
    let name = PathWords(NSString(string: table).deletingPathExtension).name
    let isMentioned = paths.map { PathWords($0).folders.contains { !$0.isEmpty && name.contains($0) } }
    return isMentioned.contains(true) ? isMentioned : paths.map { _ in true }
  }

  /// The names of the columns that could be the label of the joined images.
  private var labelCandidates: [String] {
    let keys = Set(matchedValues.map(TextNormalization.normalizedID))
    let rows = table.rows.filter { keys.contains(TextNormalization.normalizedID(trimmed($0.cells[column]))) }
    let patients = rows.map { $0.cells[column] }
    return table.namedColumns.filter { $0 != column }.compactMap { index in
      let values = FieldValues(values: rows.map { trimmed($0.cells[index]) })
      let isAlias = TableColumns.isAlias(table.columns[index], for: FieldName.label)
      return values.canBeClass(patients: patients, allowsManyNumbers: isAlias) ? table.columns[index] : nil
    }
  }

  /// Returns the role of the matched path field: `patient` if its name, volumes or repeats suggest so, or else `id`.
  func role(isInFolder: Bool, hasVolumes: Bool) -> String {
    let imagesPerValue = Double(matchedValues.count) / Double(Set(matchedValues).count)
    // The whole name of a file is never proposed as its patient.
    guard isInFolder || imagesPerValue > 1 else { return FieldName.id }
    if TableColumns.isAlias(name, for: FieldName.patient) { return FieldName.patient }
    return hasVolumes || imagesPerValue > Self.maxImagesPerID ? FieldName.patient : FieldName.id
  }

  /// Returns the table, joined on a field. It supplies the patient and the site unless the paths have them, and the
  /// label if one column clearly is the class: the only other column, or the only one with a name such as `label`.
  func tableSource(joinedOn key: String, pathFields: Set<String>) -> TableSource {
    var columns = [key: name]
    let patient = TableColumns.suggestion(for: FieldName.patient, among: table.columns)
    let site = table.columns.firstIndex { PathKeywords.sites.contains($0.lowercased()) }
    for (field, index) in [FieldName.patient: patient, FieldName.site: site] where !pathFields.contains(field) {
      if index != column { columns[field] = index.map { table.columns[$0] } }
    }
    let labels = labelCandidates.filter { table.columns.count == 2 || TableColumns.isAlias($0, for: FieldName.label) }
    if labels.count == 1 { columns[FieldName.label] = labels[0] }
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
    var sortKey: (Int, Int, Int) { (level, firstWord, -lastWord) }
  }

  /// Identifiers start within the first words of a name, and have only a few words or extend to the end of the name.
  private static let maxStartWords = 8
  private static let maxWords = 6

  /// The minimum number of cells that must match paths. Fewer could match by chance.
  private static let minMatches = 4

  /// The text in each path; `nil` if the path is too short.
  let values: [String?]

  private let keys: Set<String>

  static func all(in paths: [String]) -> [PathPart] {
    let texts = paths.map(texts(in:))
    return Set(texts.flatMap(\.keys)).sorted { $0.sortKey < $1.sortKey }.map { position in
      let values = texts.map { $0[position] }
      return PathPart(values: values, keys: Set(values.compactMap { $0.map(TextNormalization.normalizedID) }))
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
  /// the result is `nil` unless at least half of the distinct texts, or 90 % of the cells, match.
  func matchCount(with cells: Set<String>) -> Int? {
    let count = keys.intersection(cells).count
    let isSubstantial = 2 * count >= keys.count || 10 * count >= 9 * cells.count
    return count >= Self.minMatches && isSubstantial ? count : nil
  }
}
