import Documents
import Files
import Foundation

/// A dataset that is described by the patterns of its paths: the fields `images`, `masks`, `table` and `columns`.
package struct PatternSource: Codable, Sendable, Equatable {
  /// The folder in which the patterns, and the names of the images, begin.
  package var root: String

  package var images: WildcardPattern
  package var masks: WildcardPattern?

  /// A table with further fields, which is joined on those that it shares with the paths.
  package var table: String?

  /// The name or number of the table's column for each field. Columns with the name of a field need no entry.
  package var columns: [String: String] = [:]

  /// A table that says to which image each mask belongs, if their paths do not.
  package var maskTable: MaskTable?

  /// The way in which masks define the classes; `nil` if a field is the class.
  package var maskClass: MaskClass?

  /// The rules that turn labels into classes. The columns and the root of the format are not used.
  package var format = TableFormat()

  /// The fields that have a meaning. Others only pair files and rows.
  static let roles = [TableFormat.Column.label, .patient, .view, .slice, .split, .site, .group].map(\.rawValue)

  package init(root: String, images: WildcardPattern, masks: WildcardPattern? = nil) {
    self.root = root
    self.images = images
    self.masks = masks
  }

  /// - Parameter directory: the base of relative paths; `nil` to keep paths as written, without looking for files.
  init(_ fields: DocumentFields, directory: URL?) throws {
    let format = try TableFormat(fields.setting("columns", to: nil), directory: directory)
    let imagesField = try fields.required("images")
    let masksField = fields["masks"].flatMap { $0.isPattern ? $0 : nil }
    self.init(root: format.root ?? "", images: try imagesField.pattern(), masks: try masksField?.pattern())
    self.format = format
    self.format.root = nil
    table = try fields["table"]?.path(directory, expected: "a CSV file")
    if table == nil { try fields["columns"]?.reject("it describes a `table`") }
    columns = try columns(in: fields["columns"])
    if masks == nil { try fields["mask_table"]?.reject("it needs a pattern in `masks`") }
    if let path = try fields["mask_table"]?.path(directory, expected: "a CSV file") {
      maskTable = MaskTable(path: path, columns: try columns(in: fields["mask_columns"]))
    } else {
      try fields["mask_columns"]?.reject("it describes a `mask_table`")
    }
    maskClass = try fields["label_from_mask"]?.choice(MaskClass.self)
    if masks == nil { try fields["label_from_mask"]?.reject("it needs a pattern in `masks`") }
    if namesLabel { try fields["label_from_mask"]?.reject("the field `label` already defines the classes") }
    if maskClass != nil { try fields["counterexamples"]?.reject("with `label_from_mask`, only masks define classes") }
    if let directory { resolveRoot(isStated: format.root != nil, in: directory) }
  }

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

  private func columns(in field: DocumentField?) throws -> [String: String] {
    let names = (pathFields + Self.roles).uniqued()
    let known = try field?.fields(known: names)
    var columns: [String: String] = [:]
    for name in names {
      columns[name] = try known?[name]?.text(expected: "the name of a column") { !$0.isEmpty }
    }
    return columns
  }

  /// Returns the same patterns in another folder, with tables of the same names there.
  package func moved(to folder: String) -> PatternSource {
    func moved(_ path: String) -> String {
      let isInside = path.hasPrefix(root + "/")
      return "\(folder)/\(isInside ? String(path.dropFirst(root.count + 1)) : NSString(string: path).lastPathComponent)"
    }

    var source = self
    source.root = folder
    source.table = table.map(moved)
    source.maskTable = maskTable.map { MaskTable(path: moved($0.path), columns: $0.columns) }
    return source
  }

  /// Whether a pattern or `columns` has the field `label`.
  package var namesLabel: Bool { pathFields.contains("label") || columns["label"] != nil }

  /// The fields of both patterns.
  var pathFields: [String] { (images.fields + (masks?.fields ?? [])).uniqued() }

  /// The fields of the paths that describe an image. Those of masks with a table only find their rows.
  var recordFields: [String] { maskTable == nil ? pathFields : images.fields }

  /// Makes `root` a folder that contains both patterns: the stated one if it does, or else the innermost one.
  private mutating func resolveRoot(isStated: Bool, in directory: URL) {
    let base = isStated ? URL(fileURLWithPath: root) : directory

    func absolute(_ pattern: WildcardPattern) -> WildcardPattern {
      let folder = UserDirectory.expandingTilde(in: pattern.folder)
      let path = (folder.hasPrefix("/") ? URL(fileURLWithPath: folder) : base.appending(path: folder)).standardized.path
      return pattern.replacingFolder(count: pattern.folder.count, by: path.hasSuffix("/") ? path : path + "/")
    }

    let patterns = [images, masks].compactMap { $0.map(absolute) }
    let folders = (patterns.map(\.folder) + (isStated ? [root] : [])).map { $0.split(separator: "/") }
    let common = folders.reduce(folders[0]) { zip($0, $1).prefix { $0 == $1 }.map(\.0) }
    root = "/" + common.joined(separator: "/")
    let relative = patterns.map { $0.replacingFolder(count: common.isEmpty ? 1 : root.count + 1) }
    images = relative[0]
    masks = relative.dropFirst().first
  }

  /// Columns as in a study file, with the class last.
  package static func sorted(_ columns: [String: String]) -> [(field: String, column: String)] {
    columns.map { (field: $0.key, column: $0.value) }.sorted { first, second in
      (first.field == "label" ? 1 : 0, first.field) < (second.field == "label" ? 1 : 0, second.field)
    }
  }

  /// The lines of a study file that describe the dataset, without `root`.
  var lines: [String] {
    func name(_ path: String) -> String {
      YAMLText.scalar(NSString(string: path).lastPathComponent)
    }

    func mapping(_ columns: [String: String]) -> String {
      "{" + Self.sorted(columns).map { "\($0.field): \(YAMLText.scalar($0.column))" }.joined(separator: ", ") + "}"
    }

    let lines = [
      "images: \(YAMLText.scalar(images.text))",
      masks.map { "masks: \(YAMLText.scalar($0.text))" },
      table.map { "table: \(name($0))" },
      columns.isEmpty ? nil : "columns: \(mapping(columns))",
      maskTable.map { "mask_table: \(name($0.path))" },
      maskTable.map { "mask_columns: \(mapping($0.columns))" },
      maskClass.map { "label_from_mask: \($0.rawValue)" },
    ]
    return lines.compactMap(\.self)
  }
}

extension DocumentField {
  /// Whether the value is a path with fields or `*`. Without quotation marks, YAML reads `{id}` as a mapping.
  package var isPattern: Bool { node.text.map(WildcardPattern.isPattern) ?? (node.fields != nil) }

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
