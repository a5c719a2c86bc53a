import Documents

/// A CSV table with a row per box, such as NIH's `BBox_List_2017.csv`.
package struct BoxTable {
  let images: [AnnotatedImage]

  /// A sentence that says how the coordinates are read.
  let formatNote: String

  package init(path: String) throws {
    var table = try CSVTable.read(path, naming: ["image", "label", "xmin", "ymin", "xmax", "ymax"])
    guard let box = table.mergeBoxColumns(),
      let image = TableColumns.suggestion(for: FieldName.image, among: table.columns)
    else {
      throw DatasetError(
        path, expected: "the columns `image`, `label`, `xmin`, `ymin`, `xmax` and `ymax`",
        found: table.columns.quotedList())
    }
    let label = TableColumns.suggestion(for: FieldName.label, among: table.columns)
    let meaning = box.hasSize ? "left, top, width and height" : "left, top, right and bottom"
    formatNote = "Annotations are read as a table: a box is \(meaning)."
    let boxed = Set(table.rows.filter { box.box(in: $0) != nil }.map { $0.name(at: image) })
    images = try table.rows.compactMap { row in
      let paths = [row.name(at: image)]
      let category = label.map { trimmed(row.cells[$0]) }
      let text = trimmed(box.indices.map { row.cells[$0] }.joined(separator: " "))
      guard !text.isEmpty else {
        // `No finding` only matters where it contradicts a box.
        let findings = [category ?? ""].filter {
          !$0.isEmpty && (MultiLabel.isFinding(label: $0) || boxed.contains(paths[0]))
        }
        return paths == [""]
          ? nil : AnnotatedImage(paths: paths, objects: findings.map { AnnotatedObject(category: $0) })
      }
      guard let shape = box.box(in: row) else {
        throw DatasetError("\(path) line \(row.line)", expected: "\(meaning) of a box", found: quoted(text))
      }
      let object = AnnotatedObject(category: category ?? "object", outline: shape.outline)
      return AnnotatedImage(paths: paths, size: shape.imageSize, objects: [object])
    }
  }
}
