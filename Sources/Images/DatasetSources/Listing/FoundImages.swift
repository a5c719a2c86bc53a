import Documents

/// The images of a dataset, as `PatternSearch`, `MaskJoin` and `TableJoin` collect them.
struct FoundImages {
  var records: [ImageRecord] = []

  var notes: [ManifestNote] = []

  /// The files that the table lists, but that do not exist.
  var missingFiles: [UnusableFile] = []

  /// The rows of `missingFiles`.
  var rowsWithoutImage: [CSVTable.Row] = []

  /// The files that the table lists, and that exist but cannot be read.
  var unusableFiles: [UnusableFile] = []
}

/// An image, a volume or a mask, with its metadata.
struct ImageRecord {
  let file: ImageFile
  var masks: [PixelSource] = []

  /// The same files by the `{label}` in their paths; empty unless `DatasetLayout.hasMasksOfLabels`.
  var masksByLabel: [String: [PixelSource]] = [:]

  /// The value of each field, such as `label`, from a path placeholder or a table cell. Empty cells are included.
  var values: [String: String] = [:]

  /// The values in the path for which the table has another one.
  var replacedValues: [String: String] = [:]

  /// The table rows of the image. They differ only in their boxes and, if it may have several, in their labels.
  var rows: [CSVTable.Row] = []

  /// The class of the image, if its path or its row has one.
  var classes: [String] { [self[FieldName.label]].compactMap(\.self) }

  /// The value of a field; `nil` if it is missing or empty.
  subscript(field: String) -> String? {
    values[field].flatMap { $0.isEmpty ? nil : $0 }
  }
}
