import Documents
import Foundation
import Images

/// Lists the images that a pattern matches, pairs them with masks, and joins a table.
struct PatternLayout {
  /// An image or a volume with all that is known of it.
  struct Record {
    var scan: Scans.Scan
    var masks: [PixelSource]
    var values: [String: String]

    /// The rows of the table that belong to the image. They agree in all fields, except in the label if `single_label`
    /// is set.
    var rows: [CSVTable.Row] = []
  }

  private struct Match {
    var path: String
    var values: [String: String]
    var isMask: Bool
  }

  /// The number of files outside the patterns whose kind is examined.
  private static let unmatchedSampleSize = 8

  let source: PatternSource
  let table: FieldTable?
  private(set) var records: [Record] = []
  private var notes: [ManifestNote] = []
  private var absenceNote: String?

  /// - Parameter classes: the classes that the study file lists, whose folders contain no masks.
  init(_ source: PatternSource, classes: [String] = []) throws {
    self.source = source
    table = try source.table.map { try FieldTable(path: $0, columns: source.columns, pathFields: source.recordFields) }
    let matches = try matches()
    // The files of a series differ in `slice`, unless masks or labels belong to single files.
    let pairsSlices = (source.masks?.fields ?? []).contains("slice") && source.images.fields.contains("slice")
    let separatesSlices = pairsSlices || table?.sharedFields.contains("slice") == true
    let files = matches.map { match -> Scans.File in
      // The reader names broken links and unsupported formats.
      let url = URL(fileURLWithPath: source.root).appendingPathComponent(match.path).standardizedFileURL
      let values = match.values.filter { separatesSlices || $0.key != "slice" }.map { "\($0) \($1)" }.sorted()
      let pixels = PixelSource(file: url) ?? .image(url)
      return Scans.File(path: match.path, pixels: pixels, key: values + ["\(match.isMask)"])
    }
    let scans = Scans(files)
    let byPath = Dictionary(uniqueKeysWithValues: matches.map { ($0.path, $0) })
    try rejectOtherObjects(scans, masks: Set(matches.filter(\.isMask).map(\.path)))
    notes += scans.notes
    var masks: [Record] = []
    for scan in scans.images + scans.unpairedSegmentations {
      guard let match = byPath[scan.path] else { continue }
      var record = Record(scan: scan, masks: scan.segmentations.map(\.pixels), values: match.values)
      if case .series = scan.pixels { record.values["slice"] = nil }
      if match.isMask {
        masks.append(record)
      } else if !scan.isSegmentation {
        // The path of a segmentation can have further fields.
        for mask in scan.segmentations.compactMap({ byPath[$0.path] }) where mask.isMask {
          record.values.merge(mask.values) { own, _ in own }
        }
        records.append(record)
      }
    }
    guard !records.isEmpty else { throw DatasetError(source.root, "`images` matches only files that are no images") }
    if source.masks == nil {
      removeRecognizedMasks(classes: classes)
    } else if !masks.isEmpty {
      try add(masks)
    }
    if let table { try join(table) }
  }

  private mutating func note(_ text: String, _ names: [String], areImages: Bool = true) {
    guard let first = names.first else { return }
    notes.append(ManifestNote("\(text): \(names.count), such as \(quoted(first)).", isOmission: areImages))
  }

