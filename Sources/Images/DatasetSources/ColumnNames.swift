/// The names that reports show for the metadata in `ManifestEntry`: table headers or placeholders of a path pattern.
package struct ColumnNames {
  package var group = FieldName.group
  package var site = FieldName.site
  package var view = FieldName.view

  /// The placeholders and table columns without a built-in meaning; see `ManifestEntry.cells`.
  package var others: [String] = []
}
