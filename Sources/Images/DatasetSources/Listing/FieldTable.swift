import Documents
import Foundation
import Images

/// A table whose columns are fields of images. Every table of a dataset is read by this type.
struct FieldTable {
  /// The fields whose cells are the path of an image, that of its mask, and an object in it.
  static let fileFields = ["image", "mask", "box"]

  /// 300,000 rows of long paths take a fifth of this.
  private static let maxBytes = 200_000_000

  let table: CSVTable
  private let hasHeader: Bool

  /// See `CSVTable.boxConvention`.
  let boxConvention: String?

  /// The index of each field's column.
  private(set) var columns: [String: Int]

  /// The fields on which the table is joined; empty if its column `image` names the files.
  private(set) var sharedFields: [String] = []

  private var rowsByKey: [[String]: [CSVTable.Row]] = [:]

  /// Whether the table is joined on the files that its column `image` names.
  var namesFiles: Bool { sharedFields.isEmpty }

  /// - Parameters:
  ///   - pathFields: the fields that the files have.
  ///   - otherFields: further fields that the table may add, beside those with a meaning.
  init(_ source: TableSource, in folder: DatasetFolder, pathFields: [String], otherFields: [String]) throws {
    let stated = source.columns
    let hasNumbers = !stated.isEmpty && stated.values.allSatisfy { Int($0) != nil }
    var table =
      try source.path.map { path in
        try Self.read(path) { cells in
          !Self.isData(cells) && (!hasNumbers || cells.contains { DatasetLayout.roles.contains($0.lowercased()) })
        }
      } ?? ACDC.table(in: folder)
    hasHeader = !table.columns.enumerated().allSatisfy { Int($1) == $0 + 1 }
    boxConvention = table.boxConvention
    if hasHeader, otherFields.contains("box") { table.joinBoxColumns(stated: stated) }
    if hasHeader, !(pathFields + source.ignoredFields).contains("label") { table.joinClassColumns(stated: stated) }
    self.table = table
    columns = try stated.mapValues { try TableColumns.index(ofStated: $0, among: table.columns, path: table.file) }
    for field in pathFields + otherFields + DatasetLayout.roles where !source.ignoredFields.contains(field) {
      findColumn(named: field, for: field)
    }
    // A column `phase` may also have the splits.
    findColumn(named: "phase", for: "view") { DatasetSplit(name: $0) == nil }
    let shared = pathFields.filter { columns[$0] != nil }
    guard !shared.isEmpty, !isJoinedOnFiles(shared: shared, isStated: stated["image"] != nil) else { return }
    sharedFields = shared
    for field in Self.fileFields where otherFields.contains(field) && !shared.contains(field) {
      columns[field] = nil
    }
    rowsByKey = Dictionary(grouping: table.rows) { key(values(of: $0)) }
  }

  /// Whether the column `image` has precedence over shared fields. A column that only has this name may be a counter.
  private func isJoinedOnFiles(shared: [String], isStated: Bool) -> Bool {
    guard let index = columns["image"], !shared.contains("image") else { return false }
    return isStated || Self.isData(table.rows.prefix(1).map { $0.cells[index] })
  }

  /// Gives a field without a column the unused one with a name, if any of its cells meets a condition.
  private mutating func findColumn(named name: String, for field: String, where fits: (String) -> Bool = { _ in true })
  {
    guard columns[field] == nil, let index = TableColumns.index(of: name, among: table.columns),
      !columns.values.contains(index),
      table.rows.isEmpty || table.rows.contains(where: { fits(trimmed($0.cells[index])) })
    else { return }
    columns[field] = index
  }

  /// Reads a CSV file without its empty rows, which spreadsheet programs may write.
  /// - Parameter isHeader: decides about the first row.
  static func read(_ path: String, isHeader: ([String]) -> Bool = { _ in true }) throws -> CSVTable {
    var table = try withErrorLocation(path) {
      let data = try DocumentFile.data(path: path, expected: "a CSV file", maxBytes: maxBytes)
      return try CSVTable(parsing: data, file: path, isHeader: isHeader)
    }
    table.rows.removeAll { $0.cells.allSatisfy { $0.allSatisfy(\.isWhitespace) } }
    return table
  }

