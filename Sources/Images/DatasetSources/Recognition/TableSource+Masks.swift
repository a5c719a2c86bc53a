import Documents

extension TableSource {
  /// Finds the table with a column for most images, and one for most masks, which becomes the field `mask`.
  /// - Parameters:
  ///   - field: the field that identifies an image.
  ///   - values: the images' values of that field.
  ///   - masks: the paths of the masks.
  init?(ofMasksAmong tables: [String], field: String, values: [String], masks: [String]) {
    for table in tables.compactMap({ try? FieldTable.read($0) }) {
      guard let mask = table.column(withMostOf: masks), let image = table.column(withMostOf: values), image != mask
      else { continue }
      self.init(.csv(table.file), columns: [field: table.columns[image], "mask": table.columns[mask]])
      return
    }
    return nil
  }
}

extension CSVTable {
  /// The column that has more than half of some names or paths; of several, the one that spells most of them exactly.
  fileprivate func column(withMostOf values: [String]) -> Int? {
    let keys = values.map(FieldTable.key)
    return columns.indices.compactMap { column -> (index: Int, exactCount: Int)? in
      let cells = Set(rows.map { trimmed($0.cells[column]) })
      let cellKeys = Set(cells.map(FieldTable.key))
      return 2 * keys.count(where: cellKeys.contains) > keys.count ? (column, values.count(where: cells.contains)) : nil
    }.max { $0.exactCount < $1.exactCount }?.index
  }
}
