import DatasetSources
import Documents
import Foundation

/// The location of an external test set: an item of the field `external`.
package struct ExternalDataset: Codable, Sendable, Equatable {
  /// A folder with a folder per class or a table, or a table.
  package var path: String

  /// The columns of the table; `nil` to guess the columns of a table.
  package var tableFormat: TableFormat?

  /// The folder of the masks; `nil` for the masks that the table lists, or that are recognized beside the images.
  package var maskFolder: String?

  /// The patterns of the paths; `nil` to recognize the layout. Their root is `path`.
  package var patterns: PatternSource?

  /// Whether `UnusableFiles` are left out: the option `--skip-damaged`.
  package var skipsDamagedFiles = false

  package init(path: String) {
    self.path = path
  }

  /// Reads a path, or the fields of `data` that say where images, classes and masks are.
  /// - Parameter directory: the base of relative paths; `nil` to keep paths as written, without looking for files.
  package init(_ field: DocumentField, directory: URL?) throws {
    guard field.node.fields != nil else {
      self.init(path: try field.path(directory, expected: "a folder of images", kind: .fileOrDirectory))
      return
    }
    let sources = ["images", "folder", "table"]
    let fields = try field.fields(known: sources + ["masks"] + TableFormat.fields.names)
    guard sources.contains(where: { fields[$0] != nil }) else {
      throw field.error("missing field `images`, `folder` or `table`")
    }
    let source = try DatasetSource(fields, directory: directory)
    self.init(path: source.path)
    if case .table(_, let format) = source, format != TableFormat() { tableFormat = format }
    if case .patterns(let source) = source { patterns = source }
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
    let settings = try patterns.map { DatasetSettings(source: .patterns($0)) } ?? DatasetSurvey(folder: path).settings
    return try settings.classNames(settings.manifest())
  }

  /// Whether both select the same files of the same folder or table, however they find classes and masks.
  package func hasSameImages(as other: ExternalDataset) -> Bool {
    path == other.path && patterns?.images == other.patterns?.images
  }
}