  /// The images and masks, in the order of their paths.
  private mutating func matches() throws -> [Match] {
    let folders = [source.images.folder, source.masks?.folder].compactMap(\.self).uniqued()
    let paths = try folders.flatMap { folder in
      try FileTree(below: URL(fileURLWithPath: "\(source.root)/\(folder)")).visibleFiles.map { folder + $0 }
    }.uniqued()
    let maskValues = source.masks?.values(in: paths) ?? paths.map { _ in nil }
    var matches: [Match] = []
    var unmatched: [String] = []
    for (index, imageValues) in source.images.values(in: paths).enumerated() {
      let path = paths[index]
      guard let values = maskValues[index] ?? imageValues else {
        if ImageFileName.isVisibleImage(path) { unmatched.append(path) }
        continue
      }
      let isUnsupported = ImageFileName.unsupportedFormatProblem(path) != nil
      guard isUnsupported || PixelSource(file: URL(fileURLWithPath: "\(source.root)/\(path)")) != nil else { continue }
      matches.append(Match(path: path, values: values, isMask: maskValues[index] != nil))
    }
    for (name, pattern, isMask) in [("masks", source.masks, true), ("images", source.images, false)] {
      guard let pattern, !matches.contains(where: { $0.isMask == isMask }) else { continue }
      let example =
        (unmatched.first ?? paths.first).map { "there are paths such as \(quoted($0))" } ?? "there are no files"
      let scope = isMask || source.masks == nil ? "file" : "file that `masks` does not match"
      throw DatasetError(source.root, "`\(name)`: \(quoted(pattern.text)) matches no \(scope); \(example)")
    }
    note("Ignored images that match no pattern", unmatched)
    // Files such as contours cannot be used by a pattern either.
    let sample = Scans(unmatched.evenSample(of: Self.unmatchedSampleSize), in: URL(fileURLWithPath: source.root))
    if let object = sample.otherObjects.first { notes.append("\(quoted(object.path)): \(object.problem).") }
    return matches
  }

  /// Throws an error if every mask is a DICOM object without pixels.
  private func rejectOtherObjects(_ scans: Scans, masks: Set<String>) throws {
    let objects = scans.otherObjects.filter { masks.contains($0.path) }
    guard objects.count == masks.count, let first = objects.first else { return }
    throw DatasetError("\(source.root)/\(first.path)", first.problem)
  }

  /// Removes the masks from the images, since the pattern of the images may match masks that have no pattern of their
  /// own.
  private mutating func removeRecognizedMasks(classes: [String]) {
    guard records.contains(where: { PathWords($0.scan.name).mentionsMask }) else { return }
    let masks = MaskFinder.masks(among: records.map(\.scan.file), classes: classes)
    records.removeAll { masks.paths.contains($0.scan.name) }
    note(
      "Ignored files that seem to be masks, for which `masks` has no pattern", masks.paths.sorted(), areImages: false)
  }

  /// Adds the fields of their rows in the table of masks, if there is one. Returns the masks, each once per row, and
  /// the names of their fields.
  private mutating func joinMaskTable(to masks: [Record]) throws -> (masks: [Record], fields: [String]) {
    let fields = source.masks?.fields ?? []
    guard let stated = source.maskTable else { return (masks, fields) }
    let table = try FieldTable(
      path: stated.path, columns: stated.columns, pathFields: fields, otherFields: source.images.fields)
    let joined = masks.flatMap { mask in
      table.rows(for: mask.values).map { row in
        Record(scan: mask.scan, masks: [], values: mask.values.merging(table.values(of: row)) { own, _ in own })
      }
    }
    guard !joined.isEmpty else {
      throw DatasetError(stated.path, "no row names a mask such as \(quoted(masks[0].scan.name))")
    }
    guard source.images.fields.contains(where: { table.columns[$0] != nil || fields.contains($0) }) else {
      throw DatasetError(stated.path, "`mask_columns` names no column for a field of `images`")
    }
    note(
      "Ignored masks that have no row in their table",
      masks.filter { table.rows(for: $0.values).isEmpty }.map(\.scan.name), areImages: false)
    return (joined, (fields + table.columns.keys.sorted()).uniqued())
  }

