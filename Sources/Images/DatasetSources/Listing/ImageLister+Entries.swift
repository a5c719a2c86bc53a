import Documents
import Images

/// Converts the records of the images to the entries of a manifest.
extension ImageLister {
  /// Returns the manifest of the images. An image without a label gets the empty string.
  /// - Parameters:
  ///   - patients: patterns that capture a missing patient or view at the end of a path.
  ///   - override: the user's rule for images to test or predict. Unless `unstated`, it replaces all other patterns.
  package func manifest(patients: [WildcardPattern] = [], override: PatientRule = .unstated) throws -> DatasetManifest {
    guard records.count <= DatasetManifest.maxImages else {
      throw DatasetError(
        layout.path, expected: "at most \(DatasetManifest.maxImages) images", found: "\(records.count)")
    }
    var manifest = diagnostics
    var finder = finder
    manifest.entries = try entries(patients: patients, override: override, finder: &finder)
    manifest.notes += finder.drainSeriesNotes()
    manifest.columnNames = table?.columnNames ?? ColumnNames()
    manifest.columnNames.others.insert(contentsOf: layout.customFields, at: 0)
    manifest.notes += manifest.entries.mergePatients()
    manifest.suspectedPatientColumn = suspectedPatientColumn
    manifest.classOrder = layout.isACDC ? ACDC.diagnoses : layout.labelRule.singleLabel.map(MultiLabel.classes)
    let hasCustomPatterns = !layout.isTableOnly && !layout.isFolder && !layout.isACDC
    if hasCustomPatterns { manifest.layoutDescription = summaryLines.joined(separator: "\n") }
    let hasBoxes = manifest.entries.contains { if case .shapes = $0.mask { true } else { false } }
    if hasBoxes, let note = table?.boxNote { manifest.notes.append(note) }
    // With patterns, `recognizeMasks` has already found the masks. With only a table, the folder is searched now.
    let needsSearch = layout.recognizesMasks && layout.isTableOnly && !manifest.entries.hasMasks
    let masks = needsSearch ? try manifest.findMasks(in: finder.folder.url.path) : recognizedMasks
    masks.add(to: &manifest)
    return manifest
  }

  private func entries(
    patients: [WildcardPattern], override: PatientRule, finder: inout TableFileFinder
  ) throws -> [ManifestEntry] {
    let splits = DatasetSplit.splits(named: Set(records.compactMap { $0.values["split"] }))
    let customFields = layout.customFields
    let unusedColumns = table?.unusedColumns ?? []
    let suffixPatterns = override == .unstated ? patients : override.patterns
    let suffixValues = suffixPatterns.firstValues(in: records.map(\.scan.path), atEnd: true)
    return try zip(records, suffixValues).map { record, suffix in
      let mask = try mask(of: record, finder: &finder)
      let split = try split(of: record, among: splits)
      let labels = [record["label"] ?? ""] + record.rows.compactMap { table?.values(of: $0)["label"] }
      let patient = override == .eachFile ? nil : value(of: "patient", in: record, override) ?? suffix?["patient"]
      let pathCells = customFields.map { record.values[$0] ?? "" }
      let tableCells = unusedColumns.map { record.rows.first?.cells[$0] ?? "" }
      return ManifestEntry(
        pixels: record.scan.pixels, mask: mask, slice: try slice(of: record),
        label: try layout.labelRule.className(labels: labels, location: location(of: record, field: "label")),
        patient: patient.map(Patient.named) ?? .unknown(file: record.scan.name), split: split, group: record["group"],
        view: value(of: "view", in: record, override) ?? suffix?["view"], site: record["site"],
        cells: pathCells + tableCells, rawLabel: hasCSVColumn(for: "label") ? labels[0] : nil,
        location: location(of: record), name: record.scan.name, path: record.scan.path)
    }
  }

  private func split(of record: Record, among splits: [String: DatasetSplit]) throws -> DatasetSplit? {
    guard let name = record.values["split"] else { return nil }
    if let split = splits[name] { return split }
    throw error(in: "split", of: record, expected: DatasetSplit.expectedNames)
  }

  /// Returns the slice to read from a volume. A field `slice` in the path of an image only numbers the file.
  private func slice(of record: Record) throws -> Int? {
    guard let text = record["slice"], !layout.imageFields.contains("slice") else { return nil }
    if let number = Int(text), number >= 0 { return number }
    throw error(in: "slice", of: record, expected: "a slice number from 0")
  }

  /// Returns the patient or the view of a record. `override` discards a value from the path, but not from the table.
  private func value(of field: String, in record: Record, _ override: PatientRule) -> String? {
    guard let value = record[field] else { return nil }
    if table?.columns[field] == nil { return override == .unstated ? value : nil }
    let isMissing = Spelling.normalizedValue(value) == nil
    return isMissing ? nil : value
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

  /// Returns the boxes or the mask that the table has, or else the masks that patterns have found.
  private func mask(of record: Record, finder: inout TableFileFinder) throws -> MaskSource? {
    let image = record.scan.pixels
    let paired = MaskSource(record.masks, of: image, location: location(of: record))
    guard let table, table.join == .imageColumn, !record.rows.isEmpty, layout.masks == nil else { return paired }
    let shapes = try record.rows.compactMap { try box(in: $0, of: table, isVolume: image.isVolume) }
    guard shapes.isEmpty else { return .shapes(shapes) }
    guard let path = record["mask"] else { return paired }
    let location = location(of: record, field: "mask")
    do {
      guard let mask = try finder.findScan(path, kind: .mask, location: location)?.pixels else {
        throw finder.folder.missingFileError(path, location: location)
      }
      // For a missing mask, the finder falls back to a file of the same name, which can be the image itself.
      guard mask != image else {
        throw error(in: "mask", of: record, expected: "a file other than the image").caused(by: .missingMask)
      }
      return MaskSource([mask], of: image, location: location)
    } catch let error as DatasetError where error.defect != nil {
      return .unusable(error)
    }
  }

  private func box(in row: CSVTable.Row, of table: MetadataTable, isVolume: Bool) throws -> MaskShape? {
    let values = table.values(of: row)
    guard let text = values["box"], !text.isEmpty else { return nil }

    func error(expected: String) -> DatasetError {
      DatasetError(table.location(of: row, field: "box"), expected: expected, found: quoted(text))
    }

    guard values["mask", default: ""].isEmpty else { throw error(expected: "an empty cell, as the image has a mask") }
    guard !isVolume else { throw error(expected: "an empty cell, as the image is a volume") }
    if let shape = MaskShape(boxText: text) { return shape }
    throw error(expected: "left, top, right and bottom in pixels, such as `10 20 110 80`")
  }

  /// Returns, for errors, the table cell or path wildcard that supplied a field; without a field, the row or the path.
  private func location(of record: Record, field: String? = nil) -> String {
    if let table, let row = record.rows.first, layout.isTableOnly || field.map(hasCSVColumn) == true {
      return table.location(of: row, field: field)
    }
    let path = layout.root.isEmpty ? record.scan.name : "\(layout.root)/\(record.scan.name)"
    return field.map { "\(path): `{\($0)}`" } ?? path
  }

  private func error(in field: String, of record: Record, expected: String) -> DatasetError {
    DatasetError(
      location(of: record, field: field), expected: expected, found: record[field].map(quoted) ?? "an empty cell")
  }
}
