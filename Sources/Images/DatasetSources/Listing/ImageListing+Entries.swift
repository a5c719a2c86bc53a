import Documents
import Images

/// Converts the records of the images to the entries of a manifest.
extension ImageListing {
  /// Returns the manifest of the images. An image without a label gets an empty one.
  /// - Parameters:
  ///   - patients: the rule that the user has stated.
  ///   - defaultPatterns: capture `{patient}` and `{view}` at the end of a path, if nothing else states them.
  /// - Throws: `DatasetError` if the dataset names patients, and the rule is `none`.
  package func manifest(
    patients: PatientRule = .unstated, defaultPatterns: [WildcardPattern] = []
  ) throws -> DatasetManifest {
    guard records.count <= DatasetManifest.maxImages else {
      throw DatasetError(
        layout.path, expected: "at most \(DatasetManifest.maxImages) images", found: "\(records.count)")
    }
    var finder = finder
    let (named, sources) = try recordsWithPatients(by: patients, or: defaultPatterns)
    var entries = try entries(of: named, finder: &finder)
    let patientNotes = entries.mergePatients()
    setPositions(of: &entries, patterns: patients == .eachFile ? [] : patients.patterns + defaultPatterns)
    // This comes after the volumes are formed, since the joined patients may each have one.
    if sources.count > 1 { entries.joinPatients(namedBy: sources) }
    var manifest = DatasetManifest(
      entries: entries, missingFiles: found.missingFiles, unusableFiles: found.unusableFiles)
    manifest.notes = found.notes + finder.takeDICOMSeriesNotes() + patientNotes
    addMetadata(to: &manifest)

    if let maskFolder, !manifest.entries.hasMasks, !entries.isEmpty { try manifest.addMasks(in: maskFolder) }
    return manifest
  }

  /// Sets the names of the columns, the order of the classes, and the texts that explain how the files were read.
  private func addMetadata(to manifest: inout DatasetManifest) {
    manifest.columnNames = table?.columnNames ?? ColumnNames()
    manifest.columnNames.others.insert(contentsOf: layout.customFields, at: 0)
    manifest.labelColumns = labelColumns?.names ?? []
    manifest.labelValues = labelColumns?.values.sorted() ?? []
    manifest.notes += labelColumns?.notes ?? labelList.notes
    let disputed = records.filter { !disputedLabels(of: $0, in: $0.rows).isEmpty }.map(\.file.name)
    manifest.notes += layout.labelRule.policy?.doubt("Images whose rows disagree on a label", files: disputed) ?? []
    if let table {
      manifest.notes += notes(onRowsWithoutImageIn: table) + notes(onOtherImagesIn: table)
      manifest.notes += notes(onContradictionsIn: table)
      manifest.rowNames = listingRows.map(table.name(of:))
      manifest.rowCounts = (table.csv.rows.count, table.csv.rows.count - found.rowsWithoutImage.count)
    }
    manifest.classOrder = layout.isACDC ? ACDC.diagnoses : nil
    let hasCustomPatterns = !layout.isTableOnly && !layout.isFolder && !layout.isACDC
    if hasCustomPatterns { manifest.layoutDescription = summaryLines.joined(separator: "\n") }
    let hasBoxes = manifest.entries.contains { if case .shapes = $0.mask { true } else { false } }
    if hasBoxes, let note = table?.boxFormatNote { manifest.notes.append(note) }
  }

  /// The usual names of a column that says whose opinion a row is. They only raise a doubt, and decide no label.
  private static let readerColumns: Set = ["annotator", "rad_id", "radiologist", "rater", "reader", "reader_id"]

  /// Returns the labels that one row or reader of an image has and another denies.
  private func disputedLabels(of record: ImageRecord, in rows: [CSVTable.Row]) -> [String] {
    guard rows.count > 1, let policy = layout.labelRule.policy else { return [] }
    let isFinding = labelColumns == nil ? MultiLabel.isFinding(label:) : MultiLabel.isFinding(column:)
    let column = table?.csv.columns.firstIndex { Self.readerColumns.contains($0.lowercased()) }
    let byReader = column.map { column in Array(Dictionary(grouping: rows) { $0.cells[column] }.values) } ?? []
    let answers = (byReader.count > 1 ? byReader : rows.map { [$0] }).map { labels(of: record, in: $0) }
    // A row per box or per finding has only that label, but a row without findings denies all.
    let areComplete =
      byReader.count > 1
      || table?.columns[FieldName.box] == nil && (labelColumns != nil || answers.contains { $0.present.count > 1 })
    let complete = answers.filter { areComplete || !$0.present.contains(where: isFinding) }
    return answers.flatMap(\.present).uniqued().filter { label in
      (policy.names.isEmpty ? isFinding(label) : policy.names.contains(label))
        && complete.contains { [.negative, .uncertain].contains($0[label]) }
    }
  }

