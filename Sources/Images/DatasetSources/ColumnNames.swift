/// The names under which users know the columns of a dataset: those in its table, or else those of the fields.
package struct ColumnNames {
  package var group = "group"
  package var site = "site"
  package var view = "view"

  /// The fields of the paths and the columns of the table that have no meaning; see `ManifestEntry.cells`.
  package var others: [String] = []
}
