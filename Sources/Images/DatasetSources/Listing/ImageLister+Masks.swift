import Documents
import Foundation

/// Pairs images with their masks.
extension ImageLister {
  /// Removes the masks from the images, since the patterns of the images may match masks that have none of their own.
  /// If the layout says so, images get these masks, and those among some other files.
  /// - Returns: the paths of the masks.
  mutating func recognizeMasks(among others: [String], classes: [String]) -> Set<String> {
    guard layout.recognizesMasks || records.contains(where: { PathWords($0.scan.name).mentionsMask }) else { return [] }
    let otherFiles = layout.recognizesMasks ? ImageFile.all(among: others, in: finder.folder.url) : []
    let masks = MaskFinder.masks(among: records.map(\.scan.file) + otherFiles, classes: classes)
    records.removeAll { masks.paths.contains($0.scan.name) }
    if layout.recognizesMasks {
      recognizedMasks = masks
      notes.add("Ignored masks that belong to no single image", masks.unpairedPaths.sorted(), kind: .recognizedMasks)
    } else {
      notes.add("Ignored files that seem to be masks, which `masks` does not name", masks.paths.sorted(), kind: .remark)
    }
    return masks.paths
  }

  /// Gives each image the masks that agree with it in the fields that both have.
  mutating func add(masks files: [Record]) throws {
    let (masks, maskFields) = try joinMaskTable(to: files)
    let shared = layout.imageFields.filter(maskFields.contains)

    func key(_ record: Record) -> [String] {
      shared.map { FieldTable.key(record.values[$0] ?? "") }
    }

    let masksByKey = Dictionary(grouping: masks, by: key)
    let imagesByKey = Dictionary(grouping: records, by: key)
    var ambiguous: Set<Int> = []
    for index in records.indices {
      guard let own = masksByKey[key(records[index])] else { continue }
      if own.count > 1, let images = imagesByKey[key(records[index])], images.count > 1 {
        throw DatasetError(
          layout.root,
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
        if values.count > 1, DatasetLayout.roles.contains(field) { ambiguous.insert(index) }
      }
    }
    let unpaired = masks.filter { imagesByKey[key($0)] == nil }
    guard records.contains(where: { !$0.masks.isEmpty }) else {
      throw DatasetError(
        layout.root,
        """
        no mask agrees with an image in \(shared.map { "`{\($0)}`" }.list("and")): there are masks such as \
        \(quoted(masks[0].scan.name)), and images such as \(quoted(records[0].scan.name))
        """)
    }
    let unitedCount = records.count { $0.masks.count > 1 }
    if unitedCount > 0 { notes.append("Several masks of an image are united, in \(unitedCount.counted("case")).") }
    notes.add(
      "Left out images whose masks differ in the class or another field",
      ambiguous.sorted().map { records[$0].scan.name })
    records = records.indices.filter { !ambiguous.contains($0) }.map { records[$0] }
    guard let first = unpaired.map(\.scan.name).min() else { return }
    let patients = Set(unpaired.compactMap { $0.values["patient"] })
      .subtracting(records.compactMap { $0.values["patient"] })
    let lost = patients.isEmpty ? "" : " Of \(patients.count.counted("patient")), there are only masks."
    notes.append("Ignored masks that belong to no single image: \(unpaired.count), such as \(quoted(first)).\(lost)")
  }

  /// Adds the fields of their rows in the table of masks, if there is one. Returns the masks, each once per row, and
  /// the names of their fields.
  private mutating func joinMaskTable(to masks: [Record]) throws -> (masks: [Record], fields: [String]) {
    let fields = layout.masks?.fields ?? []
    guard let source = layout.maskTable else { return (masks, fields) }
    let table = try FieldTable(source, in: finder.folder, pathFields: fields, otherFields: layout.imageFields)
    let joined = masks.flatMap { mask in
      table.rows(for: mask.values).map { row in
        Record(scan: mask.scan, values: mask.values.merging(table.values(of: row)) { own, _ in own })
      }
    }
    guard !joined.isEmpty else {
      throw DatasetError(table.table.file, "no row names a mask such as \(quoted(masks[0].scan.name))")
    }
    guard layout.imageFields.contains(where: { table.columns[$0] != nil || fields.contains($0) }) else {
      throw DatasetError(table.table.file, "`mask_columns` names no column for a field of `images`")
    }
    notes.add(
      "Ignored masks that have no row in their table",
      masks.filter { table.rows(for: $0.values).isEmpty }.map(\.scan.name), kind: .remark)
    return (joined, (fields + table.columns.keys.sorted()).uniqued())
  }
}