  /// The rows of the table if it lists the images, and otherwise none.
  private var listingRows: [CSVTable.Row] { layout.isTableOnly ? table?.csv.rows ?? [] : [] }

  /// Returns the records with their final views and a patient, and the names that each source of patients gives them.
  private func recordsWithPatients(
    by rule: PatientRule, or defaults: [WildcardPattern]
  ) throws -> (records: [ImageRecord], sources: [[String?]]) {
    let hasField = layout.perImageFields.contains(FieldName.patient)
    // A column on which the table is joined only repeats the field of the paths.
    let column = table?.joinKeys.contains(FieldName.patient) == true ? nil : table?.columnNames.patient
    let source = column.map { "the column \(quoted($0))" } ?? (hasField ? "`{patient}` in the paths" : nil)
    if let source { try rule.requireAgreement(with: source, at: layout.path) }
    let matches = (rule == .unstated ? defaults : rule.patterns).firstMatches(in: records.map(\.file.path), atEnd: true)
    var sources: [[String?]] = []
    if let table, column != nil {
      sources.append(records.map { $0.rows.first.flatMap { table.values(of: $0)[FieldName.patient] } })
    }
    if hasField { sources.append(records.map { $0.replacedValues[FieldName.patient] ?? $0[FieldName.patient] }) }
    if rule.statesPatients { sources.append(matches.map { $0?[FieldName.patient] }) }
    let named = zip(records, matches).map { original, captured in
      var record = original
      if source == nil, let name = captured?[FieldName.patient] { record.values[FieldName.patient] = name }
      let lacksView = record[FieldName.view].flatMap(TextNormalization.normalizedValue) == nil
      if lacksView, captured != nil || record[FieldName.view] == nil {
        record.values[FieldName.view] = captured?[FieldName.view]
      }
      return record
    }
    return (named, sources)
  }

  /// Returns an entry per record. Its `cells` are in the order of the column names that `addMetadata` sets.
  private func entries(of records: [ImageRecord], finder: inout TableFileFinder) throws -> [ManifestEntry] {
    let splits = DatasetSplit.splits(named: Set(records.compactMap { $0.values[FieldName.split] }))
    let customFields = layout.customFields
    let unusedColumns = table?.unusedColumns ?? []
    let rowIndices = Dictionary(zip(listingRows.map(\.location), 0...)) { first, _ in first }
    let notation = notation(of: records.compactMap { $0[FieldName.label] })
    let formulaErrors: Set = ["#DIV/0!", "#NAME?", "#NULL!", "#NUM!", "#REF!", "#VALUE!"]
    return try records.map { record in
      for field in [FieldName.label, FieldName.patient] where formulaErrors.contains(record[field] ?? "") {
        throw error(in: field, of: record, expected: "a value instead of a formula's error")
      }
      let mask = try mask(of: record, finder: &finder)
      let split = try split(of: record, among: splits)
      let label = record[FieldName.label] ?? ""
      let patient = record.values[FieldName.patient].map(Patient.named) ?? .unknown(file: record.file.name)
      let placeholderValues = customFields.map { record.values[$0] ?? "" }
      let tableCells = record.rows.first?.cells(at: unusedColumns) ?? unusedColumns.map { _ in "" }
      return ManifestEntry(
        pixels: record.file.pixels, mask: mask, slice: try slice(of: record),
        label: try layout.labelRule.className(
          of: label, in: notation, location: location(of: record, field: FieldName.label)),
        labels: self.labels(of: record, in: record.rows), patient: patient, split: split,
        group: record[FieldName.group], view: record.values[FieldName.view],
        site: record[FieldName.site], cells: placeholderValues + tableCells,
        rawLabel: hasCSVColumn(for: FieldName.label) ? label : nil, location: location(of: record),
        name: record.file.name, path: record.file.path, inputRows: record.rows.compactMap { rowIndices[$0.location] })
    }
  }

