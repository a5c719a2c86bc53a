/// The location of a table, and the mapping from fields to its columns.
package struct TableSource: Codable, Sendable, Equatable {
  package enum File: Codable, Sendable, Equatable {
    case csv(String)

    /// The files `Info.cfg` below the root of the layout.
    case acdcInfo
  }

  package var file: File

  /// The name or the number of the column for each field. Columns with the name of a field need no entry.
  package var columns: [String: String]

  /// The fields that are not read, even if a column has their name.
  package var ignoredFields: [String] = []

  package init(_ file: File, columns: [String: String] = [:]) {
    self.file = file
    self.columns = columns
  }

  /// The path of a CSV file; `nil` for other tables.
  package var path: String? { if case .csv(let path) = file { path } else { nil } }
}
