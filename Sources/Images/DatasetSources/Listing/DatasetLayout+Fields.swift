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
        clinic}`. Columns without a header have numbers: `{image: 1, label: 2}`. Beside `images`, the table is joined \
        on `image`, or else on the fields that it shares with the paths: `{patient: Id, label: Category}`.
        """),
      FieldDefinition(
        "root",
        """
        The folder where patterns or a table's paths begin. They may then be absolute, and links may lead to other \
        folders. Nothing is written there.
        """),
    ] + LabelRule.fields

  /// The fields that need patterns of both images and masks.
  static let maskFields = [
    FieldDefinition(
      "mask_table",
      """
      Beside a pattern in `masks`, a table with a row per mask, if only that says to which image a mask belongs.
      """),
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
      if let directory { resolveRoot(isStated: root != nil, in: directory) }
    }
    if tablePath == nil { try fields["columns"]?.reject("it describes a `table`") }
    table = try tablePath.map { TableSource(.csv($0), columns: try columns(in: fields["columns"])) }
    labelRule = try LabelRule(fields)
    recognizesMasks = fields["masks"]?.node.text == MaskSearch.automatic.rawValue
    if masks == nil { try fields["mask_table"]?.reject("it needs a pattern in `masks`") }
    if let path = try fields["mask_table"]?.path(directory, expected: "a CSV file") {
      maskTable = TableSource(.csv(path), columns: try columns(in: fields["mask_columns"]))
    } else {
      try fields["mask_columns"]?.reject("it describes a `mask_table`")
    }
    maskClass = try fields["label_from_mask"]?.choice(MaskClass.self)
    if masks == nil { try fields["label_from_mask"]?.reject("it needs a pattern in `masks`") }
    if namesLabel { try fields["label_from_mask"]?.reject("the field `label` already defines the classes") }
    if maskClass != nil { try fields["counterexamples"]?.reject("with `label_from_mask`, only masks define classes") }
  }

  private func columns(in field: DocumentField?) throws -> [String: String] {
    let names = (pathFields + FieldTable.fileFields + Self.roles).uniqued()
    let known = try field?.fields(known: names)
    var columns: [String: String] = [:]
    for name in names {
      columns[name] = try known?[name]?.text(expected: "the name of a column") { !$0.isEmpty }
    }
    return columns
  }

  /// Makes `root` a folder that contains all patterns: the stated one if it does, or else the innermost one.
  private mutating func resolveRoot(isStated: Bool, in directory: URL) {
    let base = isStated ? URL(fileURLWithPath: root) : directory

    func absolute(_ pattern: WildcardPattern) -> WildcardPattern {
      let folder = UserDirectory.expandingTilde(in: pattern.folder)
      let path = (folder.hasPrefix("/") ? URL(fileURLWithPath: folder) : base.appending(path: folder)).standardized.path
      return pattern.replacingFolder(count: pattern.folder.count, by: path.hasSuffix("/") ? path : path + "/")
    }

    let patterns = (images + [masks].compactMap(\.self)).map(absolute)
    let folders = (patterns.map(\.folder) + (isStated ? [root] : [])).map { $0.split(separator: "/") }
    let common = folders.reduce(folders[0]) { zip($0, $1).prefix { $0 == $1 }.map(\.0) }
    root = "/" + common.joined(separator: "/")
    let relative = patterns.map { $0.replacingFolder(count: common.isEmpty ? 1 : root.count + 1) }
    masks = relative.dropFirst(images.count).first
    images = Array(relative.prefix(images.count))
  }

  /// Returns the fields of a study file that describe the layout, apart from `masks: auto`.
  /// - Parameter path: returns how to write the path of a file or a folder.
  package func fields(path: (String) -> String) -> [YAMLEntry] {
    func fields(of table: TableSource?, prefix: String) -> [YAMLEntry] {
      guard let table, let file = table.path else { return [] }
      // The class comes last, where it is easy to find.
      let columns = table.columns.sorted { ($0.key == "label" ? 1 : 0, $0.key) < ($1.key == "label" ? 1 : 0, $1.key) }
      let mapping = YAMLValue.mapping(columns.map { (name: $0.key, value: .text($0.value)) })
      return [.field(prefix + "table", .text(path(file)))]
        + (columns.isEmpty ? [] : [.field(prefix + "columns", mapping)])
    }

    guard !isFolder else { return [.field("folder", .text(path(root)))] }
    let patterns: [YAMLEntry?] = [
      .field("root", .text(path(root))), .field("images", YAMLValue(images)),
      masks.map { .field("masks", .text($0.text)) },
    ]
    return (images.isEmpty ? [] : patterns.compactMap(\.self)) + fields(of: table, prefix: "")
      + fields(of: maskTable, prefix: "mask_")
      + (maskClass.map { [.field("label_from_mask", .text($0.rawValue))] } ?? [])
  }

  /// The lines of a study file that describe patterns and tables, for messages.
  var lines: [String] {
    let text = fields { NSString(string: $0).lastPathComponent }.yaml
    return text.split(separator: "\n").map(String.init).filter { !$0.hasPrefix("root:") }
  }
}

extension YAMLValue {
  /// Creates a single pattern, or a list of several.
  package init(_ patterns: [WildcardPattern]) {
    self = patterns.count == 1 ? .text(patterns[0].text) : .list(patterns.map { .text($0.text) })
  }
}

extension DocumentField {
  /// Whether the value is a path with fields or `*`. Without quotation marks, YAML reads `{id}` as a mapping.
  package var isPattern: Bool { node.text.map(WildcardPattern.isPattern) ?? (node.fields != nil) }

  /// A pattern, or a list of patterns.
  func patterns() throws -> [WildcardPattern] {
    guard node.list?.isEmpty == false else { return [try pattern()] }
    return try items(expected: "patterns").map { try $0.pattern() }
  }

  fileprivate func pattern() throws -> WildcardPattern {
    let text = try text(expected: #"a pattern of paths in quotation marks, such as "{label}/*.png""#) {
      !$0.isEmpty && !$0.utf8.contains(0)
    }
    do {
      return try WildcardPattern(text)
    } catch {
      throw self.error(error.description)
    }
  }
}
