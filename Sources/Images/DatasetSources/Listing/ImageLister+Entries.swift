import Documents
import Images

/// Converts the records of the images to the entries of a manifest.
extension ImageLister {
  private typealias PatientAndView = (patient: String?, view: String?)

  /// Returns the manifest of the images, with their auto-detected masks. An image without a label gets an empty one.
  /// - Parameters:
  ///   - patients: patterns that capture a missing patient or view (such as CC or MLO) at the end of a path.
  ///   - override: the user's rule for the patients of images to test or predict.
  package func manifest(patients: [WildcardPattern] = [], override: PatientRule = .unstated) throws -> DatasetManifest {
    guard records.count <= DatasetManifest.maxImages else {
      throw DatasetError(
        layout.path, expected: "at most \(DatasetManifest.maxImages) images", found: "\(records.count)")
    }
    var finder = finder
    var entries = try entries(with: patientsAndViews(patterns: patients, rule: override), finder: &finder)
    let patientNotes = entries.mergePatients()
    var manifest = DatasetManifest(entries: entries, missingFiles: missingFiles, unusableFiles: unusableFiles)
    manifest.notes = notes + finder.drainSeriesNotes() + patientNotes
    describeLayout(in: &manifest)

    // With patterns, `detectMasks` has already found the masks. With only a table, the folder is searched now.
    let needsSearch = layout.recognizesMasks && layout.isTableOnly && !manifest.entries.hasMasks
    let masks = needsSearch ? try manifest.findMasks(in: finder.folder.url.path) : detectedMasks
    masks.add(to: &manifest)
    return manifest
  }

  /// Sets the names of the columns, the order of the classes, and the texts that explain how the files were read.
  private func describeLayout(in manifest: inout DatasetManifest) {
    manifest.columnNames = table?.columnNames ?? ColumnNames()
    manifest.columnNames.others.insert(contentsOf: layout.customFields, at: 0)
    manifest.suspectedPatientColumn = suspectedPatientColumn
    manifest.classOrder = layout.isACDC ? ACDC.diagnoses : layout.labelRule.singleLabel.map(MultiLabel.classes)
    let hasCustomPatterns = !layout.isTableOnly && !layout.isFolder && !layout.isACDC
    if hasCustomPatterns { manifest.layoutDescription = summaryLines.joined(separator: "\n") }
    let hasBoxes = manifest.entries.contains { if case .shapes = $0.mask { true } else { false } }
    if hasBoxes, let note = table?.boxNote { manifest.notes.append(note) }
  }

  /// Returns the patient and the view of each record. A value in the table takes precedence. Next come the patterns of
  /// `rule` or, if it is unstated, those of the layout and then `patterns`. The rule `eachFile` discards all patients.
  private func patientsAndViews(patterns: [WildcardPattern], rule: PatientRule) -> [PatientAndView] {
    let captures = (rule == .unstated ? patterns : rule.patterns).firstValues(in: records.map(\.scan.path), atEnd: true)
    return zip(records, captures).map { record, captured in
      func value(of field: String) -> String? {
        guard let value = record[field] else { return captured?[field] }
        let applies = table?.columns[field] == nil ? rule == .unstated : TextNormalization.normalizedValue(value) != nil
        return applies ? value : captured?[field]
      }
      return (rule == .eachFile ? nil : value(of: FieldName.patient), value(of: FieldName.view))
    }
  }

  private func entries(with patients: [PatientAndView], finder: inout TableFileFinder) throws -> [ManifestEntry] {
    let splits = DatasetSplit.splits(named: Set(records.compactMap { $0.values[FieldName.split] }))
    let customFields = layout.customFields
    let unusedColumns = table?.unusedColumns ?? []
    return try zip(records, patients).map { record, inferred in
      let mask = try mask(of: record, finder: &finder)
      let split = try split(of: record, among: splits)
      let label = record[FieldName.label] ?? ""
      let labels = [label] + record.rows.compactMap { table?.values(of: $0)[FieldName.label] }
      let pathCells = customFields.map { record.values[$0] ?? "" }
      let tableCells = unusedColumns.map { record.rows.first?.cells[$0] ?? "" }
      return ManifestEntry(
        pixels: record.scan.pixels, mask: mask, slice: try slice(of: record),
        label: try layout.labelRule.className(labels: labels, location: location(of: record, field: FieldName.label)),
        patient: inferred.patient.map(Patient.named) ?? .unknown(file: record.scan.name), split: split,
        group: record[FieldName.group], view: inferred.view, site: record[FieldName.site],
        cells: pathCells + tableCells, rawLabel: hasCSVColumn(for: FieldName.label) ? label : nil,
        location: location(of: record), name: record.scan.name, path: record.scan.path)
    }
  }

