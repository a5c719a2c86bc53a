import Documents
import Images

/// A CSV table whose columns are bound to fields, the named values of an image such as `label`; see `DatasetLayout`.
struct MetadataTable {
  /// The way in which the rows of an image are found.
  enum Join: Equatable {
    /// The column `image` has the path of each row's file.
    case imageColumn

    /// A row applies to all files whose paths have the same values in these fields.
    case fields([String])
  }

  /// The fields whose cells are the path of an image, the path of its mask, and a box around an object in it.
  static let fileFields = ["image", "mask", "box"]

  private(set) var csv: CSVTable
  private let hasHeader: Bool

  /// A note on how the coordinates of boxes are interpreted; `nil` if the names of their columns are unambiguous.
  let boxNote: ManifestNote?

  /// The index of each field's column.
  private(set) var columns: [String: Int] = [:]

  private(set) var join = Join.imageColumn
  private var rowsByKey: [[String]: [CSVTable.Row]] = [:]

  var joinKeys: [String] { if case .fields(let fields) = join { fields } else { [] } }

  /// - Parameters:
  ///   - pathFields: the fields that the paths have.
  ///   - fileFields: the subset of `Self.fileFields` that the table may have.
  ///   - extraFields: the fields that the table may add, in addition to the reserved ones.
  init(
    _ source: TableSource, in folder: DatasetFolder, pathFields: [String], fileFields: [String] = [],
    extraFields: [String] = []
  ) throws {
    csv = try source.read(in: folder)
    hasHeader = !csv.columns.enumerated().allSatisfy { index, name in Int(name) == index + 1 }
    boxNote = csv.boxNote
    let needsLabel = !(pathFields + source.ignoredFields).contains("label")
    if hasHeader, fileFields.contains("box") { csv.mergeBoxColumns(explicit: source.columns) }
    if hasHeader, needsLabel { csv.mergeOneHotColumns(explicit: source.columns) }
    try bindColumns(of: source, to: pathFields + fileFields + extraFields + DatasetLayout.reservedFields)

    let shared = pathFields.filter { columns[$0] != nil }
    let listsFiles = fileFields.contains("image") && !shared.contains("image") && hasFileColumn(in: source)
    if shared.isEmpty || listsFiles { return }
    join = .fields(shared)
    // When joined on fields, a row can apply to several images, so it cannot refer to a file or a box.
    columns = columns.filter { shared.contains($0.key) || !fileFields.contains($0.key) }
    rowsByKey = Dictionary(grouping: csv.rows) { key(values(of: $0)) }
  }

  private mutating func bindColumns(of source: TableSource, to fields: [String]) throws {
    columns = try source.columns.mapValues { name in
      // The study file selects a column by its name or by its 1-based number.
      if let index = TableColumns.index(of: name, among: csv.columns) { return index }
      if let number = Int(name), (1...csv.columns.count).contains(number) { return number - 1 }
      let names = csv.columns.quotedPrefix()
      throw DatasetError(csv.file, "no column \(quoted(name)), which is specified in `columns`; the table has \(names)")
    }
    for field in fields where columns[field] == nil && !source.ignoredFields.contains(field) {
      columns[field] = unboundColumn(named: field)
    }
    // A column `phase` contains views, such as cardiac phases, unless all its cells are names of splits.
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
    return source.columns["image"] != nil || CSVTable.containsImageName(csv.rows.prefix(1).map { $0.cells[index] })
  }

  private func key(_ values: [String: String]) -> [String] {
    joinKeys.map { Spelling.normalizedID(values[$0] ?? "") }
  }

  func values(of row: CSVTable.Row) -> [String: String] {
    columns.mapValues { trimmed(row.cells[$0]) }
  }

  /// Returns the rows that have the same values as a file in the join keys.
  func rows(for values: [String: String]) -> [CSVTable.Row] {
    rowsByKey[key(values)] ?? []
  }

  /// Returns the cells on which a row is joined, for messages.
  func name(of row: CSVTable.Row) -> String {
    (join == .imageColumn ? ["image"] : joinKeys).compactMap { values(of: row)[$0] }.joined(separator: ", ")
  }

  /// Returns the line of a row and, if a field is given and has a column, that column.
  func location(of row: CSVTable.Row, field: String? = nil) -> String {
    let line = "\(csv.file) line \(row.line)"
    guard let field, let index = columns[field] else { return line }
    return "\(line): column \(quoted(csv.columns[index]))"
  }

  /// The indices of the columns that are not bound to a field, except those that were merged into `box` or `label`.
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
    guard join == .imageColumn, columns["image"] == nil else { return }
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
    let missing = fields.filter { columns[$0] == nil }
    guard !missing.isEmpty else { return }
    guard hasHeader else {
      let advice = "Set the columns by their numbers, such as `columns: {image: 1, label: 2}`"
      throw DatasetError(csv.file, "the first row is not a header. \(advice)")
    }
    if missing.contains("label"), suggestedColumn(for: "label") == nil { try MultiLabel.rejectColumns(of: csv) }
    let fieldsToSet = patientCandidate == nil ? missing : missing + ["patient"]
    let settings = fieldsToSet.map { "\($0): \(suggestedColumn(for: $0).map(YAMLText.scalar) ?? "NAME")" }
    let suggestions = missing.compactMap(suggestedColumn)
    let hint =
      suggestions.count == missing.count
      ? "did you mean \(suggestions.map(quoted).list("and"))?" : "the table has \(csv.columns.quotedPrefix())."
    let names = "\(missing.count > 1 ? "columns" : "column") \(missing.map(quoted).list("and"))"
    throw DatasetError(csv.file, "missing \(names); \(hint) Set `columns: {\(settings.joined(separator: ", "))}`")
  }

  private func suggestedColumn(for field: String) -> String? {
    TableColumns.suggestion(for: field, among: csv.columns).map { csv.columns[$0] }
  }
}
