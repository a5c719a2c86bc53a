import Documents
import Foundation

/// Finds spreadsheets and invalid CSV files in the folder of a dataset, since they may have the labels.
package enum UnreadableTables {
  /// Returns sentences on how to make the first workbook and the first invalid CSV file below a folder readable.
  package static func hints(in folder: String) -> [String] {
    let files = (try? FileTree(below: URL(fileURLWithPath: folder)).visibleFiles) ?? []
    let workbooks = files.filter { ["ods", "xls", "xlsx"].contains(NSString(string: $0).pathExtension.lowercased()) }
    let hints = workbooks.prefix(1).map {
      "If the workbook \(quoted($0)) has the classes, save it as CSV in the same folder."
    }
    for file in files.filter(ColumnDetector.isTable).prefix(ColumnDetector.maxTableCount) {
      do {
        _ = try CSVTable.read("\(folder)/\(file)", isHeader: { !CSVTable.containsImageName($0) })
      } catch {
        return hints + ["If the table \(quoted(file)) has the classes, correct it: \(error)"]
      }
    }
    return hints
  }
}
