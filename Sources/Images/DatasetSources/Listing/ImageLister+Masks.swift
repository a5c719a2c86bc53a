import Documents

/// Pairs images with their masks.
extension ImageLister {
  private static let unpairedMasksText = "Ignored masks that match no image, or several"

  /// Returns the paths of the files that look like masks, for a layout without a mask pattern.
  ///
  /// With `recognizesMasks`, the records and the `unmatched` files are searched, and the result is stored in
  /// `detectedMasks`. Without it, only the records are searched, so that masks are not mistaken for images.
  mutating func detectMasks(among unmatched: [String], classes: [String]) -> Set<String> {
    var files = records.map(\.scan)
    if layout.recognizesMasks {
      files += Scan.files(among: unmatched, in: finder.folder.url)
      detectedMasks = MaskFinder.masks(among: files, classes: classes)
      notes.add(.recognizedMasks, Self.unpairedMasksText, files: detectedMasks.unpairedPaths.sorted())
      return detectedMasks.paths
    }
    guard files.contains(where: { PathWords($0.name).mentionsMask }) else { return [] }
    let paths = MaskFinder.masks(among: files, classes: classes).paths
    notes.add(.remark, "Ignored files that seem to be masks, which `masks` does not match", files: paths.sorted())
    return paths
  }

  /// Gives each image the masks with the same values in the placeholders, such as `{id}`, that both have.
  /// - Precondition: there is at least one image and one mask.
  mutating func pair(masks files: [Record]) throws {
    let (masks, maskFields) = try joinMaskTable(to: files)
    let joinKeys = layout.imageFields.filter(maskFields.contains)

    func key(_ record: Record) -> [String] {
      joinKeys.map { TextNormalization.normalizedID(record.values[$0] ?? "") }
    }

    let masksByKey = Dictionary(grouping: masks, by: key)
    let imagesByKey = Dictionary(grouping: records, by: key)
    for (index, key) in records.map(key).enumerated() {
      guard let matching = masksByKey[key] else { continue }
      try rejectManyToMany(images: imagesByKey[key, default: []], masks: matching)
      records[index].add(matching, fields: maskFields.filter { !joinKeys.contains($0) })
    }
    try requireAtLeastOneMatch(masks: masks, joinKeys: joinKeys)

    if let text = FoundMasks.mergeNote(for: records.map(\.masks)) { notes.append(ManifestNote(text)) }
    removeImagesWithConflictingMasks()
    noteUnpaired(masks.filter { imagesByKey[key($0)] == nil })
  }

  private mutating func removeImagesWithConflictingMasks() {
    let names = records.filter(\.hasConflictingMasks).map(\.scan.name)
    notes.add(.omission, "Left out images whose masks differ in the class or another field", files: names)
    records.removeAll(where: \.hasConflictingMasks)
  }

  private func rejectManyToMany(images: [Record], masks: [Record]) throws {
    guard images.count > 1, masks.count > 1 else { return }
    let imageNames = images.prefix(2).map { quoted($0.scan.name) }.list("and")
    let maskNames = masks.prefix(2).map { quoted($0.scan.name) }.list("and")
    let advice = "In `images` and `masks`, give the same name, such as `{id}`, to the part that pairs them"
    throw DatasetError(layout.root, "the images \(imageNames) both match the masks \(maskNames). \(advice)")
  }

  private func requireAtLeastOneMatch(masks: [Record], joinKeys: [String]) throws {
    guard records.allSatisfy(\.masks.isEmpty) else { return }
    let fields = joinKeys.map { "`{\($0)}`" }.list("and")
    let examples = "masks such as \(quoted(masks[0].scan.name)), and images such as \(quoted(records[0].scan.name))"
    throw DatasetError(layout.root, "no mask has the same \(fields) as an image: there are \(examples)")
  }

  private mutating func noteUnpaired(_ masks: [Record]) {
    guard let first = masks.map(\.scan.name).min() else { return }
    let patientsWithImages = records.compactMap { $0.values[FieldName.patient] }
    let patients = Set(masks.compactMap { $0.values[FieldName.patient] }).subtracting(patientsWithImages)
    let details = patients.isEmpty ? "" : " There are masks but no images for \(patients.count.counted("patient"))."
    notes.append("\(Self.unpairedMasksText): \(masks.count), such as \(quoted(first)).\(details)")
  }

  /// Joins the masks with `maskTable`, if it is set. Returns a record per mask and row, and the names of their fields.
  private mutating func joinMaskTable(to masks: [Record]) throws -> (masks: [Record], fields: [String]) {
    let fields = layout.masks?.fields ?? []
    guard let source = layout.maskTable else { return (masks, fields) }
    let table = try MetadataTable(source, in: finder.folder, placeholders: fields, extraFields: layout.imageFields)
    let joined = masks.flatMap { mask in
      table.rows(for: mask.values).map { row in
        Record(scan: mask.scan, values: mask.values.merging(table.values(of: row)) { pathValue, _ in pathValue })
      }
    }
    guard !joined.isEmpty else {
      throw DatasetError(table.csv.file, "no row refers to a mask such as \(quoted(masks[0].scan.name))")
    }
    guard layout.imageFields.contains(where: { table.columns[$0] != nil || fields.contains($0) }) else {
      throw DatasetError(table.csv.file, "`mask_columns` specifies no column for a field of `images`")
    }
    let unlisted = masks.filter { table.rows(for: $0.values).isEmpty }
    notes.add(.remark, "Ignored masks that have no row in their table", files: unlisted.map(\.scan.name))
    return (joined, (fields + table.columns.keys.sorted()).uniqued())
  }
}
