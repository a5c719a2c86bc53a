import Documents
import Images

/// A CSV table whose columns are bound to the fields of images; see `DatasetLayout`.
struct FieldTable {
  /// The fields whose cells are the path of an image, the path of its mask, and a box around an object in it.
  static let fileFields = ["image", "mask", "box"]

  /// The maximum size of a file. A table with 300,000 long paths has about 40 MB.
  private static let maxBytes = 200_000_000

  private(set) var csv: CSVTable
  private let hasHeader: Bool

  /// See `CSVTable.boxNote`.
  let boxNote: ManifestNote?

  /// The index of each field's column.
  private(set) var columns: [String: Int] = [:]

  /// The fields on which the table is joined with the paths; empty if it is joined on its column `image`.
  private(set) var sharedFields: [String] = []

  private var rowsByKey: [[String]: [CSVTable.Row]] = [:]

  var isJoinedOnFiles: Bool { sharedFields.isEmpty }

  /// - Parameters:
  ///   - pathFields: the fields that the paths have.
  ///   - otherFields: the fields that the table may add, in addition to the reserved ones.
  init(_ source: TableSource, in folder: DatasetFolder, pathFields: [String], otherFields: [String]) throws {
    csv = try Self.read(source, in: folder)
    hasHeader = !csv.columns.enumerated().allSatisfy { index, name in Int(name) == index + 1 }
    boxNote = csv.boxNote
    let needsLabel = !(pathFields + source.ignoredFields).contains("label")
    if hasHeader, otherFields.contains("box") { csv.mergeBoxColumns(explicit: source.columns) }
    if hasHeader, needsLabel { csv.mergeOneHotColumns(explicit: source.columns) }
    try bindColumns(of: source, to: pathFields + otherFields + DatasetLayout.reservedFields)

    let shared = pathFields.filter { columns[$0] != nil }
    guard !shared.isEmpty, shared.contains("image") || !hasFileColumn(in: source) else { return }
    sharedFields = shared
    // A row can now apply to several images, so it cannot refer to a file or a box.
    for field in Self.fileFields where otherFields.contains(field) && !shared.contains(field) {
      columns[field] = nil
    }
    rowsByKey = Dictionary(grouping: csv.rows) { key(values(of: $0)) }
  }

  private mutating func bindColumns(of source: TableSource, to fields: [String]) throws {
    columns = try source.columns.mapValues { name in
      // The study file selects a column by its name or by its 1-based number.
      if let index = TableColumns.index(of: name, among: csv.columns) { return index }
      if let number = Int(name), (1...csv.columns.count).contains(number) { return number - 1 }
      let names = csv.columns.quotedPrefix()
      throw DatasetError(csv.file, "no column \(quoted(name)), which `columns` names; the table has \(names)")
    }
    for field in fields where columns[field] == nil && !source.ignoredFields.contains(field) {
      columns[field] = unboundColumn(named: field)
    }
    // A column `phase` has the views, unless it has only the names of splits.
    guard columns["view"] == nil, let phase = unboundColumn(named: "phase") else { return }
    let hasViews = csv.rows.isEmpty || csv.rows.contains { DatasetSplit(name: trimmed($0.cells[phase])) == nil }
    if hasViews { columns["view"] = phase }
  }

  private func unboundColumn(named name: String) -> Int? {
    TableColumns.index(of: name, among: csv.columns).flatMap { columns.values.contains($0) ? nil : $0 }
  }

  /// Whether the column `image` has file names. Unless the study file selects it, it may just hold row numbers.
  private func hasFileColumn(in source: TableSource) -> Bool {
    guard let index = columns["image"] else { return false }
    return source.columns["image"] != nil || Self.containsImageName(csv.rows.prefix(1).map { $0.cells[index] })
  }

  private static func read(_ source: TableSource, in folder: DatasetFolder) throws -> CSVTable {
    guard case .csv(let path) = source.file else { return try ACDC.table(in: folder) }
    // If all columns are selected by number, the first row is a header only if it has a name such as `label`.
    let areNumbered = !source.columns.isEmpty && source.columns.values.allSatisfy { Int($0) != nil }
    return try read(path) { cells in
      let hasReservedName = cells.contains { DatasetLayout.reservedFields.contains($0.lowercased()) }
      return !containsImageName(cells) && (hasReservedName || !areNumbered)
    }
  }

  /// Reads a CSV file without its empty rows, which spreadsheet programs may write.
  /// - Parameter isHeader: returns whether the first row is a header.
  static func read(_ path: String, isHeader: ([String]) -> Bool = { _ in true }) throws -> CSVTable {
    var table = try withErrorLocation(path) {
      let data = try DocumentFile.data(path: path, expected: "a CSV file", maxBytes: maxBytes)
      return try CSVTable(parsing: data, file: path, isHeader: isHeader)
    }
    table.rows.removeAll { $0.cells.allSatisfy { $0.allSatisfy(\.isWhitespace) } }
    return table
  }

