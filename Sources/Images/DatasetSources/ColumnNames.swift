/// The names that reports show for the metadata in `ManifestEntry`: table headers or placeholders of a path pattern.
package struct ColumnNames {
  package var group = FieldName.group  // The subgroup or confounder.
  package var site = FieldName.site
  package var view = FieldName.view  // The imaging view, such as AP or PA.

  // These are `nil` unless a table has them.
  package var label: String?
  package var patient: String?
  package var split: String?

  /// The placeholders and table columns without a built-in meaning; see `ManifestEntry.cells`.
  package var others: [String] = []
}
