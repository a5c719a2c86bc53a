/// The fields of the paths and the columns of the table that have no meaning in a layout.
struct OtherColumns {
  private let fields: [String]

  /// The indices of the table's columns.
  private let columns: [Int]

  private(set) var names = ColumnNames()

  init(_ layout: DatasetLayout, _ table: FieldTable?) {
    func name(of field: String) -> String {
      table?.columns[field].flatMap { table?.table.columns[$0] } ?? field
    }

    fields = layout.recordFields.filter { !DatasetLayout.isField($0) }
    columns = table?.unusedColumns ?? []
    names.group = name(of: "group")
    names.site = name(of: "site")
    names.view = name(of: "view")
    names.others = fields + columns.compactMap { table?.table.columns[$0] }
  }

  /// Returns `ManifestEntry.cells`. Of several rows of an image, the first one counts.
  func cells(of record: ImageLister.Record) -> [String] {
    fields.map { record.values[$0] ?? "" } + columns.map { record.rows.first?.cells[$0] ?? "" }
  }
}