  /// Makes the files with a `slice` the slices of volumes. The files of a volume have the same patient, view and
  /// further fields in their paths. Without a patient, only a path can tell the volume.
  /// - Parameter patterns: those that capture the patients at the ends of the paths.
  private func setPositions(of entries: inout [ManifestEntry], patterns: [WildcardPattern]) {
    let numbering = patterns.filter { $0.fields.contains(FieldName.slice) }
    let captured = numbering.firstMatches(in: entries.map(\.path), atEnd: true)
    let pathFields = layout.imageFields
    var volumes: [[String: String]: String] = [:]
    for (index, record) in records.enumerated() where !record.file.pixels.isVolume {
      let patient = entries[index].patient.name
      var fields = record.values.filter { pathFields.contains($0.key) }.merging(captured[index] ?? [:]) { own, _ in own
      }
      let inPath = fields.removeValue(forKey: FieldName.slice)
      guard let number = inPath ?? record[FieldName.slice], inPath != nil || patient != nil else { continue }
      if let patient {
        // The slices of a volume may be in the folders of several classes.
        fields[FieldName.label] = nil
        fields[FieldName.patient] = patient
      }
      fields[FieldName.view] = entries[index].view
      let volume = volumes[fields] ?? record.file.name
      volumes[fields] = volume
      entries[index].position = SlicePosition(volume: volume, number: number)
      if patient == nil { entries[index].patient = .unknown(file: volume) }
    }
  }

  /// Returns the labels in some rows of an image; none unless it may have several.
  private func labels(of record: ImageRecord, in rows: [CSVTable.Row]) -> ImageLabels {
    guard let policy = layout.labelRule.policy else { return ImageLabels() }
    let all = labelColumns?.labels(in: rows) ?? labelList.labels(in: labelCells(of: rows, or: record.classes))
    return policy.settling(disputedLabels(of: record, in: rows), in: all)
  }

  private func split(of record: ImageRecord, among splits: [String: DatasetSplit]) throws -> DatasetSplit? {
    guard let name = record.values[FieldName.split] else { return nil }
    if let split = splits[name] { return split }
    throw error(in: FieldName.split, of: record, expected: DatasetSplit.expectedNames)
  }

  /// Returns the slice to read from a volume. A placeholder `{slice}` in the path of an image is its `position`.
  private func slice(of record: ImageRecord) throws -> Int? {
    guard let text = record[FieldName.slice], !layout.imageFields.contains(FieldName.slice) else { return nil }
    if let number = Int(text), number >= 0 { return number }
    throw error(in: FieldName.slice, of: record, expected: "a slice number from 0")
  }

  private func notation(of labels: [String]) -> DecimalNotation {
    DecimalNotation(of: labels.uniqued(), isOfWorkbook: layout.table?.paths.allSatisfy(CSVTable.isWorkbook) == true)
  }

  /// Whether a field comes from a table file. The table of the ACDC dataset exists only in memory.
  private func hasCSVColumn(for field: String) -> Bool {
    table?.columns[field] != nil && !layout.isACDC
  }

  private func notes(onRowsWithoutImageIn table: MetadataTable) -> [ManifestNote] {
    // A row of a joined table, such as that of a further patient, names no image that could be absent.
    func namesImage(_ row: CSVTable.Row) -> Bool {
      !table.joinCells(of: row).contains(CSVTable.absentCell)
    }
    var notes: [ManifestNote] = []
    let unjoined = found.rowsWithoutImage.filter { !namesImage($0) }
    notes.add(.unused, "Rows that belong to no image", files: unjoined.map(\.location))
    let rows = found.rowsWithoutImage.filter(namesImage)
    guard let first = rows.first else { return notes }
    let count = "\(rows.count) of \(table.csv.rows.count.counted("row"))"
    let name = table.name(of: first)
    let message = DatasetMessage(
      "Left out \(count) of the table, whose images are absent",
      suchAs: "\(name.isEmpty ? "the empty cell" : quoted(name)) in line \(first.line)",
      table.formatAdvice(for: first) + ".")
    return notes + [ManifestNote(message, kind: .missingImages)] + self.notes(onClassesOnlyIn: rows, of: table)
  }

