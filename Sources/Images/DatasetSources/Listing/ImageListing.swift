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

  /// The conventional folder of masks, if the images get their masks from there.
  let maskFolder: String?

  /// The folders below the root whose files are masks, each with a trailing slash.
  let foldersOfMasks: [String]

  var records: [ImageRecord] { found.records }

  /// Finds the files that match the patterns, if there are any, and then joins the table, if there is one.
  /// - Parameters:
  ///   - settings: the settings of the dataset, which may list its classes and name other masks; `nil` for new images.
  ///   - needsLabels: whether a table that lists the files must have labels.
  ///   - knownLabels: the labels of the models that are tested on the images.
  /// - Throws: `DatasetError` if the layout does not fit the files.
  package init(
    _ layout: DatasetLayout, of settings: DatasetSettings? = nil, needsLabels: Bool = false, knownLabels: [String] = []
  ) throws {
    let folder = layout.rootFolder
    let conventional = layout.maskFolder(besides: settings?.classes ?? [])
    let namesMasks = settings?.maskFolder != nil || settings?.annotations != nil || settings?.maskSearch == .disabled
    maskFolder = namesMasks ? nil : conventional
    foldersOfMasks = [conventional, settings?.maskFolder].compactMap { $0.map(folder.relativePath) }
      .filter { !$0.isEmpty && !$0.hasPrefix("/") }.map(\.withTrailingSlash)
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
      found = try PatternSearch(layout, maskFolders: foldersOfMasks).images(tableJoinKeys: table?.joinKeys ?? [])
    }
    var finder = TableFileFinder(folder, maskFolders: foldersOfMasks + [DatasetLayout.maskFolderName + "/"])
    if let table { try TableJoin(table: table, layout: layout, folder: folder).apply(to: &found, finder: &finder) }
    self.layout = layout
    self.found = found
    self.finder = finder
    if let policy = layout.labelRule.policy { try findLabels(by: policy, known: knownLabels) }
  }

  /// Takes the labels from the field `label` or, without one, from a column each.
  ///
  /// No study file describes an external test set. It is read in the way that finds the `known` labels of the models.
  private mutating func findLabels(by stated: LabelPolicy, known: [String]) throws {
    let column = table?.columns[FieldName.label]
    let cells = Set(labelCells(of: table?.csv.rows ?? [], or: records.flatMap(\.classes)))
    var policy = stated
    if !known.isEmpty {
      policy.names = known
      policy.separators = stated.separators + LabelList.possibleSeparators(in: cells, known: known)
    }
    labelList = LabelList(cells: cells, policy: policy)
    guard let table, column == nil || !known.isEmpty else { return }
    // The second of two columns is taken for the field `label`, whatever its name.
    let columns = try LabelColumns(table.unusedColumns + [column].compactMap(\.self), of: table.csv, policy: policy)
    let listedCount = labelList.labels(in: Array(cells)).present.count(where: known.contains)
    if column == nil || columns?.names.count(where: known.contains) ?? 0 >= max(listedCount, 1) {
      labelColumns = columns
    }
  }

  /// Returns the cells of some rows in the column `label` or, without any, the labels in the paths.
  func labelCells(of rows: [CSVTable.Row], or inPaths: [String]) -> [String] {
    guard let column = table?.columns[FieldName.label], !rows.isEmpty else { return inPaths }
    return rows.map { trimmed($0.cells[column]) }
  }

  /// Lists the given files. Those of an unknown type are left to the decoder, which reports the problem.
  package init(files paths: [String]) throws {
    // With an empty root, paths are relative to the working directory and appear in messages as they were given.
    layout = DatasetLayout(root: "", images: [])
    table = nil
    maskFolder = nil
    foldersOfMasks = []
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

  /// Summarizes the values of a field, such as `benign (20), malignant (22)`, or the number and the range of many.
  private func summary(of field: String) -> String {
    let maxListed = 8
    let counts = Dictionary(grouping: records.compactMap { $0.values[field] }, by: \.self).mapValues(\.count)
    let values = ClassName.sorted(Set(counts.keys))
    let names = values.map { $0.isEmpty ? "empty" : DocumentField.truncated($0) }
    let sizes = values.compactMap { counts[$0] }
    guard names.count > maxListed else { return zip(names, sizes).map { "\($0) (\($1))" }.joined(separator: ", ") }
    let sizeRange = [sizes.min(), sizes.max()].compactMap(\.self).uniqued().map(String.init).joined(separator: " to ")
    return "\(names.count) values from \(names[0]) to \(names[names.count - 1]) (\(sizeRange) each)"
  }

  /// Lines for the user with the patterns, and the values of each field with their numbers of files.
  var summaryLines: [String] {
    let volumeCount = records.count(where: \.file.pixels.isVolume)
    let counts = [(count: records.count - volumeCount, noun: "image"), (count: volumeCount, noun: "volume")]
    let files = counts.filter { $0.count > 0 }.map { $0.count.counted($0.noun) }.joined(separator: " and ")
    let maskedCount = records.count { !$0.masks.isEmpty }
    let fields = (layout.perImageFields + FieldName.attributes).uniqued()
    let rows = fields.map { ["  {\($0)}", summary(of: $0)] }.filter { !$0[1].isEmpty }
    // The table of labels counts their own masks.
    let title =
      maskedCount == 0 && layout.labelRule.policy != nil ? "\(files):" : "\(files), \(maskedCount) with a mask:"
    return layout.summaryLines + [title] + TextTable(rows, textColumns: 2).lines
  }
}
