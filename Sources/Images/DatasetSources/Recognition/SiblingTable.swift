import Documents
import Foundation
import Images

/// A table in the folder of a dataset's own table, and what it says about splits and patients.
package struct SiblingTable {
  private static let maxCount = 20

  package let name: String

  /// Whether it has the same columns for other images, and is named like their split, as CheXpert's `valid.csv` is.
  package let isOtherSplit: Bool

  /// The columns with the splits, and with repeated patients, of the dataset's images.
  package let splitColumn: String?
  package let patientColumn: String?

  package static func all(beside path: String, of entries: [ManifestEntry]) -> [SiblingTable] {
    let file = URL(filePath: path)
    let folder = file.deletingLastPathComponent().path
    let all = (try? FileManager.default.contentsOfDirectory(atPath: folder)) ?? []
    let names = all.filter { ColumnDetector.isTable($0) && $0 != file.lastPathComponent }.sorted().prefix(maxCount)
    guard !names.isEmpty, let columns = try? CSVTable.read(path).columns else { return [] }
    let images = Set(entries.map { TextNormalization.normalizedID($0.path) })
    return names.compactMap { name in
      try? SiblingTable(CSVTable.read("\(folder)/\(name)"), name: name, ownColumns: columns, images: images)
    }
  }

  private init(_ table: CSVTable, name: String, ownColumns: [String], images: Set<String>) {
    self.name = name
    let splits = name.split { !$0.isLetter }.compactMap { DatasetSplit(name: String($0)) }
    isOtherSplit = table.columns == ownColumns && !splits.isEmpty && !splits.contains(.training)
    let image = TableColumns.suggestion(for: FieldName.image, among: table.columns) ?? 0
    let rows = table.rows.uniqued { $0.cells[image] }.filter {
      images.contains(TextNormalization.normalizedID(trimmed($0.cells[image])))
    }
    let dividing = table.columns.enumerated().filter { index, column in
      let cells = rows.map { $0.cells[index] }.filter { !$0.isEmpty }
      return !ownColumns.contains(column) && Set(cells).count > 1 && Set(cells).count < cells.count
    }.map(\.element)
    splitColumn = dividing.first { $0.lowercased() == FieldName.split || ColumnMeaning.namesSplits($0) }
    patientColumn = dividing.first { TableColumns.isAlias($0, for: FieldName.patient) }
  }
}
