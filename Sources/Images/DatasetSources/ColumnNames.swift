/// The names that reports show for the metadata in `ManifestEntry`: table headers or placeholders of a path pattern.
package struct ColumnNames {
  package var group = "group"
  package var site = "site"
  package var view = "view"

  /// The placeholders and table columns without a built-in meaning; see `ManifestEntry.cells`.
  package var others: [String] = []
}
