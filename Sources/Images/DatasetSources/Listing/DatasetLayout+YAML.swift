import Documents
import Files
import Foundation

/// Reads and writes the YAML keys of a study file that describe a layout.
extension DatasetLayout {
  /// The keys that apply to tables.
  package static let tableFields =
    [
      FieldDefinition(
        "columns",
        """
        The names of a table's columns, if they differ from the default names: `{image: img_filename, label: y, site: \
        clinic}`. Columns without a header have numbers: `{image: 1, label: 2}`. With `images`, the table is joined \
        on `image`, or else on the placeholders of the paths: `{patient: Id, label: Category}`.
        """),
      FieldDefinition("sheet", "The sheet of a workbook in `table` that has several, or a list with that of each."),
      FieldDefinition(
        "encoding", "The encoding of tables that have neither UTF-8 nor a byte order mark, such as `cp1251` or `gbk`."),
      FieldDefinition(
        "root",
        """
        The base directory of patterns or of a table's paths. If it is set, paths may be absolute, and symbolic links \
        may point outside it. Nothing is written there.
        """),
    ] + LabelRule.fields

  /// The keys that need patterns of both images and masks.
  static let maskFields = [
    FieldDefinition(
      "mask_table",
      "With a pattern in `masks`, a table with a row per mask, if the paths do not identify the image of a mask."),
    FieldDefinition("mask_columns", "The columns of `mask_table`, by placeholder: `{id: Filename, mask: Mask}`."),
    FieldDefinition("mask_sheet", "The `sheet` of `mask_table`."),
    MaskLabelRule.field,
  ]

  /// Reads a layout with the key `images` or `table`.
  /// - Parameter directory: the base of relative paths; `nil` to keep paths as written, without looking for files.
  init(_ keys: DocumentFields, directory: URL?) throws {
    let explicitRoot = try keys["root"]?.path(directory, expected: "a directory", kind: .directory)
    let tablePaths = try Self.paths(ofTables: keys["table"], directory: directory)
    if let tablePath = tablePaths.first, keys["images"] == nil {
      self = .table(tablePath, root: explicitRoot)
    } else {
      let maskPattern = try keys["masks"].flatMap { $0.isPattern ? try $0.pattern() : nil }
      // An empty root is the working directory.
      self.init(root: explicitRoot ?? "", images: try keys.required("images").patterns(), masks: maskPattern)
      if let directory { resolveRoot(explicitRoot: explicitRoot, in: directory) }
    }
    table = try tableSource(at: tablePaths, keys, prefix: "")
    labelRule = try LabelRule(keys)
    try readMaskKeys(keys, directory: directory)
    if table == nil, maskTable == nil { try keys["encoding"]?.reject("it requires `table`") }
  }

  private mutating func readMaskKeys(_ keys: DocumentFields, directory: URL?) throws {
    if masks == nil { try keys.reject(["mask_table", "label_from_mask"], "it needs a pattern in `masks`") }
    let tablePaths = try Self.paths(ofTables: keys["mask_table"], directory: directory)
    maskTable = try tableSource(at: tablePaths, keys, prefix: "mask_")
    guard let labelFromMask = keys["label_from_mask"] else { return }
    maskClass = try labelFromMask.choice(MaskLabelRule.self)
    if hasLabelField { try labelFromMask.reject("the placeholder or column `label` already defines the classes") }
    // Counterexamples, extra images that contradict a shortcut, are labeled by their folders.
    try keys["counterexamples"]?.reject("with `label_from_mask`, only masks define classes")
  }

  private static func paths(ofTables field: DocumentField?, directory: URL?) throws -> [String] {
    try field?.itemOrItems(expected: "tables").map { try $0.path(directory, expected: "a table") } ?? []
  }

