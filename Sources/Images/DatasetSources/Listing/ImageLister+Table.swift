import Documents
import Foundation

/// Joins the table to the images.
extension ImageLister {
  mutating func join(_ table: FieldTable) throws {
    var usedLines: Set<Int> = []
    let rowsByImage = table.namesFiles ? try findImages(of: table, unusableLines: &usedLines) : [:]
    var joined: [Record] = []
    var unlisted: [String] = []
    for record in records {
      let rows = table.namesFiles ? rowsByImage[record.scan.pixels] ?? [] : table.rows(for: record.values)
      usedLines.formUnion(rows.map(\.line))
      if !rows.isEmpty {
        joined += try Self.records(of: record, rows: rows, in: table, layout.labelRule)
      } else if table.namesFiles, table.columns.keys.allSatisfy({ $0 == "image" || record.values[$0] != nil }) {
        // The path says all that a row could say.
        joined.append(record)
      } else {
        unlisted.append(record.scan.name)
      }
    }
    let absent = table.table.rows.filter { !usedLines.contains($0.line) }
    guard !usedLines.isEmpty else { throw disagreement(with: table) }
    records = joined
    noteSharedRows()
    notes.add("Left out images that have no row in the table", unlisted)
    absentFiles = try absent.map { try UnusableFile(table.name(of: $0), missingFileError(of: $0, in: table)) }
    if let first = absent.first {
      let note = """
        Left out \(absent.count) of \(table.table.rows.count.counted("row")) of the table, whose images are absent, \
        such as \(quoted(table.name(of: first))) in line \(first.line).
        """
      absenceNote = note
      notes.append(.omission(note))
    }
    if table.table.encoding == .windows1252 {
      notes.append("The table is not in UTF-8. It was read as \(table.table.encoding.rawValue).")
    }
  }

  /// Returns the rows of each file that the table names. Without patterns, these files become the images.
  private mutating func findImages(of table: FieldTable, unusableLines: inout Set<Int>) throws -> [PixelSource:
    [CSVTable.Row]]
  {
    if !layout.images.isEmpty { finder.restrict(toImages: records.map(\.scan.path)) }
    var rowsByImage: [PixelSource: [CSVTable.Row]] = [:]
    for row in table.table.rows {
      let cell = table.values(of: row)["image"] ?? ""
      do {
        guard let scan = try finder.scan(cell, role: .image, location: table.location(of: row, field: "image")) else {
          continue
        }
        if layout.images.isEmpty, rowsByImage[scan.pixels] == nil { records.append(Record(scan: scan)) }
        rowsByImage[scan.pixels, default: []].append(row)
      } catch {
        unusableFiles.append(try UnusableFile(cell, error))
        unusableLines.insert(row.line)
      }
    }
    if layout.images.isEmpty { notes += finder.seriesNotes.map(\.text).uniqued().map(ManifestNote.omission) }
    return rowsByImage
  }

  /// Returns the record with the fields of its rows. A volume can have a row, and so a record, per slice.
  private static func records(
    of record: Record, rows: [CSVTable.Row], in table: FieldTable, _ rule: LabelRule
  ) throws -> [Record] {
    let bySlice = Dictionary(grouping: rows) { table.values(of: $0)["slice"] ?? "" }
    // A row without a slice selects slices by the settings, which could include the slice of another row.
    try rejectContradictions(rows, in: table, fields: bySlice[""] == nil ? ["patient"] : ["patient", "slice"])
    let varying = table.sharedFields + ["image", "box"] + (rule.singleLabel == nil ? [] : ["label"])
    let fields = table.columns.keys.sorted().filter { !varying.contains($0) }
    return try bySlice.values.sorted { $0[0].line < $1[0].line }.map { rows in
      try rejectContradictions(rows, in: table, fields: fields)
      var record = record
      record.rows = rows
      for (field, value) in table.values(of: rows[0]) {
        // Paths keep their spelling of the fields on which the table is joined.
        let isKept = record.values[field] != nil && (value.isEmpty || table.sharedFields.contains(field))
        if !isKept { record.values[field] = value }
      }
      return record
    }
  }

  /// Rejects rows of one image that differ in some fields, so that it would count twice or be in two splits.
  private static func rejectContradictions(_ rows: [CSVTable.Row], in table: FieldTable, fields: [String]) throws {
    let first = table.values(of: rows[0])
    for row in rows.dropFirst() {
      let values = table.values(of: row)
      guard let field = fields.first(where: { values[$0] != first[$0] && !table.sharedFields.contains($0) }) else {
        continue
      }
      var problem = "\(quoted(table.name(of: row))) is already listed in line \(rows[0].line) with another `\(field)`"
      if !table.namesFiles {
        problem += ". If the rows are for different files, name the column of the files in `columns`: `image: NAME`"
      } else if field == "label", let label = values[field], !label.isEmpty {
        problem += ", but \(SeveralLabels.problem). \(SeveralLabels.advice(label: label))"
      }
      throw DatasetError(table.location(of: row), problem)
    }
  }

  private func missingFileError(of row: CSVTable.Row, in table: FieldTable) -> DatasetError {
    finder.folder.missingFileError(table.name(of: row), location: table.location(of: row, field: "image"))
  }

  /// The error for a table of which no row belongs to an image.
  private func disagreement(with table: FieldTable) -> DatasetError {
    guard let row = table.table.rows.first else { return DatasetError(table.table.file, "the table has no rows") }
    guard let field = table.sharedFields.first else { return missingFileError(of: row, in: table) }
    return DatasetError(
      table.table.file,
      """
      no row agrees with an image in `{\(field)}`: the paths have values such as \
      \(quoted(records.first?.values[field] ?? "")), and the table \(quoted(table.name(of: row)))
      """)
  }

  /// Notes rows that apply to several files. Numbering can restart in each folder, while the table describes only one.
  private mutating func noteSharedRows() {
    guard records.contains(where: { $0.values["patient"] == nil }) else { return }
    let byLine = Dictionary(grouping: records.filter { !$0.rows.isEmpty }) { $0.rows[0].line }
    let shared = byLine.filter { $0.value.count > 1 }
    guard let files = shared.min(by: { $0.key < $1.key })?.value else { return }
    notes.append(
      """
      Rows of the table that apply to several files: \(shared.count), such as to \(quoted(files[0].scan.name)) and \
      \(quoted(files[1].scan.name)). If these show one patient, name the field `{patient}`; otherwise narrow `images`.
      """)
  }
}