  /// Whether a row has the name of an image file, which no header has.
  static func isData(_ cells: [String]) -> Bool {
    cells.contains { ImageFileName(trimmed($0)).fileExtension != nil }
  }

  /// The value by which files and rows are paired. Tables omit zeros in front, and add folders and extensions.
  static func key(_ value: String) -> String {
    var text = value[...]
    if text.contains("."), ImageFileName(value).fileExtension != nil {
      text = ImageFileName(value).stem.split { $0 == "/" || $0 == "\\" }.last ?? ""
    }
    if let number = UInt(text.hasSuffix(".0") ? text.dropLast(2) : text) { return "\(number)" }
    return DatasetSplit(name: value)?.rawValue ?? String(text)
  }

  private func key(_ values: [String: String]) -> [String] {
    sharedFields.map { Self.key(values[$0] ?? "") }
  }

  func values(of row: CSVTable.Row) -> [String: String] {
    columns.mapValues { trimmed(row.cells[$0]) }
  }

  /// Returns the rows that agree with a file in the shared fields.
  func rows(for values: [String: String]) -> [CSVTable.Row] {
    rowsByKey[key(values)] ?? []
  }

  /// The cells by which a row is joined, for messages.
  func name(of row: CSVTable.Row) -> String {
    (namesFiles ? ["image"] : sharedFields).compactMap { values(of: row)[$0] }.joined(separator: ", ")
  }

  /// Returns the line of a row and, if the table has one for the field, the column.
  func location(of row: CSVTable.Row, field: String = "") -> String {
    "\(table.file) line \(row.line)" + (columns[field].map { ": column \(quoted(table.columns[$0]))" } ?? "")
  }

  /// The indices of the columns that are no field.
  var unusedColumns: [Int] {
    table.columns.indices.filter { !columns.values.contains($0) && !table.columns[$0].isEmpty }
  }

  /// The name of an unused column that probably has the patients; `nil` if there is none.
  var patientCandidate: String? {
    guard columns["patient"] == nil, let index = TableColumns.suggestion(for: "patient", among: table.columns) else {
      return nil
    }
    return unusedColumns.contains(index) ? table.columns[index] : nil
  }

  /// Checks that the table can be joined.
  func requireKey(pathFields: [String]) throws {
    guard namesFiles, columns["image"] == nil else { return }
    let fields = ["image"] + pathFields.filter { $0 != "label" }.prefix(1)
    throw DatasetError(
      table.file,
      """
      the table shares no field with the paths. Name the column that has the files or the values of a field, such as \
      \(fields.map { "`columns: {\($0): NAME}`" }.list("or")); the table has \(TableColumns.list(table.columns))
      """)
  }

  /// Checks that a table which stands alone has columns for some fields.
  func require(_ fields: [String]) throws {
    let missing = fields.filter { columns[$0] == nil }
    guard !missing.isEmpty else { return }
    guard hasHeader else {
      throw DatasetError(
        table.file,
        "the first row is no header. Set the columns by their numbers, such as `columns: {image: 1, label: 2}`")
    }
    let suggestions = missing.map { TableColumns.suggestion(for: $0, among: table.columns).map { table.columns[$0] } }
    if missing.last == "label", suggestions.last == .some(nil) { try SeveralLabels.rejectColumns(of: table) }
    var assignments = zip(missing, suggestions).map { "\($0): \($1.map(YAMLText.scalar) ?? "NAME")" }
    if let name = patientCandidate { assignments.append("patient: \(YAMLText.scalar(name))") }
    let found = suggestions.compactMap(\.self)
    let details =
      found.count == missing.count
      ? "did you mean \(found.map(quoted).list("and"))?" : "the table has \(TableColumns.list(table.columns))."
    let names = "\(missing.count > 1 ? "columns" : "column") \(missing.map(quoted).list("and"))"
    throw DatasetError(
      table.file, "missing \(names); \(details) Set `columns: {\(assignments.joined(separator: ", "))}`")
  }
}

/// Returns a cell without surrounding spaces.
func trimmed(_ cell: String) -> String {
  cell.trimmingCharacters(in: .whitespaces)
}
