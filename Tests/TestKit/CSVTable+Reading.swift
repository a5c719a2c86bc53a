import Documents
import Foundation

/// Reads the tables that the program writes, which have their header in the first row.
extension CSVTable {
  package init(parsing data: Data, file: String, isHeader: ([String]) -> Bool = { _ in true }) throws {
    try self.init(Row.all(in: data, file: file), file: file, isHeader: isHeader)
  }

  package init(path: String) throws {
    try self.init(parsing: DocumentFile.data(path: path, expected: "a CSV file", limit: .tableBytes), file: path)
  }
}
