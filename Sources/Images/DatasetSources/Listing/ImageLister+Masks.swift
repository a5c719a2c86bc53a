import Documents

/// Pairs images with their masks.
extension ImageLister {
  private static let unpairedMasksText = "Ignored masks that match no image, or several"

  /// Removes the records that look like masks, which the image patterns may match if there is no mask pattern. With
  /// `recognizesMasks`, these and the masks among the `unmatched` files are kept in `recognizedMasks`.
  /// - Returns: the paths of the masks.
  mutating func recognizeMasks(among unmatched: [String], classes: [String]) -> Set<String> {
    var masks = FoundMasks()
    if layout.recognizesMasks {
      let files = records.map(\.scan) + Scan.files(among: unmatched, in: finder.folder.url)
      masks = MaskFinder.masks(among: files, classes: classes)
      recognizedMasks = masks
      diagnostics.notes.add(.recognizedMasks, Self.unpairedMasksText, files: masks.unpairedPaths.sorted())
    } else if records.contains(where: { PathWords($0.scan.name).mentionsMask }) {
      masks = MaskFinder.masks(among: records.map(\.scan), classes: classes)
      let text = "Ignored files that seem to be masks, which `masks` does not match"
      diagnostics.notes.add(.remark, text, files: masks.paths.sorted())
    }
    records.removeAll { masks.paths.contains($0.scan.name) }
    return masks.paths
  }

  /// Gives each image the masks that agree with it in all shared fields. Images whose masks conflict are left out.
  mutating func pair(masks files: [Record]) throws {
    let (masks, maskFields) = try joinMaskTable(to: files)
    let shared = layout.imageFields.filter(maskFields.contains)

    func key(_ record: Record) -> [String] {
      shared.map { Spelling.normalizedID(record.values[$0] ?? "") }
    }

    let masksByKey = Dictionary(grouping: masks, by: key)
    let imagesByKey = Dictionary(grouping: records, by: key)
    var conflicting: Set<Int> = []
    for (index, key) in records.map(key).enumerated() {
      guard let matching = masksByKey[key] else { continue }
      try rejectManyToMany(images: imagesByKey[key, default: []], masks: matching)
      let isConsistent = records[index].add(matching, fields: maskFields.filter { !shared.contains($0) })
      if !isConsistent { conflicting.insert(index) }
    }
    try requirePair(masks: masks, sharedFields: shared)
    if let text = FoundMasks.mergeNote(for: records.map(\.masks)) { diagnostics.notes.append(ManifestNote(text)) }
    let names = conflicting.sorted().map { records[$0].scan.name }
    diagnostics.notes.add(.omission, "Left out images whose masks differ in the class or another field", files: names)
    records = records.indices.filter { !conflicting.contains($0) }.map { records[$0] }
    noteUnpaired(masks.filter { imagesByKey[key($0)] == nil })
  }

  private func rejectManyToMany(images: [Record], masks: [Record]) throws {
    guard images.count > 1, masks.count > 1 else { return }
    let names = [images, masks].map { $0.prefix(2).map { quoted($0.scan.name) }.list("and") }
    let advice = "In `images` and `masks`, give the same name, such as `{id}`, to the part that pairs them"
    throw DatasetError(layout.root, "the images \(names[0]) both match the masks \(names[1]). \(advice)")
  }

  private func requirePair(masks: [Record], sharedFields: [String]) throws {
    guard records.allSatisfy(\.masks.isEmpty) else { return }
    let fields = sharedFields.map { "`{\($0)}`" }.list("and")
    let examples = "masks such as \(quoted(masks[0].scan.name)), and images such as \(quoted(records[0].scan.name))"
    throw DatasetError(layout.root, "no mask matches an image in \(fields): there are \(examples)")
  }

  private mutating func noteUnpaired(_ masks: [Record]) {
    guard let first = masks.map(\.scan.name).min() else { return }
    let patients = Set(masks.compactMap { $0.values["patient"] }).subtracting(values(of: "patient").counts.map(\.value))
    let details = patients.isEmpty ? "" : " There are masks but no images for \(patients.count.counted("patient"))."
    diagnostics.notes.append("\(Self.unpairedMasksText): \(masks.count), such as \(quoted(first)).\(details)")
  }

  /// Joins the masks with `maskTable`, if it is set. Returns a record per mask and row, and the names of their fields.
  private mutating func joinMaskTable(to masks: [Record]) throws -> (masks: [Record], fields: [String]) {
    let fields = layout.masks?.fields ?? []
    guard let source = layout.maskTable else { return (masks, fields) }
    let table = try MetadataTable(source, in: finder.folder, pathFields: fields, extraFields: layout.imageFields)
    let joined = masks.flatMap { mask in
      table.rows(for: mask.values).map { row in
        Record(scan: mask.scan, values: mask.values.merging(table.values(of: row)) { ofPath, _ in ofPath })
      }
    }
    guard !joined.isEmpty else {
      throw DatasetError(table.csv.file, "no row refers to a mask such as \(quoted(masks[0].scan.name))")
    }
    guard layout.imageFields.contains(where: { table.columns[$0] != nil || fields.contains($0) }) else {
      throw DatasetError(table.csv.file, "`mask_columns` specifies no column for a field of `images`")
    }
    let unlisted = masks.filter { table.rows(for: $0.values).isEmpty }
    diagnostics.notes.add(.remark, "Ignored masks that have no row in their table", files: unlisted.map(\.scan.name))
    return (joined, (fields + table.columns.keys.sorted()).uniqued())
  }
}
