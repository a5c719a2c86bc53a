import Documents
import Foundation

/// A description of where the files of a dataset are, and where the fields of each image come from: the patterns of
/// their paths, and tables.
///
/// The fields `folder`, `table` and `acdc` of a study file are shorthand for layouts. `ImageLister` reads them all.
package struct DatasetLayout: Codable, Sendable, Equatable {
  /// The folder in which the patterns, the paths in the table, and the names of the images begin.
  package var root: String

  /// Whether links and paths may lead out of `root`. They may if the user has named that folder, and so trusts it.
  package var followsLinks = true

  /// The patterns of the images, of which the first that matches a path counts. Empty if the table names the files.
  package var images: [WildcardPattern]

  package var masks: WildcardPattern?

  /// Whether images get the masks that are recognized below `root`, if `masks` is `nil`.
  package var recognizesMasks = false

  /// A table with further fields. It is joined on the file that its column `image` names, or else on the fields that
  /// it shares with the paths.
  package var table: TableSource?

  /// A table that says to which image each mask belongs, if their paths do not.
  package var maskTable: TableSource?

  /// The way in which masks define the classes; `nil` if a field is the class.
  package var maskClass: MaskClass?

  package var labelRule = LabelRule.name

  /// The fields that have a meaning. Others pair files and rows, and are screened for shortcuts.
  static let roles = ["label", "patient", "view", "slice", "split", "site", "group"]

  /// Whether a field has a meaning in any layout.
  package static func isField(_ name: String) -> Bool {
    (roles + FieldTable.fileFields).contains(name)
  }

  package init(root: String, images: [WildcardPattern], masks: WildcardPattern? = nil) {
    self.root = root
    self.images = images
    self.masks = masks
  }

  /// Whether a pattern or `columns` has the field `label`.
  package var namesLabel: Bool { pathFields.contains("label") || table?.columns["label"] != nil }

  /// Whether the classes are folders, whatever these contain.
  package var hasClassFolders: Bool {
    images.contains { $0.text.contains("{label}/") && $0.text.hasSuffix("/*") } && table == nil
  }

  var imageFields: [String] { images.flatMap(\.fields).uniqued() }

  /// The fields of images and masks.
  var pathFields: [String] { (imageFields + (masks?.fields ?? [])).uniqued() }

  /// The fields of the paths that describe an image. Those of masks with a table only find their rows.
  var recordFields: [String] { maskTable == nil ? pathFields : imageFields }

  package var withoutMasks: DatasetLayout {
    var layout = self
    layout.masks = nil
    layout.maskTable = nil
    layout.maskClass = nil
    return layout
  }
}

/// The shorthand of study files.
extension DatasetLayout {
  /// A field that matches only the names of splits.
  static let splitField = WildcardPattern.Part.field(
    "split", constraint: "(?i:train(?:ing)?|val(?:id|idation)?|test(?:ing)?)")

  private static let folderPatterns = [
    [splitField, .field("label")], [.field("label"), splitField], [.field("label")],
  ]
  .map { folders in WildcardPattern(parts: folders.flatMap { [$0, .literal("/")] } + [.anything]) }

  /// A folder per class, which may be in the folders of the splits or contain them.
  package static func folder(_ path: String) -> DatasetLayout {
    var layout = DatasetLayout(root: path, images: folderPatterns)
    layout.recognizesMasks = true
    return layout
  }

  /// A table whose column `image` names the files.
  /// - Parameter root: the folder in which its paths begin; `nil` for that of the table, which they must not leave.
  package static func table(_ path: String, columns: [String: String] = [:], root: String? = nil) -> DatasetLayout {
    var layout = DatasetLayout(root: root ?? NSString(string: path).deletingLastPathComponent, images: [])
    layout.followsLinks = root != nil
    layout.table = TableSource(.csv(path), columns: columns)
    return layout
  }

  package static func acdc(_ path: String) -> DatasetLayout {
    var layout = DatasetLayout(root: path, images: [ACDC.pattern(ending: "")], masks: ACDC.pattern(ending: "_gt"))
    layout.followsLinks = false
    layout.table = TableSource(.acdcInfo)
    return layout
  }

  package var isFolder: Bool { images == Self.folderPatterns }

  package var isACDC: Bool { table?.file == .acdcInfo }

  /// The path of the table if it names the files, and otherwise `root`.
  package var path: String { images.isEmpty ? table?.path ?? root : root }
}

/// A table with fields of images.
package struct TableSource: Codable, Sendable, Equatable {
  package enum File: Codable, Sendable, Equatable {
    case csv(String)

    /// The files `Info.cfg` below the root of the layout.
    case acdcInfo
  }

  package var file: File

  /// The name or the number of the column for each field. Columns with the name of a field need no entry.
  package var columns: [String: String]

  /// The fields that are not read, even if a column has their name.
  package var ignoredFields: [String] = []

  package init(_ file: File, columns: [String: String] = [:]) {
    self.file = file
    self.columns = columns
  }

  /// The path of a CSV file; `nil` for other tables.
  package var path: String? { if case .csv(let path) = file { path } else { nil } }
}
