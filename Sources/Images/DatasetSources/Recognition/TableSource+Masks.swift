import Documents

extension TableSource {
  /// Finds a table in which one column lists most images, and another most masks. The latter becomes the field `mask`.
  /// - Parameters:
  ///   - field: the field that identifies an image.
  ///   - values: the images' values of that field.
  ///   - masks: the paths of the masks.
  static func find(among tables: [String], field: String, values: [String], masks: [String]) -> TableSource? {
    for table in tables.compactMap({ try? FieldTable.read($0) }) {
      guard let mask = table.column(withMostOf: masks), let image = table.column(withMostOf: values), image != mask
      else { continue }
      return TableSource(.csv(table.file), columns: [field: table.columns[image], "mask": table.columns[mask]])
    }
    return nil
  }
}

extension CSVTable {
  /// Returns the column that contains more than half of the values. Of several, the one with most exact matches wins.
  fileprivate func column(withMostOf values: [String]) -> Int? {
    let keys = values.map(FieldTable.normalizedID)
    return columns.indices.compactMap { column -> (index: Int, exactCount: Int)? in
      let cells = Set(rows.map { trimmed($0.cells[column]) })
      let cellKeys = Set(cells.map(FieldTable.normalizedID))
      return 2 * keys.count(where: cellKeys.contains) > keys.count ? (column, values.count(where: cells.contains)) : nil
    }.max { $0.exactCount < $1.exactCount }?.index
  }
}