  /// Parses the keys of a table, all of which except `encoding` begin with `prefix`.
  private func tableSource(at paths: [String], _ keys: DocumentFields, prefix: String) throws -> TableSource? {
    guard !paths.isEmpty else {
      try keys.reject([prefix + "columns", prefix + "sheet"], "it requires `\(prefix)table`")
      return nil
    }
    let names = (pathFields + FieldName.files + FieldName.attributes).uniqued()
    let mapping = try keys[prefix + "columns"]?.fields(known: names)
    let columns = try names.compactMap { name in try mapping?[name].map { (name, try $0.columnName()) } }
    var source = TableSource(.init(paths), columns: Dictionary(uniqueKeysWithValues: columns))
    source.encoding = try keys["encoding"]?.nonEmptyText(expected: "an encoding, such as `cp1252`")
    if let field = keys[prefix + "sheet"] {
      source.sheets = try field.itemOrItems(expected: "sheets").map { try $0.nonEmptyText(expected: "a sheet's name") }
      guard source.sheets?.count == paths.count(where: CSVTable.isWorkbook) else {
        throw field.error(expected: "a sheet for each .xlsx file in `\(prefix)table`")
      }
    }
    return source
  }

  /// Sets `root` to the common ancestor of all patterns and `explicitRoot`, and makes the patterns relative to it.
  private mutating func resolveRoot(explicitRoot: String?, in directory: URL) {
    let base = explicitRoot.map { URL(fileURLWithPath: $0) } ?? directory

    func absolute(_ pattern: WildcardPattern) -> WildcardPattern {
      let folder = UserDirectory.expandingTilde(in: pattern.leadingFolders)
      let url = folder.hasPrefix("/") ? URL(fileURLWithPath: folder) : base.appending(path: folder)
      return pattern.replacingPrefix(pattern.leadingFolders, with: url.standardized.path.withTrailingSlash)
    }

    let paths = patterns.map { absolute($0).leadingFolders } + [explicitRoot].compactMap(\.self)
    let folders = paths.map { $0.split(separator: "/") }
    let commonPrefix = folders.reduce(folders[0]) { zip($0, $1).prefix(while: ==).map(\.0) }
    root = "/" + commonPrefix.joined(separator: "/")
    images = images.map { absolute($0).replacingPrefix(root.withTrailingSlash, with: "") }
    masks = masks.map { absolute($0).replacingPrefix(root.withTrailingSlash, with: "") }
  }

  /// Returns the YAML entries that describe the layout in a study file, except for the `root` of a table that lists the
  /// files.
  /// - Parameter formatPath: formats the path of a file or a folder.
  package func yamlEntries(formatPath: (String) -> String) -> [YAMLEntry] {
    guard !isFolder else { return [.field("folder", .text(formatPath(root)))] }
    var entries: [YAMLEntry] = []
    if !isTableOnly { entries += [.field("root", .text(formatPath(root))), .field("images", images.yamlValue)] }
    if let masks { entries.append(.field("masks", .text(masks.text))) }
    for (table, prefix) in [(table, ""), (maskTable, "mask_")] {
      guard let table, table.path != nil else { continue }
      let files = table.paths.map { YAMLValue.text(formatPath($0)) }
      entries.append(.field(prefix + "table", files.count == 1 ? files[0] : .list(files)))
      if let sheets = table.sheets { entries.append(.field(prefix + "sheet", .list(sheets.map(YAMLValue.text)))) }
      // The label comes last, where it is easy to find.
      let names = table.columns.keys.filter { $0 != FieldName.label }.sorted() + [FieldName.label]
      let columns = names.compactMap { name in table.columns[name].map { (name: name, value: YAMLValue.text($0)) } }
      if !columns.isEmpty { entries.append(.field(prefix + "columns", .mapping(columns))) }
    }
    if let encoding = (table ?? maskTable)?.encoding { entries.append(.field("encoding", .text(encoding))) }
    if let maskClass { entries.append(.field("label_from_mask", .text(maskClass.rawValue))) }
    return entries + labelRule.yamlEntries(areListed: table?.columns[FieldName.label] != nil)
  }

  /// The YAML lines of the layout for messages, shortened by omitting `root` and the folders of tables.
  package var summaryLines: [String] {
    let entries = yamlEntries { NSString(string: $0).lastPathComponent }
    let withoutRoot = entries.filter { if case .field("root", _, _) = $0 { false } else { true } }
    return withoutRoot.yaml.split(separator: "\n").map(String.init)
  }
}
