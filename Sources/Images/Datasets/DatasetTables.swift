import DatasetSources
import Documents
import Foundation

/// Finds the table that lists the images of a folder.
enum DatasetTables {
  /// Folders with more tables have them for other purposes, such as one per image.
  private static let maxTables = 20

  /// The table directly in the folder whose columns have common names; `nil` if there is none. It has precedence over
  /// folders of classes.
  static func withCommonNames(in folder: String) throws -> DatasetSource? {
    let names = ((try? FileManager.default.contentsOfDirectory(atPath: folder)) ?? []).sorted()
    return try single(among: names.filter(TableSuggestion.isTable), in: folder, format: TableLayout.suggestedFormat)
  }

  /// The table anywhere below the folder with a column that names images; `nil` if there is none. Since it may describe
  /// anything, such as the ages of patients, it is only for images without folders of classes.
  static func namingImages(in folder: String) throws -> DatasetSource? {
    let paths = (try? FileTree(below: URL(fileURLWithPath: folder)).files.filter(TableSuggestion.isTable)) ?? []
    guard paths.count <= maxTables else { return nil }
    return try single(among: paths, in: folder, format: format)
  }

  /// The likely format of a table; `nil` if it names no images.
  static func format(path: String) -> TableFormat? {
    if let format = TableLayout.suggestedFormat(path: path) { return format }
    var suggestion = TableSuggestion(path: path)
    return suggestion?.format()
  }

  private static func single(
    among paths: [String], in folder: String, format: (String) -> TableFormat?
  ) throws -> DatasetSource? {
    let tables = paths.compactMap { path in format("\(folder)/\(path)").map { (path: path, format: $0) } }
    guard let table = tables.first else { return nil }
    guard tables.count == 1 else {
      throw DatasetError(
        folder,
        "several tables list images: \(TableColumns.list(tables.map(\.path))). Name one in a study file, such as "
          + "`data: {table: \(YAMLText.scalar(table.path))}`")
    }
    return .table(path: "\(folder)/\(table.path)", format: table.format)
  }
}
