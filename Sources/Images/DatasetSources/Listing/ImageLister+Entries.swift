import Documents
import Images

/// Interprets the fields of the images.
extension ImageLister {
  /// Returns the images. Those without a label have an empty one.
  /// - Parameters:
  ///   - patients: patterns that capture a missing patient or view at the end of a path.
  ///   - override: the user's rule for new images. It replaces `patients` and the patterns of the layout.
  package func manifest(patients: [WildcardPattern] = [], override: PatientRule = .unstated) throws -> DatasetManifest {
    guard records.count <= DatasetManifest.maxImages else {
      throw DatasetError(
        layout.path, expected: "at most \(DatasetManifest.maxImages) images", found: "\(records.count)")
    }
    var manifest = draft
    try addEntries(to: &manifest)
    assignPatients(to: &manifest.entries, patterns: patients, override: override)
    manifest.notes += manifest.entries.mergePatients()
    manifest.suspectedPatientColumn = suspectedPatientColumn
    manifest.classOrder = layout.isACDC ? ACDC.diagnoses : layout.labelRule.singleLabel.map(MultiLabel.classes)
    let hasCustomPatterns = !layout.isTableOnly && !layout.isFolder && !layout.isACDC
    if hasCustomPatterns { manifest.layoutDescription = summaryLines.joined(separator: "\n") }
    try completeMasks(in: &manifest)
    return manifest
  }

  private func addEntries(to manifest: inout DatasetManifest) throws {
    var finder = finder
    let splits = DatasetSplit.splits(named: Set(records.compactMap { $0.values["split"] }))
    let otherFields = layout.metadataFields.filter { !DatasetLayout.isReservedField($0) }
    let otherColumns = table?.unusedColumns ?? []
    let hasLabelColumn = table?.columns["label"] != nil && !layout.isACDC
    manifest.columnNames = table?.columnNames ?? ColumnNames()
    manifest.columnNames.others.insert(contentsOf: otherFields, at: 0)
    manifest.entries = try records.map { record in
      let mask = try mask(of: record, finder: &finder)
      let split = record["split"].flatMap { splits[$0] }
      guard split != nil || record.values["split"] == nil else {
        throw error(in: "split", of: record, expected: DatasetSplit.expectedNames)
      }
      let labels = [record["label"] ?? ""] + record.rows.compactMap { table?.values(of: $0)["label"] }
      let cells = otherFields.map { record.values[$0] ?? "" } + otherColumns.map { record.rows.first?.cells[$0] ?? "" }
      return ManifestEntry(
        pixels: record.scan.pixels, mask: mask, slice: try slice(of: record),
        label: try layout.labelRule.className(labels: labels, location: location(of: record, field: "label")),
        patient: .unknown(file: record.scan.name), split: split, group: record["group"], site: record["site"],
        cells: cells, labelSpelling: hasLabelColumn ? labels[0] : nil,
        location: location(of: record), name: record.scan.name, path: record.scan.path)
    }
  }

  /// Returns the slice to read from a volume. A field `slice` in the path of an image only numbers the file.
  private func slice(of record: Record) throws -> Int? {
    guard let text = record["slice"], !layout.imageFields.contains("slice") else { return nil }
    if let number = Int(text), number >= 0 { return number }
    throw error(in: "slice", of: record, expected: "a slice number from 0")
  }

  /// Sets the patients and views. A table column has precedence over `override`, and that over the layout's patterns.
  private func assignPatients(to entries: inout [ManifestEntry], patterns: [WildcardPattern], override: PatientRule) {
    let suffixPatterns = override == .unstated ? patterns : override.patterns
    for (index, suffixValues) in suffixPatterns.firstValues(in: entries.map(\.path), atEnd: true).enumerated() {
      func value(of field: String) -> String? {
        guard let value = records[index][field] else { return suffixValues?[field] }
        let isUsed = table?.columns[field] == nil ? override == .unstated : Spelling.normalizedValue(value) != nil
        return isUsed ? value : suffixValues?[field]
      }

      entries[index].view = value(of: "view")
      if override != .eachFile, let name = value(of: "patient") { entries[index].patient = .named(name) }
    }
  }

  /// The name of an unused column that seems to have the patients, if some of its values repeat.
  private var suspectedPatientColumn: String? {
    guard let table, let index = table.patientCandidate else { return nil }
    let cells = records.compactMap { $0.rows.first?.cells[index] }
    return Set(cells).count < cells.count ? table.csv.columns[index] : nil
  }

  /// Notes how boxes were read, and adds the recognized masks to the entries without a mask.
  private func completeMasks(in manifest: inout DatasetManifest) throws {
    let hasBoxes = manifest.entries.contains { if case .shapes = $0.mask { true } else { false } }
    if hasBoxes, let note = table?.boxNote { manifest.notes.append(note) }
    // With patterns, the masks were recognized when they were separated from the images.
    let needsSearch = layout.recognizesMasks && layout.isTableOnly && !manifest.hasMasks
    let masks = needsSearch ? try manifest.findMasks(in: finder.folder.url.path) : recognizedMasks
    masks.add(to: &manifest)
  }

  /// Returns the boxes or the mask that the table has, or else the masks that patterns have found.
  private func mask(of record: Record, finder: inout TableFileFinder) throws -> MaskSource? {
    let image = record.scan.pixels
    let paired = MaskSource(record.masks, of: image, location: location(of: record))
    guard let table, table.isJoinedOnFiles, !record.rows.isEmpty, layout.masks == nil else { return paired }
    let shapes = try record.rows.compactMap { try box(in: $0, of: table, isVolume: image.isVolume) }
    guard shapes.isEmpty else { return .shapes(shapes) }
    guard let path = record["mask"] else { return paired }
    let location = location(of: record, field: "mask")
    do {
      guard let mask = try finder.findScan(path, kind: .mask, location: location)?.pixels else {
        throw finder.folder.missingFileError(path, location: location)
      }
      // If there is no file at the mask's path, a file with the same name is used, which can be the image.
      guard mask != image else {
        throw error(in: "mask", of: record, expected: "another file than the image").caused(by: .missingMask)
      }
      return MaskSource([mask], of: image, location: location)
    } catch let error as DatasetError where error.defect != nil {
      return .unusable(error)
    }
  }

  private func box(in row: CSVTable.Row, of table: FieldTable, isVolume: Bool) throws -> MaskShape? {
    let values = table.values(of: row)
    guard let text = values["box"], !text.isEmpty else { return nil }

    func error(expected: String) -> DatasetError {
      DatasetError(table.location(of: row, field: "box"), expected: expected, found: quoted(text))
    }

    guard values["mask", default: ""].isEmpty else { throw error(expected: "an empty cell, as the image has a mask") }
    guard !isVolume else { throw error(expected: "an empty cell, as the image is a volume") }
    guard let shape = MaskShape(boxText: text) else {
      throw error(expected: "left, top, right and bottom in pixels, such as `10 20 110 80`")
    }
    return shape
  }

  /// Returns the cell or the part of the path from which a field comes or, without a field, the row or the path.
  private func location(of record: Record, field: String? = nil) -> String {
    // The table of ACDC is not a file to which an error could refer.
    let hasColumn = field.flatMap { table?.columns[$0] } != nil && !layout.isACDC
    if let table, let row = record.rows.first, layout.isTableOnly || hasColumn {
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