  private func split(of record: Record, among splits: [String: DatasetSplit]) throws -> DatasetSplit? {
    guard let name = record.values[FieldName.split] else { return nil }
    if let split = splits[name] { return split }
    throw error(in: FieldName.split, of: record, expected: DatasetSplit.expectedNames)
  }

  /// Returns the slice to read from a volume. A field `slice` in the path of an image only numbers the file.
  private func slice(of record: Record) throws -> Int? {
    guard let text = record[FieldName.slice], !layout.imageFields.contains(FieldName.slice) else { return nil }
    if let number = Int(text), number >= 0 { return number }
    throw error(in: FieldName.slice, of: record, expected: "a slice number from 0")
  }

  /// Whether a field comes from a CSV file. The table of the ACDC dataset exists only in memory.
  private func hasCSVColumn(for field: String) -> Bool {
    table?.columns[field] != nil && !layout.isACDC
  }

  /// The name of an unused column that seems to have the patients, if some of its values repeat.
  private var suspectedPatientColumn: String? {
    guard let table, let index = table.patientCandidate else { return nil }
    let cells = records.compactMap { $0.rows.first?.cells[index] }
    return Set(cells).count < cells.count ? table.csv.columns[index] : nil
  }

  /// Returns the boxes or the mask in the table, or else those of the patterns. A bad mask file is `unusable`.
  private func mask(of record: Record, finder: inout TableFileFinder) throws -> MaskSource? {
    let image = record.scan.pixels
    let patternMask = MaskSource(record.masks, of: image, location: location(of: record))
    guard let table, table.listsFiles, layout.masks == nil, !record.rows.isEmpty else { return patternMask }
    let shapes = try record.rows.compactMap { try box(in: $0, of: table, isVolume: image.isVolume) }
    guard shapes.isEmpty else { return .shapes(shapes) }
    guard let path = record[FieldName.mask] else { return patternMask }
    let location = location(of: record, field: FieldName.mask)
    do {
      guard let mask = try finder.findScan(path, kind: .mask, location: location)?.pixels else {
        throw finder.folder.missingFileError(path, location: location)
      }
      // For a missing mask, the finder falls back to a file of the same name, which can be the image itself.
      guard mask != image else {
        throw error(in: FieldName.mask, of: record, expected: "a file other than the image").caused(by: .missingMask)
      }
      return MaskSource([mask], of: image, location: location)
    } catch let error as DatasetError where error.defect != nil {
      return .unusable(error)
    }
  }

  private func box(in row: CSVTable.Row, of table: MetadataTable, isVolume: Bool) throws -> MaskShape? {
    let values = table.values(of: row)
    guard let text = values[FieldName.box], !text.isEmpty else { return nil }
    let hasMask = !values[FieldName.mask, default: ""].isEmpty
    if !hasMask, !isVolume, let shape = MaskShape(boxText: text) { return shape }
    let emptyCell = "an empty cell, as the image \(hasMask ? "has a mask" : "is a volume")"
    let expected = hasMask || isVolume ? emptyCell : "left, top, right and bottom in pixels, such as `10 20 110 80`"
    throw DatasetError(table.location(of: row, field: FieldName.box), expected: expected, found: quoted(text))
  }

  /// Returns, for errors, the table cell or placeholder that supplied a field; without a field, the row or the path.
  private func location(of record: Record, field: String? = nil) -> String {
    let isInTable = layout.isTableOnly || field.map(hasCSVColumn) ?? false
    if isInTable, let table, let row = record.rows.first { return table.location(of: row, field: field) }
    let path = layout.root.isEmpty ? record.scan.name : "\(layout.root)/\(record.scan.name)"
    return field.map { "\(path): `{\($0)}`" } ?? path
  }

  private func error(in field: String, of record: Record, expected: String) -> DatasetError {
    DatasetError(
      location(of: record, field: field), expected: expected, found: record[field].map(quoted) ?? "an empty cell")
  }
}
