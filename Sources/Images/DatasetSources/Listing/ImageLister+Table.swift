import Documents

/// Joins the rows of a metadata table (CSV) to the images.
extension ImageLister {
  mutating func join(_ table: MetadataTable) throws {
    let (rowsByRecord, unusableLines) =
      table.listsFiles ? try matchListedFiles(of: table) : (records.map { table.rows(for: $0.values) }, [])
    let matchedLines = unusableLines.union(rowsByRecord.joined().map(\.line))
    guard !matchedLines.isEmpty else { throw noMatchError(for: table) }
    let pairs = zip(records, rowsByRecord)
    let unlisted = pairs.filter { record, rows in rows.isEmpty && needsRow(record, in: table) }
    records = try pairs.flatMap { record, rows in try joining(rows, of: table, to: record) }
    noteSharedRows()
    notes.add(.omission, "Left out images that have no row in the table", files: unlisted.map(\.0.scan.name))
    try recordMissingImages(of: table.csv.rows.filter { !matchedLines.contains($0.line) }, in: table)
    let encoding = table.csv.encoding
    if encoding == .windows1252 { notes.append("The table is not in UTF-8. It was read as \(encoding.rawValue).") }
  }

  /// Whether an image needs a row: if rows are joined by IDs, or have a field that the image's path does not give.
  private func needsRow(_ record: Record, in table: MetadataTable) -> Bool {
    !table.listsFiles || table.columns.keys.contains { $0 != FieldName.image && record.values[$0] == nil }
  }

  private mutating func recordMissingImages(of rows: [CSVTable.Row], in table: MetadataTable) throws {
    guard let first = rows.first else { return }
    missingFiles = try rows.map { try UnusableFile(table.name(of: $0), missingFileError(of: $0, in: table)) }
    let count = "\(rows.count) of \(table.csv.rows.count.counted("row"))"
    let example = "\(quoted(table.name(of: first))) in line \(first.line)"
    let text = "Left out \(count) of the table, whose images are absent, such as \(example)."
    notes.append(ManifestNote(text, kind: .missingImages))
  }

  /// Finds the files in the column `image`. If the table is the only source of files, they become the records.
  /// - Returns: the rows of each record, and the line numbers of the rows whose files exist but are unusable.
  private mutating func matchListedFiles(of table: MetadataTable) throws -> ([[CSVTable.Row]], Set<Int>) {
    if !layout.isTableOnly { finder.restrict(toImages: records.map(\.scan.path)) }
    var listed: [(scan: Scan, row: CSVTable.Row)] = []
    var unusableLines: Set<Int> = []
    for row in table.csv.rows {
      let cell = table.values(of: row)[FieldName.image] ?? ""
      let location = table.location(of: row, field: FieldName.image)
      do {
        if let scan = try finder.findScan(cell, kind: .image, location: location) { listed.append((scan, row)) }
      } catch {
        unusableFiles.append(try UnusableFile(cell, error))
        unusableLines.insert(row.line)
      }
    }
    let listedByImage = Dictionary(grouping: listed, by: \.scan.pixels)
    let seriesNotes = finder.drainSeriesNotes()
    if layout.isTableOnly {
      records = listed.filter { listedByImage[$0.scan.pixels]?.first?.row == $0.row }.map { Record(scan: $0.scan) }
      notes += seriesNotes
    }
    return (records.map { listedByImage[$0.scan.pixels, default: []].map(\.row) }, unusableLines)
  }

  /// Returns the record with the fields of its rows. A volume can have a row, and so a record, per slice.
  private func joining(_ rows: [CSVTable.Row], of table: MetadataTable, to record: Record) throws -> [Record] {
    guard !rows.isEmpty else { return needsRow(record, in: table) ? [] : [record] }
    let bySlice = Dictionary(grouping: rows) { table.values(of: $0)[FieldName.slice] ?? "" }
    // Rows with and without a slice must not be mixed, or a slice could be read twice.
    let perFileFields = bySlice[""] == nil ? [FieldName.patient] : [FieldName.patient, FieldName.slice]
    try rejectContradictions(rows, in: table, fields: perFileFields)
    return try bySlice.values.sorted { $0[0].line < $1[0].line }.map { try merging($0, of: table, into: record) }
  }

  /// Returns the record with the fields of the rows of one image or slice.
  private func merging(_ rows: [CSVTable.Row], of table: MetadataTable, into record: Record) throws -> Record {
    // Rows may differ in the box, the spelling of the path and, for one-vs-rest classes (`single_label`), the label.
    var perRowFields = [FieldName.image, FieldName.box]
    if layout.labelRule.singleLabel != nil { perRowFields.append(FieldName.label) }
    try rejectContradictions(rows, in: table, fields: Set(table.columns.keys).subtracting(perRowFields).sorted())
    var record = record
    record.rows = rows
    for (field, cell) in table.values(of: rows[0]) {
      // The value from the path is kept if the cell is empty, or is a join key, which differs only in formatting.
      let isKept = record.values[field] != nil && (cell.isEmpty || table.joinKeys.contains(field))
      if !isKept { record.values[field] = cell }
    }
    return record
  }

  /// Rejects rows of one image that differ in some fields, since it would count twice or be in two splits.
  private func rejectContradictions(_ rows: [CSVTable.Row], in table: MetadataTable, fields: [String]) throws {
    let first = table.values(of: rows[0])
    let compared = fields.filter { !table.joinKeys.contains($0) }
    for row in rows.dropFirst() {
      let values = table.values(of: row)
      guard let field = compared.first(where: { values[$0] != first[$0] }) else { continue }
      var problem = "\(quoted(table.name(of: row))) is already listed in line \(rows[0].line) with another `\(field)`"
      if !table.listsFiles {
        problem += ". If the rows are for different files, name the column of the files in `columns`: `image: NAME`"
      } else if field == FieldName.label, let label = values[field], !label.isEmpty {
        problem += ", but \(MultiLabel.problem). \(MultiLabel.advice(label: label))"
      }
      throw DatasetError(table.location(of: row), problem)
    }
  }

  private func missingFileError(of row: CSVTable.Row, in table: MetadataTable) -> DatasetError {
    finder.folder.missingFileError(table.name(of: row), location: table.location(of: row, field: FieldName.image))
  }

  /// Returns the error for a table of which no row belongs to an image.
  private func noMatchError(for table: MetadataTable) -> DatasetError {
    guard let row = table.csv.rows.first else { return DatasetError(table.csv.file, "the table has no rows") }
    guard let field = table.joinKeys.first else { return missingFileError(of: row, in: table) }
    let pathValue = quoted(records.first?.values[field] ?? "")
    let examples = "the paths have values such as \(pathValue), and the table \(quoted(table.name(of: row)))"
    return DatasetError(table.csv.file, "no row matches an image in `{\(field)}`: \(examples)")
  }

  /// Adds a note if rows apply to several files. IDs may repeat across folders, so that the matches may be wrong.
  private mutating func noteSharedRows() {
    guard records.contains(where: { $0.values[FieldName.patient] == nil }) else { return }
    let byLine = Dictionary(grouping: records.filter { !$0.rows.isEmpty }) { $0.rows[0].line }
    let shared = byLine.filter { $0.value.count > 1 }
    guard let files = shared.min(by: { $0.key < $1.key })?.value else { return }
    let names = files.prefix(2).map { quoted($0.scan.name) }.list("and")
    let advice = "If they show one patient, call the placeholder `{patient}`; otherwise make `images` more specific."
    notes.append("Rows of the table that apply to several files: \(shared.count), for example to \(names). \(advice)")
  }
}
