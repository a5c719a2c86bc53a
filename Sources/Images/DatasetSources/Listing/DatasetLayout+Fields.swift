import Documents
import Files
import Foundation

/// Reads and writes the fields of a study file that describe a layout.
extension DatasetLayout {
  package static let tableFields =
    [
      FieldDefinition(
        "columns",
        """
        The names of a table's columns, if they differ from the usual ones: `{image: img_filename, label: y, site: \
        clinic}`. Columns without a header have numbers: `{image: 1, label: 2}`. With `images`, the table is joined \
        on `image`, or else on the fields that it shares with the paths: `{patient: Id, label: Category}`.
        """),
      FieldDefinition(
        "root",
        """
        The base directory of patterns or of a table's paths. They may then be absolute, and links may lead to other \
        folders. Nothing is written there.
        """),
    ] + LabelRule.fields

  /// The fields that need patterns of both images and masks.
  static let maskFields = [
    FieldDefinition(
      "mask_table",
      "With a pattern in `masks`, a table with a row per mask, if the paths do not identify the image of a mask."),
    FieldDefinition("mask_columns", "The column of each field in `mask_table`: `{id: Filename, mask: Mask}`."),
    MaskClass.field,
  ]

  /// Reads a layout with the field `images` or `table`.
  /// - Parameter directory: the base of relative paths; `nil` to keep paths as written, without looking for files.
  init(_ fields: DocumentFields, directory: URL?) throws {
    let root = try fields["root"]?.path(directory, expected: "a directory", kind: .directory)
    let tablePath = try fields["table"]?.path(directory, expected: "a CSV file")
    if let tablePath, fields["images"] == nil {
      self = .table(tablePath, root: root)
    } else {
      let masks = try fields["masks"].flatMap { $0.isPattern ? try $0.pattern() : nil }
      self.init(root: root ?? "", images: try fields.required("images").patterns(), masks: masks)
      if let directory { resolveRoot(explicitRoot: root, in: directory) }
    }
    table = try tableSource(at: tablePath, columns: fields["columns"], key: "table")
    labelRule = try LabelRule(fields)
    try readMaskFields(fields, directory: directory)
  }

  private mutating func readMaskFields(_ fields: DocumentFields, directory: URL?) throws {
    recognizesMasks = fields["masks"]?.node.text == MaskSearch.automatic.rawValue
    if masks == nil { try fields.reject(["mask_table", "label_from_mask"], "it needs a pattern in `masks`") }
    let tablePath = try fields["mask_table"]?.path(directory, expected: "a CSV file")
    maskTable = try tableSource(at: tablePath, columns: fields["mask_columns"], key: "mask_table")
    guard let field = fields["label_from_mask"] else { return }
    maskClass = try field.choice(MaskClass.self)
    if hasLabelField { try field.reject("the field `label` already defines the classes") }
    try fields["counterexamples"]?.reject("with `label_from_mask`, only masks define classes")
  }

  /// - Parameter key: the key of the table in the study file, for errors.
  private func tableSource(at path: String?, columns field: DocumentField?, key: String) throws -> TableSource? {
    if path == nil { try field?.reject("it describes a `\(key)`") }
    let names = (pathFields + MetadataTable.fileFields + Self.reservedFields).uniqued()
    let known = try field?.fields(known: names)
    var columns: [String: String] = [:]
    for name in names {
      columns[name] = try known?[name].map(DatasetSettings.columnName)
    }
    return path.map { TableSource(.csv($0), columns: columns) }
  }

  /// Sets `root` to the common ancestor of all patterns and `explicitRoot`, and makes the patterns relative to it.
  private mutating func resolveRoot(explicitRoot: String?, in directory: URL) {
    let base = explicitRoot.map { URL(fileURLWithPath: $0) } ?? directory

    func absolute(_ pattern: WildcardPattern) -> WildcardPattern {
      let folder = UserDirectory.expandingTilde(in: pattern.folder)
      let url = folder.hasPrefix("/") ? URL(fileURLWithPath: folder) : base.appending(path: folder)
      return pattern.replacingPrefix(pattern.folder, with: url.standardized.path.withTrailingSlash)
    }

    let paths = patterns.map { absolute($0).folder } + [explicitRoot].compactMap(\.self)
    let folders = paths.map { $0.split(separator: "/") }
    let commonPrefix = folders.reduce(folders[0]) { zip($0, $1).prefix(while: ==).map(\.0) }
    root = "/" + commonPrefix.joined(separator: "/")
    images = images.map { absolute($0).replacingPrefix(root.withTrailingSlash, with: "") }
    masks = masks.map { absolute($0).replacingPrefix(root.withTrailingSlash, with: "") }
  }

  /// Returns the YAML entries that describe the layout in a study file, except for `labelRule` and `masks: auto`.
  /// - Parameter path: formats the path of a file or a folder.
  package func fields(path: (String) -> String) -> [YAMLEntry] {
    guard !isFolder else { return [.field("folder", .text(path(root)))] }
    var entries: [YAMLEntry] = []
    if !isTableOnly { entries += [.field("root", .text(path(root))), .field("images", images.yamlValue)] }
    if let masks { entries.append(.field("masks", .text(masks.text))) }
    for (table, prefix) in [(table, ""), (maskTable, "mask_")] {
      guard let table, let file = table.path else { continue }
      entries.append(.field(prefix + "table", .text(path(file))))
      // The label comes last, where it is easy to find.
      let names = table.columns.keys.filter { $0 != "label" }.sorted() + ["label"]
      let columns = names.compactMap { name in table.columns[name].map { (name: name, value: YAMLValue.text($0)) } }
      if !columns.isEmpty { entries.append(.field(prefix + "columns", .mapping(columns))) }
    }
    if let maskClass { entries.append(.field("label_from_mask", .text(maskClass.rawValue))) }
    return entries
  }

  /// The YAML lines of `fields(path:)` for messages, shortened by omitting `root` and the folders of tables.
  var lines: [String] {
    let text = fields { NSString(string: $0).lastPathComponent }.yaml
    return text.split(separator: "\n").map(String.init).filter { !$0.hasPrefix("root:") }
  }
}
