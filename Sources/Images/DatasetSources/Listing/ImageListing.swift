import Documents
import Foundation

/// The images that the path patterns and the metadata table of a dataset describe. `manifest` interprets their fields.
package struct ImageListing {
  let layout: DatasetLayout
  let table: MetadataTable?
  let found: FoundImages

  /// The columns of a multi-label table; `nil` if the labels are elsewhere.
  private(set) var labelColumns: LabelColumns?

  /// The syntax of the field `label`, if an image may have several.
  private(set) var labelList = LabelList()

  /// The finder that has located the table's images. Its index of the folder is reused for the table's masks.
  let finder: TableFileFinder

  var records: [ImageRecord] { found.records }
  package var hasLabelColumns: Bool { labelColumns != nil }

  /// Finds the files that match the patterns, if there are any, and then joins the table, if there is one.
  /// - Parameters:
  ///   - classes: the classes that the study file lists. Their folders are never treated as masks.
  ///   - needsLabels: whether a table that lists the files must have labels.
  ///   - knownLabels: the labels of the models that are tested on the images.
  /// - Throws: `DatasetError` if the layout does not fit the files.
  package init(_ layout: DatasetLayout, classes: [String] = [], needsLabels: Bool = false, knownLabels: [String] = [])
    throws
  {
    let folder = layout.rootFolder
    // A pattern for masks replaces the masks and boxes of the table.
    let fileFields = layout.masks == nil ? FieldName.files : [FieldName.image]
    table = try layout.table.map {
      try MetadataTable(
        $0, in: folder, placeholders: layout.perImageFields, fileFields: fileFields,
        hasSeveralLabels: layout.labelRule.policy != nil)
    }
    var found = FoundImages()
    if layout.isTableOnly {
      let needsColumn = needsLabels && layout.labelRule.policy == nil
      try table?.requireColumns(for: needsColumn ? [FieldName.image, FieldName.label] : [FieldName.image])
    } else {
      try table?.requireJoinColumn(placeholders: layout.perImageFields)
      found = try PatternSearch(layout).images(classes: classes, tableJoinKeys: table?.joinKeys ?? [])
    }
    var finder = TableFileFinder(folder)
    if let table { try TableJoin(table: table, layout: layout, folder: folder).apply(to: &found, finder: &finder) }
    self.layout = layout
    self.found = found
    self.finder = finder
    if layout.labelRule.policy != nil { findLabels(known: knownLabels) }
  }

  /// Takes the labels from the field `label`, unless a column per label has at least as many of the known ones.
  private mutating func findLabels(known: [String]) {
    guard let table, let column = table.columns[FieldName.label] else {
      labelColumns = table.flatMap { LabelColumns(of: $0, known: known) }
      labelList = LabelList(cells: Set(records.compactMap { $0[FieldName.label] }), known: known)
      return
    }
    let cells = Set(table.csv.rows.map { trimmed($0.cells[column]) })
    let list = LabelList(cells: cells, known: known)
    let listedCount = Set(cells.flatMap(list.labels)).intersection(known).count
    if !known.isEmpty, let columns = LabelColumns(of: table, known: known),
      columns.names.count(where: known.contains) >= max(listedCount, 1)
    {
      labelColumns = columns
    } else {
      labelList = list
    }
  }

  /// Lists the given files. Those of an unknown type are left to the decoder, which reports the problem.
  package init(files paths: [String]) throws {
    // With an empty root, paths are relative to the working directory and appear in messages as they were given.
    layout = DatasetLayout(root: "", images: [])
    table = nil
    finder = TableFileFinder(layout.rootFolder)
    let files = paths.map { path in
      let url = URL(fileURLWithPath: path)
      return ImageFile(path: path, pixels: PixelSource(file: url) ?? .image(url))
    }
    let grouped = GroupedImages(files)
    let records = grouped.images.map { ImageRecord(file: $0, masks: $0.segmentations.map(\.pixels)) }
    found = FoundImages(records: records, notes: grouped.notes)
  }

  /// Whether there are images, but nothing to take their labels from. A label column counts even if it is empty.
  var lacksLabels: Bool {
    guard !records.isEmpty, labelColumns == nil else { return false }
    if layout.maskClass != nil { return records.allSatisfy(\.masks.isEmpty) }
    return records.allSatisfy { $0.values[FieldName.label] == nil }
  }

  func values(of field: String) -> FieldValues {
    FieldValues(values: records.map { $0.values[field] })
  }

  /// Lines for the user with the patterns, and the values of each field with their numbers of files.
  var summaryLines: [String] {
    let volumeCount = records.count(where: \.file.pixels.isVolume)
    let counts = [(count: records.count - volumeCount, noun: "image"), (count: volumeCount, noun: "volume")]
    let files = counts.filter { $0.count > 0 }.map { $0.count.counted($0.noun) }.joined(separator: " and ")
    let maskedCount = records.count { !$0.masks.isEmpty }
    let fields = (layout.perImageFields + FieldName.attributes).uniqued()
    let rows = fields.map { ["  {\($0)}", values(of: $0).description] }.filter { !$0[1].isEmpty }
    // The table of labels counts their own masks.
    let title =
      maskedCount == 0 && layout.labelRule.policy != nil ? "\(files):" : "\(files), \(maskedCount) with a mask:"
    return layout.summaryLines + [title] + TextTable(rows, textColumns: 2).lines
  }
}
