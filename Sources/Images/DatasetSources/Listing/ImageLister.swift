import Documents
import Foundation

/// Lists the images of a layout, for `run`, `check`, `test` and `predict`.
///
/// The initializer builds one record per image in three steps, each in its own file: it matches the patterns, pairs
/// the masks, and joins the table. `manifest` then interprets the fields of the records.
package struct ImageLister {
  /// An image, a volume or a mask, with the values of its fields.
  struct Record {
    var scan: Scan
    var masks: [PixelSource] = []
    var values: [String: String] = [:]

    /// The table rows of the image. They differ only in their boxes and, if `single_label` is set, in their labels.
    var rows: [CSVTable.Row] = []

    /// The value of a field; `nil` if it is missing or empty.
    subscript(field: String) -> String? {
      values[field].flatMap { $0.isEmpty ? nil : $0 }
    }

    /// Adds masks, and copies those of their fields in which they all have the same value.
    /// - Returns: `false` if the masks differ in a reserved field, such as the label.
    mutating func add(_ newMasks: [Self], fields: [String]) -> Bool {
      masks += newMasks.map(\.scan.pixels)
      for field in fields {
        let distinct = Set(newMasks.compactMap { $0.values[field] })
        if distinct.count > 1, DatasetLayout.reservedFields.contains(field) { return false }
        if distinct.count == 1 { values[field] = distinct.first }
      }
      return true
    }
  }

  let layout: DatasetLayout
  let table: MetadataTable?
  var finder: TableFileFinder
  var records: [Record] = []
  /// The masks that were found by their names and pixels, if the layout has no pattern for masks.
  var recognizedMasks = FoundMasks()

  /// The notes and the missing or unusable files found so far, in a manifest to which `manifest` adds the entries.
  var diagnostics = DatasetManifest()

  /// - Parameters:
  ///   - classes: the classes that the study file lists. Their folders are never treated as masks.
  ///   - needsLabels: whether a table that lists the files must have labels.
  /// - Throws: `DatasetError` if the layout does not fit the files.
  package init(_ layout: DatasetLayout, classes: [String] = [], needsLabels: Bool = false) throws {
    let advice = layout.isTableOnly ? "To allow it, set `root` to the folder where the table's paths begin" : nil
    let folder = DatasetFolder(
      URL(fileURLWithPath: layout.root), allowsOutsidePaths: layout.followsLinks, advice: advice)
    let fileFields = layout.masks == nil ? MetadataTable.fileFields : ["image"]
    self.layout = layout
    finder = TableFileFinder(folder)
    table = try layout.table.map {
      try MetadataTable($0, in: folder, pathFields: layout.perImageFields, fileFields: fileFields)
    }
    if layout.isTableOnly {
      try table?.requireColumns(for: needsLabels ? ["image", "label"] : ["image"])
    } else {
      try table?.requireJoinColumn(pathFields: layout.perImageFields)
      try addMatchingFiles(classes: classes)
    }
    if let table { try join(table) }
  }

  /// Lists single files. Those of an unknown type are left to the decoder, which reports the problem.
  package init(files paths: [String]) throws {
    try self.init(DatasetLayout(root: "", images: []))
    let files = paths.map { path in
      let url = URL(fileURLWithPath: path)
      return Scan(path: path, pixels: PixelSource(file: url) ?? .image(url))
    }
    let scans = Scans(files)
    diagnostics.notes += scans.notes
    records = scans.images.map { Record(scan: $0, masks: $0.segmentations.map(\.pixels)) }
  }

  /// Whether a field or the masks define the classes, or all images are unusable.
  var hasClasses: Bool {
    records.isEmpty || records.contains { layout.maskClass == nil ? $0.values["label"] != nil : !$0.masks.isEmpty }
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
    let fields = (layout.perImageFields + DatasetLayout.reservedFields).uniqued()
    let rows = fields.map { ["  {\($0)}", values(of: $0).description] }.filter { !$0[1].isEmpty }
    return layout.lines + ["\(files), \(maskedCount) with a mask:"] + TextTable(rows, textColumns: 2).lines
  }
}
