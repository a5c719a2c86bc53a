import Documents

/// Joins the rows of a metadata table to images: on the file in the column `image`, or on path placeholders.
struct TableJoin {
  private struct Matches {
    /// Each image with its rows, of which it may have none.
    var images: [(record: ImageRecord, rows: [CSVTable.Row])] = []

    /// The listed files that exist but cannot be read, each with the location of its row.
    var unusable: [(file: UnusableFile, row: String)] = []

    var notes: [ManifestNote] = []
  }

  let table: MetadataTable
  let layout: DatasetLayout
  let folder: DatasetFolder

  /// Adds the fields of the rows to the images, and records the images without a row and the rows without an image.
  func apply(to found: inout FoundImages, finder: inout TableFileFinder) throws {
    let matches = table.listsFiles ? try matchByFile(found.records, finder: &finder) : matchByJoinKeys(found.records)
    let matchedLines = Set(matches.images.flatMap { $0.rows.map(\.location) } + matches.unusable.map(\.row))
    guard !matchedLines.isEmpty else { throw noMatchError(image: found.records.first) }
    found.records = try matches.images.flatMap { try joining($0.rows, to: $0.record) }
    found.unusableFiles = matches.unusable.map(\.file)
    found.notes += matches.notes + notes(onSharedRowsOf: found.records) + doubts(aboutLabelsOf: found.records)

    found.rowsWithoutImage = table.csv.rows.filter { !matchedLines.contains($0.location) }
    let unlisted = matches.images.filter { $0.rows.isEmpty && needsRow($0.record) }.map(\.record)
    found.notes.add(
      unlisted: unlisted.map(\.file.name), classes: unlisted.map(\.classes), isSample: found.rowsWithoutImage.isEmpty)
    found.missingFiles = try found.rowsWithoutImage.map {
      try UnusableFile(table.name(of: $0), missingFileError(of: $0))
    }
  }

  private func matchByJoinKeys(_ records: [ImageRecord]) -> Matches {
    let exact = records.map { table.rows(for: $0.values) }
    let taken = Set(exact.joined().map(\.location))
    let key = { (values: [String: String]) in table.key(values).map { $0.lowercased() } }
    // Capitals are ignored only among the rows and images that are left, since `a1` and `A1` can be two files.
    let others = Dictionary(grouping: table.csv.rows.filter { !taken.contains($0.location) }) {
      key(table.values(of: $0))
    }
    return Matches(images: zip(records, exact).map { ($0, $1.isEmpty ? others[key($0.values), default: []] : $1) })
  }

  /// Matches the files in the column `image` to the records. Without path patterns, these files are the images.
  private func matchByFile(_ records: [ImageRecord], finder: inout TableFileFinder) throws -> Matches {
    if !layout.isTableOnly { finder.restrict(toImages: records.map(\.file.path)) }
    var matches = Matches()
    var tableRecords: [ImageRecord] = []
    var rowsByFile: [PixelSource: [CSVTable.Row]] = [:]
    for row in table.csv.rows where !table.name(of: row).isEmpty {
      let cell = table.name(of: row)
      let location = table.location(of: row, field: FieldName.image)
      do {
        guard let file = try finder.findImage(cell, kind: .image, location: location) else { continue }
        if rowsByFile[file.pixels] == nil { tableRecords.append(ImageRecord(file: file)) }
        rowsByFile[file.pixels, default: []].append(row)
      } catch {
        matches.unusable.append((try UnusableFile(cell, error), row.location))
      }
    }
    // If patterns have found the DICOM series, their notes have already been added.
    let seriesNotes = finder.takeDICOMSeriesNotes()
    if layout.isTableOnly { matches.notes = seriesNotes }
    matches.images = (layout.isTableOnly ? tableRecords : records).map { record in
      let rows = rowsByFile[record.file.pixels, default: []]
      // If `a1.png` has a row of its own, `A1.png` is another file.
      let exact = rows.filter {
        rows.count == 1 || !TextNormalization.differInCapitals(table.name(of: $0), record.file.path)
      }
      return (record, exact.isEmpty ? rows : exact)
    }
    return matches
  }

  /// Whether an image needs a row: if rows are joined on placeholders, or have labels or another field that
  /// its path does not give.
  private func needsRow(_ record: ImageRecord) -> Bool {
    !table.listsFiles || layout.labelRule.readsLists
      || table.columns.keys.contains { $0 != FieldName.image && record.values[$0] == nil }
  }

  /// Returns the record with the fields of its rows. A volume can have a row, and so a record, per slice.
  private func joining(_ rows: [CSVTable.Row], to record: ImageRecord) throws -> [ImageRecord] {
    guard !rows.isEmpty else { return needsRow(record) ? [] : [record] }
    let bySlice = Dictionary(grouping: rows) { table.values(of: $0)[FieldName.slice] ?? "" }
    // A row without a slice covers the whole volume, so no other row may select a slice: it would be read twice.
    let hasRowWithoutSlice = bySlice[""] != nil
    try rejectContradictions(rows, fields: [FieldName.patient] + (hasRowWithoutSlice ? [FieldName.slice] : []))
    return try bySlice.values.sorted { $0[0].line < $1[0].line }.map { try merging($0, into: record) }
  }

