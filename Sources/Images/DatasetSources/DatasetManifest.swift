import Images

/// The images of a dataset, before any pixels are read.
package struct DatasetManifest {
  /// The maximum number of images in a dataset. CelebA, a common dataset with shortcuts, has 202,599 images.
  package static let maxImages = 300_000

  /// The images in the order in which the files list them, except that entries of one volume are adjacent.
  package var entries: [ManifestEntry]

  /// The splits to which entries without a split are randomly assigned.
  package var randomSplits: [DatasetSplit] = []

  /// The class order if the study file gives none; `nil` to sort the classes.
  package var classOrder: [String]?

  /// The column of a table that probably contains the patient, although the study file does not say so.
  package var suspectedPatientColumn: String?

  /// The names of what is known about the images besides their classes, patients and splits.
  package var columnNames = ColumnNames()

  /// Remarks for the user, such as files that were ignored.
  package var notes: [ManifestNote] = []

  /// The images that rows of a table name, but that are absent.
  package var absentFiles: [UnusableFile] = []

  /// The one of `notes` that counts the rows of a table whose images are absent; `nil` if there are none.
  package var absenceNote: String?

  /// The patterns, the values of their fields and the conventions of annotations, in lines; `nil` without any.
  package var layout: String?

  /// All spellings in the column of labels, including the labels of images that are left out; empty without such a
  /// column.
  package var labelSpellings: [LabelSpelling] = []

  /// The images that are known to be unusable before their pixels are read, and have no entry. A file that is missing,
  /// damaged or of an unknown format can also get a normal entry, since reading it shows that.
  package var unusableFiles: [UnusableFile] = []

  /// The `notes` that count images that were not listed.
  package var omissionNotes: [String] {
    notes.filter { $0.kind == .omission }.map(\.text)
  }

  /// The `notes` that say which names were taken for one patient.
  package var spellingNotes: [String] {
    notes.filter { $0.kind == .spelling }.map(\.text)
  }

  /// Makes one patient of the spellings of a name, and notes it.
  mutating func unitePatients() {
    if let text = entries.unitePatients() { notes.append(ManifestNote(text, kind: .spelling)) }
  }
}
