import Documents

/// Joins the table to the images.
extension ImageLister {
  mutating func join(_ table: FieldTable) throws {
    let (rowsByImage, unusableLines) = table.isJoinedOnFiles ? try findImages(of: table) : ([:], [])
    var matchedLines = unusableLines
    var joined: [Record] = []
    var unlisted: [String] = []
    for record in records {
      let rows = table.isJoinedOnFiles ? rowsByImage[record.scan.pixels] ?? [] : table.rows(for: record.values)
      matchedLines.formUnion(rows.map(\.line))
      if !rows.isEmpty {
        joined += try records(of: record, rows: rows, in: table)
      } else if table.isJoinedOnFiles, table.columns.keys.allSatisfy({ $0 == "image" || record.values[$0] != nil }) {
        // The path supplies every field that a row could, so the image needs none.
        joined.append(record)
      } else {
        unlisted.append(record.scan.name)
      }
    }
    guard !matchedLines.isEmpty else { throw noMatchError(for: table) }
    records = joined
    noteSharedRows()
    draft.notes.add("Left out images that have no row in the table", unlisted)
    try recordMissingImages(of: table.csv.rows.filter { !matchedLines.contains($0.line) }, in: table)
    if table.csv.encoding == .windows1252 {
      draft.notes.append("The table is not in UTF-8. It was read as \(table.csv.encoding.rawValue).")
    }
  }

  private mutating func recordMissingImages(of rows: [CSVTable.Row], in table: FieldTable) throws {
    guard let first = rows.first else { return }
    draft.missingFiles = try rows.map { try UnusableFile(table.name(of: $0), missingFileError(of: $0, in: table)) }
    let count = "\(rows.count) of \(table.csv.rows.count.counted("row"))"
    let example = "\(quoted(table.name(of: first))) in line \(first.line)"
    let text = "Left out \(count) of the table, whose images are absent, such as \(example)."
    draft.notes.append(ManifestNote(text, kind: .missingImages))
  }

  /// Returns the rows of each file in the column `image`, and the lines whose files are unusable. If the layout has
  /// no patterns, it also adds a record for each file.
  private mutating func findImages(of table: FieldTable) throws -> ([PixelSource: [CSVTable.Row]], Set<Int>) {
    if !layout.isTableOnly { finder.restrict(toImages: records.map(\.scan.path)) }
    var rowsByImage: [PixelSource: [CSVTable.Row]] = [:]
    var unusableLines: Set<Int> = []
    for row in table.csv.rows {
      let cell = table.values(of: row)["image"] ?? ""
      let location = table.location(of: row, field: "image")
      do {
        guard let scan = try finder.findScan(cell, kind: .image, location: location) else { continue }
        if layout.isTableOnly, rowsByImage[scan.pixels] == nil { records.append(Record(scan: scan)) }
        rowsByImage[scan.pixels, default: []].append(row)
      } catch {
        draft.unusableFiles.append(try UnusableFile(cell, error))
        unusableLines.insert(row.line)
      }
    }
    if layout.isTableOnly { draft.notes += finder.seriesNotes.map(\.text).uniqued().map(ManifestNote.omission) }
    return (rowsByImage, unusableLines)
  }

  /// Returns the record with the fields of its rows. A volume can have a row, and so a record, per slice.
  private func records(of record: Record, rows: [CSVTable.Row], in table: FieldTable) throws -> [Record] {
    let bySlice = Dictionary(grouping: rows) { table.values(of: $0)["slice"] ?? "" }
    // A row without a slice selects slices by the settings, which could include the slice of another row.
    try rejectContradictions(rows, in: table, fields: bySlice[""] == nil ? ["patient"] : ["patient", "slice"])
    let fieldsThatMayDiffer = layout.labelRule.singleLabel == nil ? ["image", "box"] : ["image", "box", "label"]
    let fields = table.columns.keys.sorted().filter { !fieldsThatMayDiffer.contains($0) }
    return try bySlice.values.sorted { $0[0].line < $1[0].line }.map { rows in
      try rejectContradictions(rows, in: table, fields: fields)
      var record = record
      record.rows = rows
      for (field, value) in table.values(of: rows[0]) {
        // The value from the path is kept if the cell is empty, or only another spelling of the join key.
        let isKept = record.values[field] != nil && (value.isEmpty || table.sharedFields.contains(field))
        if !isKept { record.values[field] = value }
      }
      return record
    }
  }

  /// Rejects rows of one image that differ in some fields, since it would count twice or be in two splits.
  private func rejectContradictions(_ rows: [CSVTable.Row], in table: FieldTable, fields: [String]) throws {
    let first = table.values(of: rows[0])
    for row in rows.dropFirst() {
      let values = table.values(of: row)
      guard let field = fields.first(where: { values[$0] != first[$0] && !table.sharedFields.contains($0) }) else {
        continue
      }
      var problem = "\(quoted(table.name(of: row))) is already listed in line \(rows[0].line) with another `\(field)`"
      if !table.isJoinedOnFiles {
        problem += ". If the rows are for different files, name the column of the files in `columns`: `image: NAME`"
      } else if field == "label", let label = values[field], !label.isEmpty {
        problem += ", but \(MultiLabel.problem). \(MultiLabel.advice(label: label))"
      }
      throw DatasetError(table.location(of: row), problem)
    }
  }

  private func missingFileError(of row: CSVTable.Row, in table: FieldTable) -> DatasetError {
    finder.folder.missingFileError(table.name(of: row), location: table.location(of: row, field: "image"))
  }

  /// Returns the error for a table of which no row belongs to an image.
  private func noMatchError(for table: FieldTable) -> DatasetError {
    guard let row = table.csv.rows.first else { return DatasetError(table.csv.file, "the table has no rows") }
    guard let field = table.sharedFields.first else { return missingFileError(of: row, in: table) }
    let examples = "\(quoted(records.first?.values[field] ?? "")), and the table \(quoted(table.name(of: row)))"
    let problem = "no row matches an image in `{\(field)}`: the paths have values such as \(examples)"
    return DatasetError(table.csv.file, problem)
  }

  /// Notes rows that apply to several files. Numbering can restart in each folder, while the table describes only one.
  private mutating func noteSharedRows() {
    guard records.contains(where: { $0.values["patient"] == nil }) else { return }
    let byLine = Dictionary(grouping: records.filter { !$0.rows.isEmpty }) { $0.rows[0].line }
    let shared = byLine.filter { $0.value.count > 1 }
    guard let files = shared.min(by: { $0.key < $1.key })?.value else { return }
    draft.notes.append(
      """
      Rows of the table that apply to several files: \(shared.count), such as to \(quoted(files[0].scan.name)) and \
      \(quoted(files[1].scan.name)). If these show one patient, name the field `{patient}`; otherwise narrow `images`.
      """)
  }
}