  /// Returns the record with the fields of the rows of one image or slice.
  private func merging(_ rows: [CSVTable.Row], into record: ImageRecord) throws -> ImageRecord {
    // Rows may differ in the box, the spelling of the path and, if an image may have several, the label.
    var fieldsThatMayDiffer = [FieldName.image, FieldName.box]
    if layout.labelRule.readsLists { fieldsThatMayDiffer.append(FieldName.label) }
    try rejectContradictions(rows, fields: Set(table.columns.keys).subtracting(fieldsThatMayDiffer).sorted())
    var record = record
    record.rows = rows
    for (field, cell) in table.values(of: rows[0]) {
      // The value from the path is kept if the cell is empty, or is a join key, which differs only in formatting.
      let isKept = record.values[field] != nil && (cell.isEmpty || table.joinKeys.contains(field))
      if !isKept { record.replacedValues[field] = record.values.updateValue(cell, forKey: field) }
    }
    return record
  }

  /// Rejects rows of one image that differ in some fields, since it would count twice or be in two splits.
  private func rejectContradictions(_ rows: [CSVTable.Row], fields: [String]) throws {
    let first = table.values(of: rows[0])
    let compared = fields.filter { !table.joinKeys.contains($0) }
    for row in rows.dropFirst() {
      let values = table.values(of: row)
      guard let field = compared.first(where: { values[$0] != first[$0] }) else { continue }
      var problem = "\(quoted(table.name(of: row))) is already listed in line \(rows[0].line) with another `\(field)`"
      if !table.listsFiles {
        problem += ". If the rows are for different files, name the column of the files in `columns`: `image: NAME`"
      } else if field == FieldName.label, values[field]?.isEmpty == false {
        problem += ". \(MultiLabel.advice)"
      }
      throw DatasetError(table.location(of: row), problem)
    }
  }

  private func missingFileError(of row: CSVTable.Row) -> DatasetError {
    let location = table.location(of: row, field: FieldName.image)
    return folder.missingFileError(table.name(of: row), location: location, advice: table.formatAdvice(for: row))
  }

  /// Returns the error for a table of which no row belongs to an image. `image` serves as an example.
  private func noMatchError(image: ImageRecord?) -> DatasetError {
    guard let row = table.csv.rows.first else { return DatasetError(table.csv.file, "the table has no rows") }
    guard let field = table.joinKeys.first else { return missingFileError(of: row) }
    let pathValue = quoted(image?.values[field] ?? "")
    let examples =
      "the paths have values such as \(pathValue), but the table has values such as \(quoted(table.name(of: row)))"
      + table.formatAdvice(for: row)
    return DatasetError(table.csv.file, "no row matches the `{\(field)}` in the path of any image: \(examples)")
  }

  /// Returns a doubt if the path and the row of an image have different labels.
  private func doubts(aboutLabelsOf records: [ImageRecord]) -> [ManifestNote] {
    let differing = records.filter { record in
      guard !layout.labelRule.readsLists, let inPath = record.replacedValues[FieldName.label] else { return false }
      return Set([inPath, record[FieldName.label] ?? ""].map(TextNormalization.normalizedValue)).count > 1
    }
    return .doubt(
      "Images whose path and row have different labels", files: differing.map(\.file.name),
      fix: "If the table is right, replace `{label}` in `images` by `*`; otherwise rename its column")
  }

  /// Returns a note if rows apply to several files. IDs may repeat across folders, so that the matches may be wrong.
  private func notes(onSharedRowsOf records: [ImageRecord]) -> [ManifestNote] {
    // If the paths have the patients, it is normal that a row describes all images of a patient.
    guard !layout.pathFields.contains(where: { $0.lowercased() == FieldName.patient }) else { return [] }
    let byLine = Dictionary(grouping: records.filter { !$0.rows.isEmpty }) { $0.rows[0].location }
    let shared = byLine.filter { $0.value.count > 1 }
    guard let sharing = shared.min(by: { $0.key < $1.key })?.value else { return [] }
    // Equally named files of one view are probably those of different collections, of which the table describes one.
    let namesakes = shared.values.filter { files in
      files.firstDuplicate { [$0.file.name.split(separator: "/").last.map(String.init), $0[FieldName.view]] } != nil
    }
    let hasLabels =
      layout.labelRule.readsLists
      || (table.columns[FieldName.label] != nil && !layout.pathFields.contains(FieldName.label))
    if hasLabels, !namesakes.isEmpty {
      return .doubt(
        "Files of one name in different folders that get their label from one row",
        files: namesakes.joined().map(\.file.name).sorted(),
        fix: "Make `images` more specific or, if they belong together, use `{patient}` or `{view}` in it")
    }
    guard records.contains(where: { $0.values[FieldName.patient] == nil }) else { return [] }
    let names = sharing.prefix(2).map { quoted($0.file.name) }.list("and")
    let advice = "If they show one patient, call the placeholder `{patient}`; otherwise make `images` more specific."
    let start = "Rows of the table that apply to several files: \(shared.count)"
    let message = DatasetMessage("\(start), for example to \(names). \(advice)", withoutNames: "\(start). \(advice)")
    return [ManifestNote(message)]
  }
}
