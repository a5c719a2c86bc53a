/// The names that reports show for the metadata of images: the headers of the table, or else the names of the fields.
package struct ColumnNames {
  package var group = "group"
  package var site = "site"
  package var view = "view"

  /// The path fields and table columns that are not reserved; see `ManifestEntry.cells`.
  package var others: [String] = []
}
