import Documents
import Foundation

/// A spreadsheet or an invalid CSV file in the folder of a dataset. It may have the labels.
struct UnreadableTable {
  /// A sentence that tells the user how to make the file readable.
  let hint: String

  /// Searches a folder and its subfolders. It returns at most one spreadsheet and one CSV file.
  static func find(in folder: String) -> [UnreadableTable] {
    let files = (try? FileTree(below: URL(fileURLWithPath: folder)).visibleFiles) ?? []
    let workbooks = files.filter { ["ods", "xls", "xlsx"].contains(NSString(string: $0).pathExtension.lowercased()) }
    let found = workbooks.prefix(1).map {
      UnreadableTable(hint: "If the workbook \(quoted($0)) has the classes, save it as CSV in the same folder.")
    }
    for file in files.filter(ColumnDetector.isTable).prefix(JoinColumn.maxTables) {
      do {
        _ = try CSVTable.read("\(folder)/\(file)", isHeader: { !CSVTable.containsImageName($0) })
      } catch {
        return found + [UnreadableTable(hint: "If the table \(quoted(file)) has the classes, correct it: \(error)")]
      }
    }
    return found
  }
}
