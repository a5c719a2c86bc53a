import Documents
import Foundation

/// A table column whose cells occur at the same position in the paths of images, so that it can be the join key: for
/// example, a column with `7` and `8` for `img_07.png` and `img_08.png`. Both sides are compared as normalized IDs.
struct JoinColumn {
  /// The average number of images per ID above which it is taken to be a patient's. A few repeats may be accidental.
  private static let maxImagesPerID = 1.5

  let table: CSVTable
  let column: Int

  /// For each path, the substring that occurs in the column; `nil` if the table has no row for the path.
  let matches: [String?]

  /// The number of distinct IDs that occur both in the column and in the paths.
  private let distinctMatchCount: Int

  var name: String { table.columns[column] }

  var matchedValues: [String] { matches.compactMap(\.self) }

  /// Returns the column of a table that has the most matches in the paths, and each column that has nearly as many but
  /// gives the images other rows. That happens if both the images and the rows are numbered from 1.
  /// - Parameter parts: `PathPart.all(in: paths)`.
  static func all(for paths: [String], parts: [PathPart], inTable file: String) -> [JoinColumn] {
    // If the first row matches an image as well, the table has no header.
    let tables = [true, false].compactMap { isHeader in try? CSVTable.read(file) { _ in isHeader } }
    let found = tables.filter { $0.columns.count > 1 }.flatMap { candidates(in: $0, parts: parts, paths: paths) }
    guard let best = found.max(by: { $0.distinctMatchCount < $1.distinctMatchCount }) else { return [] }
    let rivals = found.filter {
      $0.table.hasHeader == best.table.hasHeader && isComparable($0.distinctMatchCount, to: best.distinctMatchCount)
        && $0.contradicts(best)
    }
    return ([best] + rivals).uniqued(by: \.column)
  }

  /// Returns whether a column that matches `count` images may be the join key, although another one matches
  /// `otherCount`. Two thirds as many matches suffice, since the true key may lack some images. The headers are
  /// ignored, since even a column called `image_no` may only number the rows.
  static func isComparable(_ count: Int, to otherCount: Int) -> Bool {
    3 * count > 2 * otherCount
  }

  /// Returns whether joining by this column gives most images another row than joining by `other` does. Both columns
  /// belong to the same table.
  private func contradicts(_ other: JoinColumn) -> Bool {
    let rows = Set(table.rows.map { row in [column, other.column].map { Self.id(inCell: row.cells[$0]) } })
    let pairs = zip(matches, other.matches).map { [$0, $1].compactMap { $0.map(TextNormalization.normalizedID) } }
    return 2 * pairs.count(where: rows.contains) < matchedValues.count
  }

  /// Returns a candidate for each column and each of the `parts` of the paths that matches its cells.
  private static func candidates(in table: CSVTable, parts: [PathPart], paths: [String]) -> [JoinColumn] {
    let applies = tableApplies(table.file, to: paths)
    let applicableParts = applies.contains(false) ? parts.map { $0.restricted(to: applies) } : parts
    return table.namedColumns.flatMap { column in
      let ids = Set(table.rows.map { id(inCell: $0.cells[column]) })
      return applicableParts.compactMap { part -> JoinColumn? in
        guard let count = part.matchCount(with: ids) else { return nil }
        return JoinColumn(table: table, column: column, matches: part.substrings(among: ids), distinctMatchCount: count)
      }
    }
  }

  private static func id(inCell cell: String) -> String {
    TextNormalization.normalizedID(trimmed(cell))
  }

  /// Returns whether a table applies to each path. A table that is named after a folder, as `labels of set 1.csv` is
  /// after `set 1/`, applies only to that folder. Any other applies to all paths.
  private static func tableApplies(_ table: String, to paths: [String]) -> [Bool] {
    let name = PathWords(NSString(string: table).deletingPathExtension).name
    let isMentioned = paths.map { PathWords($0).folders.contains { !$0.isEmpty && name.contains($0) } }
    return isMentioned.contains(true) ? isMentioned : paths.map { _ in true }
  }

  /// Whether the column identifies patients rather than single images.
  /// - Parameters:
  ///   - isInFolder: whether the matches are in the names of folders.
  ///   - hasVolumes: whether the images are 3D, of which a patient usually has one.
  func identifiesPatients(isInFolder: Bool, hasVolumes: Bool) -> Bool {
    let imagesPerID = Double(matchedValues.count) / Double(Set(matchedValues).count)
    // An ID that occurs in only one file name identifies that file, whatever the column is called.
    guard isInFolder || imagesPerID > 1 else { return false }
    return TableColumns.isAlias(name, for: FieldName.patient) || hasVolumes || imagesPerID > Self.maxImagesPerID
  }

  /// Returns the table, joined on a field. It supplies the site unless that is in `pathFields`.
  func tableSource(joinedOn field: String, pathFields: Set<String>) -> TableSource {
    var columns = [field: name]
    let site = table.columns.firstIndex { PathKeywords.sites.contains($0.lowercased()) }
    if let site, site != column, !pathFields.contains(FieldName.site) { columns[FieldName.site] = table.columns[site] }
    return TableSource(.csv(table.file), columns: columns)
  }
}
