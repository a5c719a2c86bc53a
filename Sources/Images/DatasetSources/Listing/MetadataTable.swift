import Documents
import Images

/// A CSV table whose columns are bound to fields, the named values of an image such as `label`; see `DatasetLayout`.
struct MetadataTable {
  private(set) var csv: CSVTable
  private let hasHeader: Bool
  let boxNote: ManifestNote?

  /// The index of each field's column.
  private(set) var columns: [String: Int] = [:]

  /// The fields on which rows are joined to the paths of images; empty if the column `image` has each row's file.
  private(set) var joinKeys: [String] = []

  private var rowsByKey: [[String]: [CSVTable.Row]] = [:]

  var listsFiles: Bool { joinKeys.isEmpty }

  /// - Parameters:
  ///   - placeholders: the fields of the path patterns, such as `patient` for `{patient}`.
  ///   - fileFields: the subset of `FieldName.files` that the table may have.
  ///   - extraFields: the fields that the table may have in addition to `FieldName.attributes`.
  init(
    _ source: TableSource, in folder: DatasetFolder, placeholders: [String], fileFields: [String] = [],
    extraFields: [String] = []
  ) throws {
    csv = try source.read(in: folder)
    // `CSVTable` numbers the columns of a file without a header.
    hasHeader = !csv.columns.enumerated().allSatisfy { index, name in Int(name) == index + 1 }
    // The note names the columns of a box, so it precedes their merging.
    boxNote = csv.boxNote
    let needsLabel = !(placeholders + source.ignoredFields).contains(FieldName.label)
    if hasHeader, fileFields.contains(FieldName.box) { csv.mergeBoxColumns(mapping: source.columns) }
    if hasHeader, needsLabel { csv.mergeOneHotColumns(mapping: source.columns) }
    try bindColumns(of: source, to: placeholders + fileFields + extraFields + FieldName.attributes)
    chooseJoin(placeholders: placeholders, fileFields: fileFields, source: source)
  }

  /// Joins on the columns that match placeholders, unless there are none or the column `image` lists the files.
  private mutating func chooseJoin(placeholders: [String], fileFields: [String], source: TableSource) {
    let shared = placeholders.filter { columns[$0] != nil }
    guard !shared.isEmpty else { return }
    if let image = columns[FieldName.image], fileFields.contains(FieldName.image), !shared.contains(FieldName.image) {
      // Unless the study file selects the column, it may just hold row numbers.
      let hasFileNames = CSVTable.containsImageName(csv.rows.prefix(1).map { $0.cells[image] })
      if hasFileNames || source.columns[FieldName.image] != nil { return }
    }
    joinKeys = shared
    // When joined on fields, a row can apply to several images, so it cannot refer to a file or a box.
    columns = columns.filter { shared.contains($0.key) || !fileFields.contains($0.key) }
    rowsByKey = Dictionary(grouping: csv.rows) { key(values(of: $0)) }
  }

  private mutating func bindColumns(of source: TableSource, to fields: [String]) throws {
    columns = try source.columns.mapValues { name in
      // The study file selects a column by its name or by its 1-based number.
      if let index = TableColumns.index(of: name, among: csv.columns) { return index }
      if let number = Int(name), (1...csv.columns.count).contains(number) { return number - 1 }
      let names = csv.columns.quotedList()
      throw DatasetError(csv.file, "no column \(quoted(name)), which is specified in `columns`; the table has \(names)")
    }
    for field in fields where columns[field] == nil && !source.ignoredFields.contains(field) {
      columns[field] = unboundColumn(named: field)
    }
    // A column `phase` contains views, such as cardiac phases, unless all its cells are names of splits.
    guard columns[FieldName.view] == nil, let phase = unboundColumn(named: "phase") else { return }
    let hasViews = csv.rows.isEmpty || csv.rows.contains { DatasetSplit(name: trimmed($0.cells[phase])) == nil }
    if hasViews { columns[FieldName.view] = phase }
  }

  private func unboundColumn(named name: String) -> Int? {
    TableColumns.index(of: name, among: csv.columns).flatMap { columns.values.contains($0) ? nil : $0 }
  }

  private func key(_ values: [String: String]) -> [String] {
    joinKeys.map { TextNormalization.normalizedID(values[$0] ?? "") }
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
    (listsFiles ? [FieldName.image] : joinKeys).compactMap { values(of: row)[$0] }.joined(separator: ", ")
  }

  /// Returns the line of a row and, if a field is given and has a column, that column.
  func location(of row: CSVTable.Row, field: String? = nil) -> String {
    let line = "\(csv.file) line \(row.line)"
    guard let field, let index = columns[field] else { return line }
    return "\(line): column \(quoted(csv.columns[index]))"
  }

  /// The indices of the columns that are not bound to a field, except those that were merged into `box` or `label`.
  var unusedColumns: [Int] { csv.namedColumns.filter { !columns.values.contains($0) } }

  var columnNames: ColumnNames {
    let names = columns.mapValues { csv.columns[$0] }
    return ColumnNames(
      group: names[FieldName.group] ?? "group", site: names[FieldName.site] ?? "site",
      view: names[FieldName.view] ?? "view", others: unusedColumns.map { csv.columns[$0] })
  }

  /// The index of an unused column that probably has the patients; `nil` if there is none.
  var patientCandidate: Int? {
    let index = TableColumns.suggestion(for: FieldName.patient, among: csv.columns)
    return columns[FieldName.patient] == nil ? unusedColumns.first { $0 == index } : nil
  }

  /// Checks that the table can be joined with the paths.
  func requireJoinColumn(placeholders: [String]) throws {
    guard listsFiles, columns[FieldName.image] == nil else { return }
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
    guard hasHeader else {
      let advice = "Set the columns by their numbers, such as `columns: {image: 1, label: 2}`"
      throw DatasetError(csv.file, "the first row is not a header. \(advice)")
    }
    let mayBeMultiHot = missing.contains(FieldName.label) && suggestedColumn(for: FieldName.label) == nil
    if mayBeMultiHot { try MultiLabel.rejectMultiHotLabels(of: csv) }
    throw missingColumnsError(missing)
  }

  private func missingColumnsError(_ missing: [String]) -> DatasetError {
    let fieldsToSet = patientCandidate == nil ? missing : missing + [FieldName.patient]
    let settings = fieldsToSet.map { "\($0): \(suggestedColumn(for: $0).map(YAMLText.scalar) ?? "NAME")" }
    let suggestions = missing.compactMap(suggestedColumn)
    let hint =
      suggestions.count == missing.count
      ? "did you mean \(suggestions.map(quoted).list("and"))?" : "the table has \(csv.columns.quotedList())."
    let names = "\(missing.count > 1 ? "columns" : "column") \(missing.map(quoted).list("and"))"
    return DatasetError(csv.file, "missing \(names); \(hint) Set `columns: {\(settings.joined(separator: ", "))}`")
  }

  private func suggestedColumn(for field: String) -> String? {
    TableColumns.suggestion(for: field, among: csv.columns).map { csv.columns[$0] }
  }
}
