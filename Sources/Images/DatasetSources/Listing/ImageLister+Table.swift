import Documents

/// Joins the table to the images.
extension ImageLister {
  /// The table rows of each of the `records`, and the line numbers of the rows whose files exist but are unusable.
  private typealias Matches = (rowsByRecord: [[CSVTable.Row]], unusableLines: Set<Int>)

  mutating func join(_ table: MetadataTable) throws {
    let matches: Matches =
      switch table.join {
      case .imageColumn: try matchListedFiles(of: table)
      case .fields: (records.map { table.rows(for: $0.values) }, [])
      }
    let matchedLines = matches.unusableLines.union(matches.rowsByRecord.joined().map(\.line))
    guard !matchedLines.isEmpty else { throw noMatchError(for: table) }
    let pairs = zip(records, matches.rowsByRecord)
    let unlisted = pairs.filter { record, rows in rows.isEmpty && needsRow(record, in: table) }
    records = try pairs.flatMap { record, rows in try joining(rows, of: table, to: record) }
    noteSharedRows()
    diagnostics.notes.add(
      .omission, "Left out images that have no row in the table", files: unlisted.map(\.0.scan.name))
    try recordMissingImages(of: table.csv.rows.filter { !matchedLines.contains($0.line) }, in: table)
    if table.csv.encoding == .windows1252 {
      diagnostics.notes.append("The table is not in UTF-8. It was read as \(table.csv.encoding.rawValue).")
    }
  }

  /// Whether an image needs a row: if rows are joined by IDs, or have a field that the image's path does not give.
  private func needsRow(_ record: Record, in table: MetadataTable) -> Bool {
    table.join != .imageColumn || table.columns.keys.contains { $0 != "image" && record.values[$0] == nil }
  }

  private mutating func recordMissingImages(of rows: [CSVTable.Row], in table: MetadataTable) throws {
    guard let first = rows.first else { return }
    diagnostics.missingFiles = try rows.map {
      try UnusableFile(table.name(of: $0), missingFileError(of: $0, in: table))
    }
    let count = "\(rows.count) of \(table.csv.rows.count.counted("row"))"
    let example = "\(quoted(table.name(of: first))) in line \(first.line)"
    let text = "Left out \(count) of the table, whose images are absent, such as \(example)."
    diagnostics.notes.append(ManifestNote(text, kind: .missingImages))
  }

  /// Finds the files in the column `image`. If the layout has no patterns, these files become the records.
  private mutating func matchListedFiles(of table: MetadataTable) throws -> Matches {
    if !layout.isTableOnly { finder.restrict(toImages: records.map(\.scan.path)) }
    var listed: [(scan: Scan, row: CSVTable.Row)] = []
    var unusableLines: Set<Int> = []
    for row in table.csv.rows {
      let cell = table.values(of: row)["image"] ?? ""
      let location = table.location(of: row, field: "image")
      do {
        if let scan = try finder.findScan(cell, kind: .image, location: location) { listed.append((scan, row)) }
      } catch {
        diagnostics.unusableFiles.append(try UnusableFile(cell, error))
        unusableLines.insert(row.line)
      }
    }
    let listedByImage = Dictionary(grouping: listed, by: \.scan.pixels)
    let seriesNotes = finder.drainSeriesNotes()
    if layout.isTableOnly {
      records = listedByImage.values.map(\.[0]).sorted { $0.row.line < $1.row.line }.map { Record(scan: $0.scan) }
      diagnostics.notes += seriesNotes
    }
    return (records.map { listedByImage[$0.scan.pixels, default: []].map(\.row) }, unusableLines)
  }

  /// Returns the record with the fields of its rows. A volume can have a row, and so a record, per slice.
  private func joining(_ rows: [CSVTable.Row], of table: MetadataTable, to record: Record) throws -> [Record] {
    guard !rows.isEmpty else { return needsRow(record, in: table) ? [] : [record] }
    let bySlice = Dictionary(grouping: rows) { table.values(of: $0)["slice"] ?? "" }
    // Rows with and without a slice must not be mixed, or a slice could be read twice.
    let selectsWholeVolume = bySlice.keys.contains(where: \.isEmpty)
    try rejectContradictions(rows, in: table, fields: selectsWholeVolume ? ["patient", "slice"] : ["patient"])
    let fieldsThatMayDiffer = layout.labelRule.singleLabel == nil ? ["image", "box"] : ["image", "box", "label"]
    let fields = table.columns.keys.sorted().filter { !fieldsThatMayDiffer.contains($0) }
    return try bySlice.values.sorted { $0[0].line < $1[0].line }.map { rows in
      try rejectContradictions(rows, in: table, fields: fields)
      var record = record
      record.rows = rows
      for (field, value) in table.values(of: rows[0]) {
        // The value from the path is kept if the cell is empty, or only another spelling of the join key.
        let isKept = record.values[field] != nil && (value.isEmpty || table.joinKeys.contains(field))
        if !isKept { record.values[field] = value }
      }
      return record
    }
  }

  /// Rejects rows of one image that differ in some fields, since it would count twice or be in two splits.
  private func rejectContradictions(_ rows: [CSVTable.Row], in table: MetadataTable, fields: [String]) throws {
    let first = table.values(of: rows[0])
    for row in rows.dropFirst() {
      let values = table.values(of: row)
      guard let field = fields.first(where: { values[$0] != first[$0] && !table.joinKeys.contains($0) }) else {
        continue
      }
      var problem = "\(quoted(table.name(of: row))) is already listed in line \(rows[0].line) with another `\(field)`"
      if table.join != .imageColumn {
        problem += ". If the rows are for different files, name the column of the files in `columns`: `image: NAME`"
      } else if field == "label", let label = values[field], !label.isEmpty {
        problem += ", but \(MultiLabel.problem). \(MultiLabel.advice(label: label))"
      }
      throw DatasetError(table.location(of: row), problem)
    }
  }

  private func missingFileError(of row: CSVTable.Row, in table: MetadataTable) -> DatasetError {
    finder.folder.missingFileError(table.name(of: row), location: table.location(of: row, field: "image"))
  }

  /// Returns the error for a table of which no row belongs to an image.
  private func noMatchError(for table: MetadataTable) -> DatasetError {
    guard let row = table.csv.rows.first else { return DatasetError(table.csv.file, "the table has no rows") }
    guard let field = table.joinKeys.first else { return missingFileError(of: row, in: table) }
    let examples = "\(quoted(records.first?.values[field] ?? "")), and the table \(quoted(table.name(of: row)))"
    let problem = "no row matches an image in `{\(field)}`: the paths have values such as \(examples)"
    return DatasetError(table.csv.file, problem)
  }

  /// Adds a note if rows apply to several files. IDs may repeat across folders, so that the matches may be wrong.
  private mutating func noteSharedRows() {
    guard records.contains(where: { $0.values["patient"] == nil }) else { return }
    let byLine = Dictionary(grouping: records.filter { !$0.rows.isEmpty }) { $0.rows[0].line }
    let shared = byLine.filter { $0.value.count > 1 }
    guard let files = shared.min(by: { $0.key < $1.key })?.value else { return }
    diagnostics.notes.append(
      """
      Rows of the table that apply to several files: \(shared.count), such as to \(quoted(files[0].scan.name)) and \
      \(quoted(files[1].scan.name)). If these show one patient, name the field `{patient}`; otherwise make `images` \
      more specific.
      """)
  }
}
