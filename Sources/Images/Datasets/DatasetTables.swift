import DatasetSources
import Documents
import Foundation

/// Finds the table that lists the images of a folder.
enum DatasetTables {
  /// The names of the tables directly in a folder.
  static func names(in folder: String) -> [String] {
    ((try? FileManager.default.contentsOfDirectory(atPath: folder)) ?? []).filter(TableSuggestion.isTable).sorted()
  }

  /// The table directly in the folder whose columns have common names; `nil` if there is none. It has precedence over
  /// folders of classes. Other tables are joined to patterns.
  static func withCommonNames(in folder: String) throws -> DatasetSource? {
    let tables = names(in: folder).compactMap { name in
      TableLayout.suggestedFormat(path: "\(folder)/\(name)").map { (name: name, format: $0) }
    }
    guard let table = tables.first else { return nil }
    guard tables.count == 1 else {
      throw DatasetError(
        folder,
        "several tables list images: \(TableColumns.list(tables.map(\.name))). Name one in a study file, such as "
          + "`data: {table: \(YAMLText.scalar(table.name))}`")
    }
    return .table(path: "\(folder)/\(table.name)", format: table.format)
  }

  /// The only table with common column names in a folder without images; `nil` for other folders.
  static func withoutImages(in folder: String) -> DatasetSource? {
    let tables = names(in: folder).map { "\(folder)/\($0)" }.compactMap { path in
      TableLayout.commonFormat(path: path).map { DatasetSource.table(path: path, format: $0) }
    }
    guard tables.count == 1, let files = try? FileTree(below: URL(fileURLWithPath: folder)).files else { return nil }
    return files.contains(where: ImageFileName.isVisibleImage) ? nil : tables[0]
  }

  /// The likely format of a table; `nil` if it names no images.
  static func format(path: String) -> TableFormat? {
    if let format = TableLayout.suggestedFormat(path: path) { return format }
    var suggestion = TableSuggestion(path: path)
    return suggestion?.format()
  }
}
