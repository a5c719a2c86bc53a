import Documents
import Foundation

/// Lists the images that the path patterns and the metadata table of a dataset describe.
///
/// The initializer builds one record per image in three steps: it matches the patterns, pairs the masks, and joins the
/// table. Nothing changes after that. `manifest` interprets the records.
package struct ImageLister {
  /// An image, a volume or a mask, with the values of its fields: the pattern placeholders and table columns.
  struct Record {
    var scan: Scan
    var masks: [PixelSource] = []
    var values: [String: String] = [:]

    /// The table rows of the image. They differ only in their boxes and, if `single_label` is set, in their labels.
    var rows: [CSVTable.Row] = []

    /// Whether the masks of the image differ in an attribute, such as the label.
    var hasConflictingMasks = false

    /// The value of a field; `nil` if it is missing or empty.
    subscript(field: String) -> String? {
      values[field].flatMap { $0.isEmpty ? nil : $0 }
    }

    /// Adds masks, and copies those of their fields in which they all have the same value.
    mutating func add(_ newMasks: [Self], fields: [String]) {
      masks += newMasks.map(\.scan.pixels)
      for field in fields {
        let distinct = Set(newMasks.compactMap { $0.values[field] })
        if distinct.count > 1, FieldName.attributes.contains(field) { hasConflictingMasks = true }
        if distinct.count == 1 { values[field] = distinct.first }
      }
    }
  }

  let layout: DatasetLayout
  let table: MetadataTable?
  var finder: TableFileFinder
  var records: [Record] = []
  /// The masks that were found by their names and pixels, if the layout has no pattern for masks.
  var detectedMasks = FoundMasks()

  var notes: [ManifestNote] = []
  var missingFiles: [UnusableFile] = []
  var unusableFiles: [UnusableFile] = []

  /// - Parameters:
  ///   - classes: the classes that the study file lists. Their folders are never treated as masks.
  ///   - needsLabels: whether a table that lists the files must have labels.
  /// - Throws: `DatasetError` if the layout does not fit the files.
  package init(_ layout: DatasetLayout, classes: [String] = [], needsLabels: Bool = false) throws {
    let advice = layout.isTableOnly ? "To allow it, set `root` to the folder where the table's paths begin" : nil
    let folder = DatasetFolder(
      URL(fileURLWithPath: layout.root), allowsOutsidePaths: layout.followsLinks, advice: advice)
    // A pattern for masks replaces the masks and boxes of the table.
    let fileFields = layout.masks == nil ? FieldName.files : [FieldName.image]
    self.layout = layout
    finder = TableFileFinder(folder)
    table = try layout.table.map {
      try MetadataTable($0, in: folder, placeholders: layout.perImageFields, fileFields: fileFields)
    }
    if layout.isTableOnly {
      try table?.requireColumns(for: needsLabels ? [FieldName.image, FieldName.label] : [FieldName.image])
    } else {
      try table?.requireJoinColumn(placeholders: layout.perImageFields)
      try addMatchingFiles(classes: classes)
    }
    if let table { try join(table) }
  }

  /// Lists single files. Those of an unknown type are left to the decoder, which reports the problem.
  package init(files paths: [String]) throws {
    layout = DatasetLayout(root: "", images: [])
    table = nil
    finder = TableFileFinder(DatasetFolder(URL(fileURLWithPath: ""), allowsOutsidePaths: true))
    let files = paths.map { path in
      let url = URL(fileURLWithPath: path)
      return Scan(path: path, pixels: PixelSource(file: url) ?? .image(url))
    }
    let scans = Scans(files)
    notes = scans.notes
    records = scans.images.map { Record(scan: $0, masks: $0.segmentations.map(\.pixels)) }
  }

  /// Whether a field or the masks define the classes, or all images are unusable.
  var hasClasses: Bool {
    if records.isEmpty { return true }
    return records.contains { layout.maskClass == nil ? $0.values[FieldName.label] != nil : !$0.masks.isEmpty }
  }

  func values(of field: String) -> FieldValues {
    FieldValues(values: records.map { $0.values[field] })
  }

  /// Lines for the user with the patterns, and the values of each field with their numbers of files.
  var summaryLines: [String] {
    let volumeCount = records.count(where: \.scan.pixels.isVolume)
    let counts = [(count: records.count - volumeCount, noun: "image"), (count: volumeCount, noun: "volume")]
    let files = counts.filter { $0.count > 0 }.map { $0.count.counted($0.noun) }.joined(separator: " and ")
    let maskedCount = records.count { !$0.masks.isEmpty }
    let fields = (layout.perImageFields + FieldName.attributes).uniqued()
    let rows = fields.map { ["  {\($0)}", values(of: $0).description] }.filter { !$0[1].isEmpty }
    return layout.summaryLines + ["\(files), \(maskedCount) with a mask:"] + TextTable(rows, textColumns: 2).lines
  }
}