  /// Whether a row has the name of an image file, and therefore is not a header.
  static func containsImageName(_ cells: [String]) -> Bool {
    cells.contains { ImageFileName(trimmed($0)).fileExtension != nil }
  }

  /// Returns the form in which join keys are compared. Tables drop leading zeros, and add folders and extensions.
  static func normalizedID(_ value: String) -> String {
    var text = value[...]
    if text.contains("."), ImageFileName(value).fileExtension != nil {
      text = ImageFileName(value).stem.split { $0 == "/" || $0 == "\\" }.last ?? ""
    }
    if let number = UInt(text.hasSuffix(".0") ? text.dropLast(2) : text) { return "\(number)" }
    return DatasetSplit(name: value)?.rawValue ?? String(text)
  }

  private func key(_ values: [String: String]) -> [String] {
    sharedFields.map { Self.normalizedID(values[$0] ?? "") }
  }

  func values(of row: CSVTable.Row) -> [String: String] {
    columns.mapValues { trimmed(row.cells[$0]) }
  }

  /// Returns the rows that have the same values as a file in the shared fields.
  func rows(for values: [String: String]) -> [CSVTable.Row] {
    rowsByKey[key(values)] ?? []
  }

  /// Returns the cells on which a row is joined, for messages.
  func name(of row: CSVTable.Row) -> String {
    (isJoinedOnFiles ? ["image"] : sharedFields).compactMap { values(of: row)[$0] }.joined(separator: ", ")
  }

  /// Returns the line of a row and, if a field is given and has a column, that column.
  func location(of row: CSVTable.Row, field: String? = nil) -> String {
    let line = "\(csv.file) line \(row.line)"
    guard let field, let index = columns[field] else { return line }
    return "\(line): column \(quoted(csv.columns[index]))"
  }

  /// The indices of the named columns that are not bound to a field.
  var unusedColumns: [Int] {
    csv.columns.indices.filter { !columns.values.contains($0) && !csv.columns[$0].isEmpty }
  }

  var columnNames: ColumnNames {
    let names = columns.mapValues { csv.columns[$0] }
    return ColumnNames(
      group: names["group"] ?? "group", site: names["site"] ?? "site", view: names["view"] ?? "view",
      others: unusedColumns.map { csv.columns[$0] })
  }

  /// The index of an unused column that probably has the patients; `nil` if there is none.
  var patientCandidate: Int? {
    let index = TableColumns.suggestion(for: "patient", among: csv.columns)
    return columns["patient"] == nil ? unusedColumns.first { $0 == index } : nil
  }

  /// Checks that the table can be joined with the paths.
  func requireJoinColumn(pathFields: [String]) throws {
    guard isJoinedOnFiles, columns["image"] == nil else { return }
    let fields = ["image"] + pathFields.filter { $0 != "label" }.prefix(1)
    throw DatasetError(
      csv.file,
      """
      the table shares no field with the paths. Name the column that has the files or the values of a field, such as \
      \(fields.map { "`columns: {\($0): NAME}`" }.list("or")); the table has \(csv.columns.quotedPrefix())
      """)
  }

  /// Checks that some fields have a column. The error suggests the setting `columns`.
  func requireColumns(for fields: [String]) throws {
    func suggestion(for field: String) -> String? {
      TableColumns.suggestion(for: field, among: csv.columns).map { csv.columns[$0] }
    }

    let missing = fields.filter { columns[$0] == nil }
    guard !missing.isEmpty else { return }
    guard hasHeader else {
      let advice = "Set the columns by their numbers, such as `columns: {image: 1, label: 2}`"
      throw DatasetError(csv.file, "the first row is not a header. \(advice)")
    }
    if missing.contains("label"), suggestion(for: "label") == nil { try MultiLabel.rejectColumns(of: csv) }
    let assigned = patientCandidate == nil ? missing : missing + ["patient"]
    let setting = assigned.map { "\($0): \(suggestion(for: $0).map(YAMLText.scalar) ?? "NAME")" }.joined(
      separator: ", ")
    let suggestions = missing.compactMap(suggestion)
    let hint =
      suggestions.count == missing.count
      ? "did you mean \(suggestions.map(quoted).list("and"))?" : "the table has \(csv.columns.quotedPrefix())."
    let names = "\(missing.count > 1 ? "columns" : "column") \(missing.map(quoted).list("and"))"
    throw DatasetError(csv.file, "missing \(names); \(hint) Set `columns: {\(setting)}`")
  }
}
