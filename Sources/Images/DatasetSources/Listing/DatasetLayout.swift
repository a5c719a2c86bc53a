import Documents
import Foundation

/// A description of where the files of a dataset are, and where their metadata comes from.
///
/// A field is a named value of an image, such as `label`, from a placeholder in a path pattern or from a table column.
/// Layouts are stored with studies and models, so the stored properties are part of those formats.
package struct DatasetLayout: Codable, Sendable, Equatable {
  /// The base directory of the patterns, the paths in the table, and the names of the images.
  package var root: String

  /// Whether symbolic links, `..` and absolute paths may lead outside `root`. A folder that the user names is trusted.
  package var followsLinks = true

  /// The patterns of the images. The first one that matches a path is used.
  package var images: [WildcardPattern]

  package var masks: WildcardPattern?

  /// Whether the folder `masks` below `root`, if there is one, has the masks under the names of their images.
  package var hasMaskFolder = false

  /// A table with more fields. It is joined on its column `image`, or else on the fields that it shares with the paths.
  package var table: TableSource?

  /// A table that assigns masks to images, for paths that do not identify the image.
  package var maskTable: TableSource?

  /// The rule that derives each image's class from its mask; `nil` if the field `label` is the class.
  package var maskClass: MaskLabelRule?

  package var labelRule = LabelRule.name

  private enum CodingKeys: String, CodingKey {
    case root, followsLinks, images, masks, table, maskTable, maskClass, labelRule
    case hasMaskFolder = "recognizesMasks"
  }

  package init(root: String, images: [WildcardPattern], masks: WildcardPattern? = nil) {
    self.root = root
    self.images = images
    self.masks = masks
  }

  package static func isReservedField(_ name: String) -> Bool {
    (FieldName.attributes + FieldName.files).contains(name)
  }

  /// The folder at `root`, which enforces `followsLinks`.
  var rootFolder: DatasetFolder {
    let advice = isTableOnly ? "To allow it, set `root` to the folder where the table's paths begin" : nil
    return DatasetFolder(URL(fileURLWithPath: root), allowsOutsidePaths: followsLinks, advice: advice)
  }

  /// Whether a pattern or `table.columns` has the field `label`.
  package var hasLabelField: Bool { pathFields.contains(FieldName.label) || table?.columns[FieldName.label] != nil }

  /// Whether each class is a folder, with its images at any depth.
  package var hasClassFolders: Bool {
    table == nil && images.contains { $0.hasFolder(endingWith: FieldName.label) && $0.components.last == [.anything] }
  }

  /// Whether the table lists the files, instead of patterns.
  package var isTableOnly: Bool { images.isEmpty }

  var patterns: [WildcardPattern] { images + [masks].compactMap(\.self) }

  /// The folders below `root` in which the patterns are searched.
  var searchedFolders: [String] { patterns.map(\.leadingFolders).uniqued() }

  package var imageFields: [String] { images.flatMap(\.fields).uniqued() }

  package var pathFields: [String] { patterns.flatMap(\.fields).uniqued() }

  /// The placeholders that the patterns of images and masks have in common.
  var sharedMaskFields: [String] { imageFields.filter((masks?.fields ?? []).contains) }

  /// The path fields that describe an image. With a `maskTable`, the fields of masks are only its join keys.
  var perImageFields: [String] { maskTable == nil && !hasMasksOfLabels ? pathFields : imageFields }

  /// Whether each of several labels has mask files of its own, whose paths name it.
  package var hasMasksOfLabels: Bool {
    labelRule.readsLists && pathFields.contains(FieldName.label) && !imageFields.contains(FieldName.label)
  }

  /// The path fields that have no meaning to heatsweep. They are checked for shortcuts, like unused table columns.
  var customFields: [String] { perImageFields.filter { !Self.isReservedField($0) } }

  /// The layout without the pattern and the table of masks.
  package var withoutExplicitMasks: DatasetLayout {
    var layout = self
    layout.masks = nil
    layout.maskTable = nil
    layout.maskClass = nil
    return layout
  }

  /// Returns a copy in which `root` and the paths of the tables are transformed.
  package func mappingPaths(_ transform: (String) -> String) -> DatasetLayout {
    var layout = self
    layout.maskTable = maskTable?.mappingPaths(transform)
    layout.root = transform(root)
    layout.table = table?.mappingPaths(transform)
    return layout
  }
}

/// The layouts for which the keys `folder`, `table` and `acdc` of a study file stand.
extension DatasetLayout {
  /// A field that matches only the names of splits.
  static let splitField = WildcardPattern.Part.field(
    FieldName.split, constraint: "(?i:train(?:ing)?|val(?:id|idation)?|test(?:ing)?)")

  static let labelField = WildcardPattern.Part.field(FieldName.label)

  static let folderPatterns = [[splitField, labelField], [labelField, splitField], [labelField]]
    .map(WildcardPattern.init(folders:))

  /// Returns the layout with a folder per class. It accepts `cat/`, `train/cat/` and `cat/train/`.
  package static func folder(_ path: String) -> DatasetLayout {
    var layout = DatasetLayout(root: path, images: folderPatterns)
    layout.hasMaskFolder = true
    return layout
  }

  /// Returns the layout of a table that lists the files in its column `image`.
  /// - Parameter root: the base directory of the paths; `nil` for the folder of the table, which they must not leave.
  package static func table(_ path: String, columns: [String: String] = [:], root: String? = nil) -> DatasetLayout {
    // Foundation traps on a path of one character.
    let folder = path.contains("/") ? NSString(string: path).deletingLastPathComponent : ""
    var layout = DatasetLayout(root: root ?? folder, images: [])
    layout.followsLinks = root != nil
    layout.table = TableSource(.csv(path), columns: columns)
    return layout
  }

  /// Returns the layout of the ACDC cardiac MRI dataset.
  package static func acdc(_ path: String) -> DatasetLayout {
    var layout = DatasetLayout(root: path, images: [ACDC.pattern(suffix: "")], masks: ACDC.pattern(suffix: "_gt"))
    layout.followsLinks = false
    layout.table = TableSource(.acdcInfo)
    return layout
  }

  /// Whether this is the layout of the key `folder`.
  package var isFolder: Bool { images == Self.folderPatterns }

  package var isACDC: Bool { table?.file == .acdcInfo }

  /// The path of the table if it lists the files, and otherwise `root`.
  package var path: String { isTableOnly ? table?.path ?? root : root }
}
