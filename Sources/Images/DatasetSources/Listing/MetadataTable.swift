import Documents

/// A CSV table whose columns are bound to fields, the named values of an image such as `label`.
///
/// Its rows are joined to images in one of two ways. If it shares fields with the path patterns, such as `{patient}`,
/// they are the `joinKeys`. Otherwise, or if its column `image` has file names, it `listsFiles`.
struct MetadataTable {
  let csv: CSVTable

  /// The index of each field's column.
  let columns: [String: Int]

  /// The fields on which rows are joined to the paths of images; empty if the table is not joined on placeholders.
  let joinKeys: [String]

  /// The columns that were merged into the column `box`.
  private let boxColumns: BoxColumns?

  private var rowsByKey: [[String]: [CSVTable.Row]] = [:]

  /// Whether each row is joined to the file in its column `image`.
  var listsFiles: Bool { joinKeys.isEmpty && columns[FieldName.image] != nil }

  /// - Parameters:
  ///   - placeholders: the fields of the path patterns, such as `patient` for `{patient}`.
  ///   - fileFields: the subset of `FieldName.files` that the table may have.
  ///   - extraFields: the fields that the table may have in addition to `FieldName.attributes`.
  init(
    _ source: TableSource, in folder: DatasetFolder, placeholders: [String], fileFields: [String] = [],
    extraFields: [String] = [], hasSeveralLabels: Bool = false
  ) throws {
    var csv = try source.read(in: folder, placeholders: placeholders)
    boxColumns = fileFields.contains(FieldName.box) ? csv.mergeBoxColumns(mapping: source.columns) : nil
    let needsLabel = !(placeholders + source.ignoredFields).contains(FieldName.label)
    if needsLabel, !hasSeveralLabels, csv.hasHeader { csv.mergeOneHotColumns(mapping: source.columns) }
    self.csv = csv

    let bound = try source.columnIndices(of: placeholders + fileFields + extraFields + FieldName.attributes, in: csv)
    let mayListFiles = fileFields.contains(FieldName.image) && !placeholders.contains(FieldName.image)
    let keys = placeholders.filter { bound[$0] != nil }
    if keys.isEmpty || (mayListFiles && source.hasFileNames(inColumn: bound[FieldName.image], of: csv)) {
      joinKeys = []
      columns = bound
    } else {
      joinKeys = keys
      // A row can now apply to several images, so it cannot refer to a file or a box.
      columns = bound.filter { keys.contains($0.key) || !fileFields.contains($0.key) }
      rowsByKey = Dictionary(grouping: csv.rows) { key(values(of: $0)) }
    }
    // If the study file states `root` or `images`, which allow outside paths, it has said where the names are.
    if listsFiles, !folder.allowsOutsidePaths, Set(source.paths.map(\.parentFolder)).count > 1 {
      try rejectNamesInSeveralFolders()
    }
  }

  /// Rejects a name that tables in different folders share. Each table probably means a file in its own folder, but all
  /// names are looked up in one.
  private func rejectNamesInSeveralFolders() throws {
    var firstRows: [String: CSVTable.Row] = [:]
    for row in csv.rows where !["", CSVTable.absentCell].contains(name(of: row)) {
      let first = firstRows[name(of: row)] ?? row
      firstRows[name(of: row)] = first
      guard first.file.parentFolder != row.file.parentFolder else { continue }
      throw DatasetError(
        row.location,
        """
        \(quoted(name(of: row))) is also in \(first.location). Write the paths of all tables relative to one folder, \
        and name that folder in `root`
        """)
    }
  }

  func key(_ values: [String: String]) -> [String] {
    joinKeys.map { TextNormalization.normalizedID(values[$0] ?? "") }
  }

  func values(of row: CSVTable.Row) -> [String: String] {
    columns.reduce(into: [:]) { values, column in
      let cell = trimmed(row.cells[column.value])
      // Only a label tells an absent cell from a blank one.
      values[column.key] = cell == CSVTable.absentCell && column.key != FieldName.label ? "" : cell
    }
  }

  /// Returns the rows whose join keys have the given values.
  func rows(for values: [String: String]) -> [CSVTable.Row] {
    rowsByKey[key(values)] ?? []
  }

  private var joinColumns: [Int] { (listsFiles ? [FieldName.image] : joinKeys).compactMap { columns[$0] } }

  /// Returns the cells on which a row is joined: its file, or the values of its join keys.
  func joinCells(of row: CSVTable.Row) -> [String] { row.cells(at: joinColumns).map(trimmed) }