  /// Gives each image the masks that agree with it in the fields that both have.
  private mutating func add(_ files: [Record]) throws {
    let (masks, maskFields) = try joinMaskTable(to: files)
    let shared = source.images.fields.filter(maskFields.contains)

    func key(_ record: Record) -> [String] {
      shared.map { FieldTable.key(record.values[$0] ?? "") }
    }

    var masksByKey = Dictionary(grouping: masks, by: key)
    let imagesByKey = Dictionary(grouping: records, by: key)
    var ambiguous: Set<Int> = []
    for index in records.indices {
      guard let own = masksByKey[key(records[index])] else { continue }
      if own.count > 1, let images = imagesByKey[key(records[index])], images.count > 1 {
        throw DatasetError(
          source.root,
          """
          the images \(quoted(images[0].scan.name)) and \(quoted(images[1].scan.name)) both match the masks \
          \(quoted(own[0].scan.name)) and \(quoted(own[1].scan.name)). In `images` and `masks`, give the same name, \
          such as `{id}`, to the part that pairs them
          """)
      }
      records[index].masks += own.map(\.scan.pixels)
      for field in maskFields where !shared.contains(field) {
        let values = Set(own.compactMap { $0.values[field] })
        if values.count == 1 { records[index].values[field] = values.first }
        if values.count > 1, PatternSource.roles.contains(field) { ambiguous.insert(index) }
      }
    }
    for key in imagesByKey.keys {
      masksByKey[key] = nil
    }
    let unpaired = masksByKey.values.joined().map(\.scan.name).sorted()
    guard records.contains(where: { !$0.masks.isEmpty }) else {
      throw DatasetError(
        source.root,
        """
        no mask agrees with an image in \(shared.map { "`{\($0)}`" }.list("and")): there are masks such as \
        \(quoted(masks[0].scan.name)), and images such as \(quoted(records[0].scan.name))
        """)
    }
    let unitedCount = records.count { $0.masks.count > 1 }
    if unitedCount > 0 { notes.append("Several masks of an image are united, in \(unitedCount.counted("case")).") }
    note(
      "Left out images whose masks differ in the class or another field",
      ambiguous.sorted().map { records[$0].scan.name })
    records = records.indices.filter { !ambiguous.contains($0) }.map { records[$0] }
    guard let first = unpaired.first else { return }
    let patients = Set(masksByKey.values.joined().compactMap { $0.values["patient"] })
      .subtracting(records.compactMap { $0.values["patient"] })
    let lost = patients.isEmpty ? "" : " Of \(patients.count.counted("patient")), there are only masks."
    notes.append("Ignored masks that belong to no single image: \(unpaired.count), such as \(quoted(first)).\(lost)")
  }

  private mutating func join(_ table: FieldTable) throws {
    var joined: [Record] = []
    var unlisted: [String] = []
    var usedLines: Set<Int> = []
    for record in records {
      let rows = table.rows(for: record.values)
      if rows.isEmpty { unlisted.append(record.scan.name) }
      usedLines.formUnion(rows.map(\.line))
      // A volume can have a row per slice.
      let bySlice = Dictionary(grouping: rows) { table.values(of: $0)["slice"] ?? "" }
      for rows in bySlice.values.sorted(by: { $0[0].line < $1[0].line }) {
        try rejectContradictions(rows, in: table)
        var record = record
        record.rows = rows
        record.values.merge(table.values(of: rows[0])) { own, _ in own }
        joined.append(record)
      }
    }
    let absent = table.table.rows.filter { !usedLines.contains($0.line) }
    guard !joined.isEmpty else {
      let field = table.sharedFields[0]
      throw DatasetError(
        table.table.file,
        """
        no row agrees with an image in `{\(field)}`: the paths have values such as \
        \(quoted(records.first?.values[field] ?? "")), and the table \
        \(absent.first.map { quoted(table.name(of: $0)) } ?? "no rows")
        """)
    }
    records = joined
    // Numbering can restart in each folder, while the table describes only one folder.
    let namesPatients = records.allSatisfy { $0.values["patient"] != nil }
    let shared = Dictionary(grouping: records) { $0.rows[0].line }.values.filter { $0.count > 1 }
    if !namesPatients, let files = shared.min(by: { $0[0].rows[0].line < $1[0].rows[0].line }) {
      notes.append(
        """
        Rows of the table that apply to several files: \(shared.count), such as to \(quoted(files[0].scan.name)) and \
        \(quoted(files[1].scan.name)). If these show one patient, name the field `{patient}`; otherwise narrow `images`.
        """)
    }
    note("Left out images that have no row in the table", unlisted)
    guard let first = absent.first else { return }
    let note = TableLayout.absenceNote(absent.count, of: table.table, example: table.name(of: first), line: first.line)
    absenceNote = note
    notes.append(.omission(note))
  }

