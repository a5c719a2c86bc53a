import Images
import Processes

/// The images of a dataset, before any pixels are read.
package struct DatasetManifest {
  /// The maximum number of images in a dataset. MIMIC-CXR has 377,110.
  package static let maxImages = InputLimit.images.value

  /// The images in the order of the table or the directory listing, except that entries of one volume are adjacent.
  package var entries: [ManifestEntry] = []

  /// The splits to which entries without a split are randomly assigned.
  package var randomSplits: [DatasetSplit] = []

  /// The class order if the study file gives none; `nil` to sort the classes.
  package var classOrder: [String]?

  /// The number of rows in the table, and of those that belong to an image.
  package var rowCounts = (all: 0, used: 0)

  /// The file that each row names, if a table lists the images; otherwise empty.
  package var rowNames: [String] = []

  /// The names of the metadata columns, such as the site.
  package var columnNames = ColumnNames()

  /// The columns that have one label each; empty unless they are the labels of a multi-label dataset.
  package var labelColumns: [String] = []

  /// The distinct values in the columns of the findings.
  package var labelValues: [String] = []

  /// The labels that the study file names; empty for `all`.
  var namedLabels: [String] = []

  /// Messages for the user, such as files that were ignored.
  package var notes: [ManifestNote] = []

  /// The absolute paths of the folders in which each image is either listed or counted in a note.
  var searchedFolders: [String] = []

  /// The names of the images from whose masks or clicks the pseudo-masks of all were learned.
  package var maskExamples: Set<String> = []

  /// The images that the table lists, but that do not exist.
  package var missingFiles: [UnusableFile] = []

  /// The layout in which an external test set was found; `nil` for other datasets, whose settings have it.
  package var foundLayout: DatasetLayout?

  /// A summary of the path patterns, the values they match and the annotation formats; `nil` if none apply.
  package var layoutDescription: String?

  /// The distinct values in the label column, including those of excluded images; empty without a label column.
  package var rawLabels: [RawLabel] = []

  /// The images that are known to be unusable before their pixels are read, and have no entry. A file that is missing,
  /// damaged or of an unknown format can also get a normal entry, and is then reported when it is read.
  package var unusableFiles: [UnusableFile] = []

  var hasLabelColumn: Bool { !rawLabels.isEmpty }

  /// Returns the messages of the notes of the given kinds, in their original order.
  package func notes(ofKinds kinds: ManifestNote.Kind...) -> [DatasetMessage] {
    notes.filter { kinds.contains($0.kind) }.map(\.message)
  }
}
