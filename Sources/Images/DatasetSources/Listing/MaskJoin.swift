import Documents

/// Joins masks to images on their shared placeholders, such as `{id}` in `images/{id}.jpg` and `masks/{id}.png`.
struct MaskJoin {
  private let layout: DatasetLayout

  /// A record per mask or, with `mask_table`, per table row that refers to a mask. It is never empty.
  private var masks: [ImageRecord]

  /// The fields that the masks have: their placeholders, and the columns of `mask_table`.
  private var maskFields: [String]

  private var maskNamesWithoutRow: [String] = []

  private var joinKeys: [String] { layout.imageFields.filter(maskFields.contains) }

  /// - Precondition: there is at least one mask.
  init(_ masks: [ImageRecord], layout: DatasetLayout) throws {
    self.layout = layout
    self.masks = masks
    maskFields = layout.masks?.fields ?? []
    if let source = layout.maskTable { try addFields(from: source) }
  }

  /// Gives each image its masks and their fields. It leaves out images whose masks disagree, as on the label.
  /// - Precondition: there is at least one image.
  func apply(to found: inout FoundImages) throws {
    let joinKeys = joinKeys
    let key = { (record: ImageRecord) in joinKeys.map { TextNormalization.normalizedID(record.values[$0] ?? "") } }
    let masksByKey = Dictionary(grouping: masks, by: key)
    let imagesByKey = Dictionary(grouping: found.records, by: key)
    let copiedFields = maskFields.filter { !joinKeys.contains($0) }
    var conflicting: [String] = []
    for (index, image) in found.records.enumerated() {
      guard let matching = masksByKey[key(image)] else { continue }
      try rejectManyToMany(images: imagesByKey[key(image), default: []], masks: matching)
      found.records[index].masks += matching.map(\.file.pixels).uniqued()
      guard !layout.hasMasksOfLabels else {
        let byLabel = Dictionary(grouping: matching) { $0[FieldName.label] ?? "" }
        found.records[index].masksByLabel = byLabel.mapValues { $0.map(\.file.pixels) }
        continue
      }
      let agree = Self.copy(copiedFields, from: matching, to: &found.records[index])
      if !agree { conflicting.append(image.file.name) }
    }
    if found.records.allSatisfy(\.masks.isEmpty) { throw noMatchError(image: found.records[0]) }

    found.notes.add(.unused, "Ignored masks that have no row in their table", files: maskNamesWithoutRow)
    let mergedCount = layout.hasMasksOfLabels ? 0 : found.records.count { $0.masks.count > 1 }
    if mergedCount > 0 {
      found.notes.append("Merged the masks of \(mergedCount.counted("image")) with more than one mask.")
    }
    found.notes.add(.omission, "Left out images whose masks have conflicting labels or metadata", files: conflicting)
    let omitted = Set(conflicting)
    found.records.removeAll { omitted.contains($0.file.name) }
    found.notes += notes(onUnpaired: masks.filter { imagesByKey[key($0)] == nil }, images: found.records)
  }

  /// Copies the fields in which all masks have the same value. Returns whether they agree on the label, patient, etc.
  private static func copy(_ fields: [String], from masks: [ImageRecord], to image: inout ImageRecord) -> Bool {
    var agree = true
    for field in fields {
      let values = Set(masks.compactMap { $0.values[field] })
      if values.count == 1 { image.values[field] = values.first }
      if values.count > 1, FieldName.attributes.contains(field) { agree = false }
    }
    return agree
  }

  /// Adds the cells of `mask_table` to the masks, and drops the masks that have no row.
  private mutating func addFields(from source: TableSource) throws {
    let table = try MetadataTable(
      source, in: layout.rootFolder, placeholders: maskFields, extraFields: layout.imageFields)
    maskNamesWithoutRow = masks.filter { table.rows(for: $0.values).isEmpty }.map(\.file.name)
    guard maskNamesWithoutRow.count < masks.count else {
      throw DatasetError(table.csv.file, "no row refers to a mask such as \(quoted(masks[0].file.name))")
    }
    masks = masks.flatMap { mask in
      table.rows(for: mask.values).map { row in
        ImageRecord(file: mask.file, values: mask.values.merging(table.values(of: row)) { pathValue, _ in pathValue })
      }
    }
    maskFields = (maskFields + table.columns.keys.sorted()).uniqued()
    guard !joinKeys.isEmpty else {
      throw DatasetError(table.csv.file, "`mask_columns` specifies no column for a field of `images`")
    }
  }

  private func rejectManyToMany(images: [ImageRecord], masks: [ImageRecord]) throws {
    guard images.count > 1, let otherMask = masks.first(where: { $0.file.name != masks[0].file.name }) else { return }
    let imageNames = images.prefix(2).map { quoted($0.file.name) }.list("and")
    let maskNames = [masks[0], otherMask].map { quoted($0.file.name) }.list("and")
    let advice = "In `images` and `masks`, give the same name, such as `{id}`, to the part that pairs them"
    throw DatasetError(layout.root, "the images \(imageNames) both match the masks \(maskNames). \(advice)")
  }

  private func noMatchError(image: ImageRecord) -> DatasetError {
    let fields = joinKeys.map { "`{\($0)}`" }.list("and")
    let examples = "masks such as \(quoted(masks[0].file.name)), and images such as \(quoted(image.file.name))"
    return DatasetError(layout.root, "no mask has the same \(fields) as an image: there are \(examples)")
  }

  private func notes(onUnpaired masks: [ImageRecord], images: [ImageRecord]) -> [ManifestNote] {
    let names = Set(masks.map(\.file.name))
    guard let first = names.min() else { return [] }
    let patientsWithImages = images.compactMap { $0.values[FieldName.patient] }
    let patients = Set(masks.compactMap { $0.values[FieldName.patient] }).subtracting(patientsWithImages)
    let details = patients.isEmpty ? "" : " There are masks but no images for \(patients.count.counted("patient"))."
    let message = DatasetMessage(
      "Ignored masks that match no image: \(names.count)", suchAs: quoted(first), ".\(details)")
    return [ManifestNote(message, kind: .unused)]
  }
}