  private func rejectContradictions(_ rows: [CSVTable.Row], in table: FieldTable) throws {
    let first = table.values(of: rows[0])
    let fields = first.keys.sorted().filter { field in
      !table.sharedFields.contains(field) && (field != "label" || source.format.singleLabel == nil)
    }
    for row in rows.dropFirst() {
      let values = table.values(of: row)
      guard let field = fields.first(where: { values[$0] != first[$0] }) else { continue }
      throw DatasetError(
        "\(table.table.file) line \(row.line)",
        """
        \(quoted(table.name(of: row))) is already listed in line \(rows[0].line) with another `\(field)`. If the rows \
        are for different files, add the column that tells them apart to `columns`, with a field of the pattern
        """)
    }
  }
}

extension PatternSource {
  /// Lists the images, even if no field is their class.
  package func manifestWithOptionalClasses() throws -> DatasetManifest {
    try PatternLayout(self).manifestWithOptionalClasses()
  }
}

extension PatternLayout {
  func manifest() throws -> DatasetManifest {
    let hasClasses = records.contains { source.maskClass == nil ? $0.values["label"] != nil : !$0.masks.isEmpty }
    guard hasClasses else { throw missingClassError }
    return try manifestWithOptionalClasses()
  }

  fileprivate func manifestWithOptionalClasses() throws -> DatasetManifest {
    guard records.count <= DatasetManifest.maxImages else {
      throw DatasetError(
        source.root, expected: "at most \(DatasetManifest.maxImages) images", found: "\(records.count)")
    }
    let splits = DatasetSplit.splits(named: Set(records.compactMap { $0.values["split"] }))
    var manifest = DatasetManifest(entries: try records.map { try entry($0, splits) }, randomSplits: [], notes: notes)
    manifest.absenceNote = absenceNote
    manifest.layout = description.joined(separator: "\n")
    manifest.classOrder = source.format.singleLabel.map(SeveralLabels.classes)
    if let table, !table.unusedColumns.isEmpty {
      let names = table.unusedColumns.map { table.table.columns[$0] }
      manifest.notes.append("Unused columns of the table: \(TableColumns.list(names)).")
    }
    return manifest
  }

  private func entry(_ record: Record, _ splits: [String: DatasetSplit]) throws -> ManifestEntry {
    let scan = record.scan
    let location = "\(source.root)/\(scan.name)"

    func value(_ field: String) -> String? {
      record.values[field].flatMap { $0.isEmpty ? nil : $0 }
    }

    func error(_ field: String, expected: String) -> DatasetError {
      DatasetError("\(location): `{\(field)}`", expected: expected, found: value(field).map(quoted) ?? "nothing")
    }

    let split = value("split").flatMap { splits[$0] }
    guard split != nil || record.values["split"] == nil else {
      throw error("split", expected: DatasetSplit.expectedNames)
    }
    // In the path of an image, the number of a slice says which one the file is.
    var slice: Int?
    if let text = value("slice"), !source.images.fields.contains("slice") {
      guard let number = Int(text), number >= 0 else { throw error("slice", expected: "a slice number from 0") }
      slice = number
    }
    let labels = [value("label") ?? ""] + record.rows.compactMap { table?.values(of: $0)["label"] }
    var entry = ManifestEntry(
      pixels: scan.pixels, mask: MaskSource(record.masks, of: scan.pixels, location: location), slice: slice,
      label: try source.format.className(labels: labels, location: "\(location): `{label}`"),
      patient: value("patient").map(Patient.named) ?? .unknown(file: scan.name), split: split, group: value("group"),
      view: value("view"), location: location, name: scan.name)
    entry.site = value("site")
    if table?.columns["label"] != nil { entry.labelSpelling = labels[0] }
    return entry
  }
}