  /// Returns a warning if all images of a class are absent, since the study would silently have another task.
  private func notes(onClassesOnlyIn absent: [CSVTable.Row], of table: MetadataTable) -> [ManifestNote] {
    func classes(in labels: [String]) -> Set<String> {
      let notation = notation(of: labels)
      let names = Set(labels).compactMap { try? layout.labelRule.className(of: $0, in: notation, location: "") }
      return Set(names.filter { !$0.isEmpty && !ClassName.isMissing($0) })
    }
    let lost = classes(in: absent.compactMap { table.values(of: $0)[FieldName.label] })
      .subtracting(classes(in: records.compactMap { $0[FieldName.label] }))
    guard !lost.isEmpty else { return [] }
    return [ManifestNote("All images of \(ClassName.phrase(ClassName.sorted(lost))) are absent.", kind: .warning)]
  }

  /// Returns a note for each further column in which the rows of one image differ. Rows that differ in a field, such as
  /// the label, are an error of the join.
  private func notes(onContradictionsIn table: MetadataTable) -> [ManifestNote] {
    var notes: [ManifestNote] = []
    let repeated = records.filter { $0.rows.count > 1 }
    // A row per box describes that box.
    guard table.columns[FieldName.box] == nil, !repeated.isEmpty else { return notes }
    for index in table.unusedColumns where labelColumns?.contains(index) != true {
      let differing = repeated.filter { Set($0.rows.map { trimmed($0.cells[index]) }).count > 1 }
      notes.add(
        .remark, "Images whose rows differ in \(quoted(table.csv.columns[index])) have the value of the first row",
        files: differing.map(\.file.name))
    }
    return notes
  }

  /// Returns a note for each unused column that lists further images, such as those of the other eye.
  private func notes(onOtherImagesIn table: MetadataTable) -> [ManifestNote] {
    var finder = finder
    return table.unusedColumns.compactMap { index in
      let name = table.csv.columns[index]
      guard let cell = records.first?.rows.first?.cells[index],
        CSVTable.containsImageName([cell]),
        let file = try? finder.findImage(trimmed(cell), kind: .image, location: table.csv.file),
        !records.contains(where: { $0.file.pixels == file.pixels })
      else { return nil }
      return ManifestNote(
        """
        The column \(quoted(name)) names files that are not used. If they are further images, give each a row. If they \
        are masks, set `mask` in `columns`.
        """, kind: .unused)
    }
  }

  /// Returns the boxes or the mask in the table, or else those of the patterns. A bad mask file is `unusable`.
  private func mask(of record: ImageRecord, finder: inout TableFileFinder) throws -> MaskSource? {
    guard record.masksByLabel.isEmpty else { return .byLabel(record.masksByLabel) }
    let image = record.file.pixels
    let patternMask = MaskSource(record.masks, of: image, location: location(of: record))
    // A pattern for masks overrides the table, and only a row that lists a file can have its mask.
    guard layout.masks == nil, let table, table.listsFiles, !record.rows.isEmpty else { return patternMask }
    let shapes = try record.rows.compactMap { row in
      var box = try table.box(in: row, isVolume: image.isVolume)
      if layout.labelRule.readsLists { box?.labels = labels(of: record, in: [row]).present }
      return box
    }
    guard shapes.isEmpty else { return .shapes(shapes) }
    guard let path = record[FieldName.mask] else { return patternMask }
    let location = location(of: record, field: FieldName.mask)
    do {
      guard let mask = try finder.findImage(path, kind: .mask, location: location)?.pixels else {
        throw finder.folder.missingFileError(path, location: location)
      }
      // For a missing mask, the finder falls back to a file of the same name, which can be the image itself.
      guard mask != image else {
        throw error(in: FieldName.mask, of: record, expected: "a file other than the image").caused(by: .missingMask)
      }
      return MaskSource([mask], of: image, location: location)
    } catch let error as DatasetError where error.defect != nil {
      // The problem concerns only this file, so the other images remain usable.
      return .unusable(error)
    }
  }

  /// Returns, for errors, the table cell or placeholder that supplied a field; without a field, the row or the path.
  private func location(of record: ImageRecord, field: String? = nil) -> String {
    let isInTable = layout.isTableOnly || (field.map(hasCSVColumn) ?? false)
    if isInTable, let table, let row = record.rows.first { return table.location(of: row, field: field) }
    let path = layout.root.isEmpty ? record.file.name : "\(layout.root)/\(record.file.name)"
    return field.map { "\(path): `{\($0)}`" } ?? path
  }

  private func error(in field: String, of record: ImageRecord, expected: String) -> DatasetError {
    DatasetError(
      location(of: record, field: field), expected: expected, found: record[field].map(quoted) ?? "an empty cell")
  }
}