  /// Returns the text that identifies a row in a message.
  func name(of row: CSVTable.Row) -> String {
    joinCells(of: row).joined(separator: ", ")
  }

  /// Returns the end of a message about a row without an image, if a number format may be the cause.
  func formatAdvice(for row: CSVTable.Row) -> String {
    let hasFormat = joinColumns.contains { row.shownCells[$0] != nil }
    return hasFormat ? ". The cell has a number format; store the name as text" : ""
  }

  /// Returns the bounding box in a row; `nil` if it has none. A volume, or an image with a mask, must not have one.
  func box(in row: CSVTable.Row, isVolume: Bool) throws -> MaskShape? {
    let values = values(of: row)
    guard let text = values[FieldName.box], !text.isEmpty else { return nil }
    func error(expected: String) -> DatasetError {
      DatasetError(location(of: row, field: FieldName.box), expected: expected, found: quoted(text))
    }
    if values[FieldName.mask]?.isEmpty == false { throw error(expected: "an empty cell, as the image has a mask") }
    if isVolume { throw error(expected: "an empty cell, as the image is a volume") }
    let box = if let boxColumns { boxColumns.box(in: row) } else { MaskShape(boxText: text) }
    if let box { return box }
    let lastTwo = boxColumns?.hasSize == true ? "width and height" : "right and bottom"
    throw error(expected: "left, top, \(lastTwo) in pixels, such as `10 20 110 80`")
  }

  /// A note on how coordinates are interpreted, for a table with boxes; `nil` if its column names leave no doubt.
  var boxFormatNote: ManifestNote? {
    guard let boxColumns else {
      return "Boxes are read as left, top, right and bottom. For sizes, use columns `x`, `y`, `width` and `height`."
    }
    guard boxColumns.hasSize else { return nil }
    let names = boxColumns.names.prefix(2).map(quoted).list("and")
    let advice = "If they are the center of the box, subtract half of its width and height."
    return "The columns \(names) are read as the top left corner of a box. \(advice)"
  }

  /// Returns the line of a row and, if a field is given and has a column, that column.
  func location(of row: CSVTable.Row, field: String? = nil) -> String {
    guard let field, let index = columns[field] else { return row.location }
    return "\(row.location): column \(quoted(csv.columns[index]))"
  }

  /// The indices of the columns that are not bound to a field, except those that were merged into `box` or `label`.
  var unusedColumns: [Int] { csv.namedColumns.filter { !columns.values.contains($0) } }

  var columnNames: ColumnNames {
    let names = columns.mapValues { csv.columns[$0] }
    return ColumnNames(
      group: names[FieldName.group] ?? "group", site: names[FieldName.site] ?? "site",
      view: names[FieldName.view] ?? "view", label: names[FieldName.label], patient: names[FieldName.patient],
      split: names[FieldName.split], others: unusedColumns.map { csv.columns[$0] })
  }

  /// Checks that the table can be joined with the paths.
  func requireJoinColumn(placeholders: [String]) throws {
    guard joinKeys.isEmpty, !listsFiles else { return }
    let fields = [FieldName.image] + placeholders.filter { $0 != FieldName.label }.prefix(1)
    let examples = fields.map { "`columns: {\($0): NAME}`" }.list("or")
    let advice = "Name the column of the files or of a placeholder, such as \(examples)"
    let names = csv.columns.quotedList()
    throw DatasetError(csv.file, "no column matches a placeholder in the paths. \(advice); the table has \(names)")
  }

  /// Checks that some fields have a column. The error suggests the YAML key `columns`.
  func requireColumns(for fields: [String]) throws {
    let missing = fields.filter { columns[$0] == nil }
    guard !missing.isEmpty else { return }
    guard csv.hasHeader else {
      let advice = "Set the columns by their numbers, such as `columns: {image: 1, label: 2}`"
      throw DatasetError(csv.file, "the first row is not a header. \(advice)")
    }
    let names = "\(missing.count > 1 ? "columns" : "column") \(missing.map(quoted).list("and"))"
    let entries = missing.map { "\($0): NAME" }.joined(separator: ", ")
    let fix = "Use these names in its header, or in a study file set `columns: {\(entries)}`"
    let other = missing.contains(FieldName.label) ? ", or `labels: [NAME, ...]` if each label has a column" : ""
    throw DatasetError(csv.file, "missing \(names); the table has \(csv.columns.quotedList()). \(fix)\(other)")
  }
}
