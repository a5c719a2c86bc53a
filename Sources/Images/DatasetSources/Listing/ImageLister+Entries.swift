import Documents
import Foundation
import Images

/// Interprets the fields of the images.
extension ImageLister {
  /// Returns the images. Those without a label have an empty one.
  package func manifest() throws -> DatasetManifest {
    var finder = finder
    let splits = DatasetSplit.splits(named: Set(records.compactMap { $0.values["split"] }))
    let endings = patientPatterns.firstValues(in: records.map(\.scan.path), atEnd: true)
    let columns = OtherColumns(layout, table)
    let entries = try zip(records, endings).map { record, ending in
      var entry = try entry(record, ending: ending ?? [:], splits, mask: mask(of: record, finder: &finder))
      entry.cells = columns.cells(of: record)
      return entry
    }
    var manifest = DatasetManifest(entries: entries, columnNames: columns.names, notes: notes)
    manifest.unitePatients()
    let hasBoxes = entries.contains { if case .shapes = $0.mask { true } else { false } }
    if hasBoxes, let convention = table?.boxConvention { manifest.notes.append(ManifestNote(convention)) }
    manifest.absenceNote = absenceNote
    manifest.absentFiles = absentFiles
    manifest.unusableFiles = unusableFiles
    manifest.classOrder = layout.isACDC ? ACDC.diagnoses : layout.labelRule.singleLabel.map(SeveralLabels.classes)
    if !layout.images.isEmpty, !layout.isFolder, !layout.isACDC {
      manifest.layout = description.joined(separator: "\n")
    }
    if let name = table?.patientCandidate, let index = table?.table.columns.firstIndex(of: name) {
      let cells = records.compactMap { $0.rows.first?.cells[index] }
      if Set(cells).count < cells.count { manifest.suspectedPatientColumn = name }
    }
    // Beside patterns, masks have been recognized already, since they had to be told from the images.
    let searches = layout.recognizesMasks && layout.images.isEmpty && entries.allSatisfy { $0.mask == nil }
    (searches ? try manifest.findMasks(in: finder.folder.url.path) : recognizedMasks).add(to: &manifest)
    return manifest
  }

  /// Says who the patient of an image is, and in which view it shows them. Equal names are one patient in any folder.
  /// - Parameter ending: the fields that `patientPatterns` find at the end of the path.
  private func patient(of record: Record, ending: [String: String]) -> (patient: Patient, view: String?) {
    func value(_ field: String) -> String? {
      guard table?.columns[field] == nil else {
        return record[field].flatMap { Spelling.ofValue($0) == nil ? nil : $0 } ?? ending[field]
      }
      return option == .unstated ? record[field] ?? ending[field] : ending[field]
    }

    guard option != .eachFile, let name = value("patient"), Spelling.ofPatient(name) != nil else {
      return (.unknown(file: record.scan.name), value("view"))
    }
    return (.named(name), value("view"))
  }

  private func entry(_ record: Record, ending: [String: String], _ splits: [String: DatasetSplit], mask: MaskSource?)
    throws -> ManifestEntry
  {
    let split = record["split"].flatMap { splits[$0] }
    guard split != nil || record.values["split"] == nil else {
      throw error(in: "split", of: record, expected: DatasetSplit.expectedNames)
    }
    // In the path of an image, the number of a slice says which one the file is.
    var slice: Int?
    if let text = record["slice"], !layout.imageFields.contains("slice") {
      guard let number = Int(text), number >= 0 else {
        throw error(in: "slice", of: record, expected: "a slice number from 0")
      }
      slice = number
    }
    let labels = [record["label"] ?? ""] + record.rows.compactMap { table?.values(of: $0)["label"] }
    let (patient, view) = self.patient(of: record, ending: ending)
    let hasLabelColumn = table?.columns["label"] != nil && !layout.isACDC
    return ManifestEntry(
      pixels: record.scan.pixels, mask: mask, slice: slice,
      label: try layout.labelRule.className(labels: labels, location: location(of: record, field: "label")),
      patient: patient, split: split, group: record["group"], view: view, site: record["site"],
      labelSpelling: hasLabelColumn ? labels[0] : nil, location: location(of: record), name: record.scan.name,
      path: record.scan.path)
  }

  /// Returns the boxes or the mask that the table has, or else the masks that patterns have found.
  private func mask(of record: Record, finder: inout TableFileFinder) throws -> MaskSource? {
    let image = record.scan.pixels
    let paired = MaskSource(record.masks, of: image, location: location(of: record))
    guard let table, table.namesFiles, !record.rows.isEmpty, layout.masks == nil else { return paired }
    let shapes = try record.rows.compactMap { try box(in: $0, of: table, isVolume: image.isVolume) }
    guard shapes.isEmpty else { return .shapes(shapes) }
    guard let path = record["mask"] else { return paired }
    let location = location(of: record, field: "mask")
    do {
      guard let mask = try finder.scan(path, role: .mask, location: location)?.pixels else {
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

    guard values["mask"] ?? "" == "" else { throw error(expected: "an empty cell, as the image has a mask") }
    guard !isVolume else { throw error(expected: "an empty cell, as the image is a volume") }
    guard let shape = MaskShape(boxText: text) else {
      throw error(expected: "left, top, right and bottom in pixels, such as `10 20 110 80`")
    }
    return shape
  }

  /// Returns the cell or the part of the path from which a field comes or, without a field, what lists the image.
  private func location(of record: Record, field: String = "") -> String {
    if let table, let row = record.rows.first, layout.images.isEmpty || (table.columns[field] != nil && !layout.isACDC)
    {
      return table.location(of: row, field: field)
    }
    let path = layout.root.isEmpty ? record.scan.name : "\(layout.root)/\(record.scan.name)"
    return field.isEmpty ? path : "\(path): `{\(field)}`"
  }

  private func error(in field: String, of record: Record, expected: String) -> DatasetError {
    DatasetError(
      location(of: record, field: field), expected: expected, found: record[field].map(quoted) ?? "an empty cell")
  }
}
