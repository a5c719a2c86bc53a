import DatasetSources
import Documents
import Foundation

/// The location of an external test set: an item of the field `external`.
package struct ExternalDataset: Sendable, Equatable {
  /// A folder with a folder per class or a table, or a table.
  package var path: String

  /// The expression that selects the files; see `DatasetSettings.filePattern`.
  package var filePattern: PathPattern?

  /// The expression that finds the class in a path (see `DatasetSettings.labelPattern`). If it is `nil` and folders
  /// define no classes, the expression of the training images is used.
  package var labelPattern: PathPattern?

  /// The columns of the table; `nil` to guess the columns of a table.
  package var tableFormat: TableFormat?

  /// The folder of the masks; `nil` for the masks that the table lists, or that are recognized beside the images.
  package var maskFolder: String?

  /// The patterns of the paths; `nil` to recognize the layout. Their root is `path`.
  package var patterns: PatternSource?

  package init(path: String, filePattern: PathPattern? = nil, labelPattern: PathPattern? = nil) {
    self.path = path
    self.filePattern = filePattern
    self.labelPattern = labelPattern
  }

  /// Reads a path, or the fields of `data` that say where images, classes and masks are.
  /// - Parameter directory: the base of relative paths; `nil` to keep paths as written, without looking for files.
  package init(_ field: DocumentField, directory: URL?) throws {
    guard field.node.fields != nil else {
      self.init(path: try field.path(directory, expected: "a folder of images", kind: .fileOrDirectory))
      return
    }
    let sources = ["images", "folder", "table"]
    let fields = try field.fields(known: sources + ["files", "labels", "masks"] + TableFormat.fields.names)
    guard sources.contains(where: { fields[$0] != nil }) else {
      throw field.error("missing field `images`, `folder` or `table`")
    }
    let source = try DatasetSource(fields, directory: directory)
    self.init(
      path: source.path, filePattern: try fields["files"].map(PathPattern.files),
      labelPattern: try fields["labels"].map(PathPattern.labels))
    if case .table(_, let format) = source {
      try fields["labels"]?.reject("the table defines the classes")
      if format != TableFormat() { tableFormat = format }
    }
    if case .patterns(let source) = source {
      for name in ["files", "labels"] {
        try fields[name]?.reject("the pattern in `images` selects the files, and its field `{label}` is the class")
      }
      patterns = source
    }
    if let masks = fields["masks"], !masks.isPattern, masks.node.text != MaskSearch.automatic.rawValue {
      maskFolder = try masks.path(directory, expected: "a folder of masks", kind: .directory)
    }
  }

  /// The same dataset, independent of the current directory.
  package var withAbsolutePath: ExternalDataset {
    var dataset = self
    dataset.path = URL(fileURLWithPath: path).standardizedFileURL.path
    dataset.patterns?.root = dataset.path
    return dataset
  }

  /// The classes that the dataset defines itself, for a network that names none.
  package func classes() throws -> [String] {
    var settings = DatasetSettings(source: patterns.map(DatasetSource.patterns) ?? .folder(path: path))
    if patterns == nil, labelPattern == nil { settings = try DatasetSurvey(folder: path).settings }
    settings.filePattern = filePattern
    settings.labelPattern = labelPattern
    return try settings.classNames(settings.manifest())
  }

  /// Whether both select the same files of the same folder or table, however they find classes and masks.
  package func hasSameImages(as other: ExternalDataset) -> Bool {
    path == other.path && filePattern == other.filePattern && patterns?.images == other.patterns?.images
  }
}

extension ExternalDataset: Codable {
  private enum CodingKeys: CodingKey {
    case path, filePattern, labelPattern, tableFormat, maskFolder, patterns
  }

  package init(from decoder: any Decoder) throws {
    // Studies of earlier versions store only the path.
    if let path = try? String(from: decoder) {
      self.init(path: path)
      return
    }
    let container = try decoder.container(keyedBy: CodingKeys.self)
    self.init(
      path: try container.decode(String.self, forKey: .path),
      filePattern: try container.decodeIfPresent(PathPattern.self, forKey: .filePattern),
      labelPattern: try container.decodeIfPresent(PathPattern.self, forKey: .labelPattern))
    tableFormat = try container.decodeIfPresent(TableFormat.self, forKey: .tableFormat)
    maskFolder = try container.decodeIfPresent(String.self, forKey: .maskFolder)
    patterns = try container.decodeIfPresent(PatternSource.self, forKey: .patterns)
  }
}
