import Foundation
import Images

/// The images of a dataset, before any pixels are read.
package struct DatasetManifest {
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

  /// The maximum number of images in a dataset. CelebA, a common dataset with shortcuts, has 202,599 images.
  package static let maxImages = 300_000
}

/// The names under which users know the columns of a dataset: those in its table, or else those of the fields.
package struct ColumnNames {
  package var group = "group"
  package var site = "site"
  package var view = "view"

  /// The fields of the paths and the columns of the table that have no meaning; see `ManifestEntry.cells`.
  package var others: [String] = []
}

/// An image of a dataset, or a volume whose slices are images.
package struct ManifestEntry {
  package var pixels: PixelSource
  package var mask: MaskSource?

  /// The slice of a volume; `nil` to select slices by the settings.
  package var slice: Int?

  package var label: String

  /// The patient whom the image shows. All images of a patient are in the same split.
  package var patient: Patient

  /// The split of the image; `nil` to assign it randomly.
  package var split: DatasetSplit?

  package var group: String?

  /// The view or phase in which the image shows its patient; `nil` if it is unknown.
  package var view: String?

  /// The hospital or other source of the image; `nil` if it is unknown.
  package var site: String?

  /// The text for each of `ColumnNames.others`, which may have spaces around it; empty if the image has none.
  package var cells: [String] = []

  /// The label as a table has it; `nil` if it is not from a table.
  var labelSpelling: String?

  /// The file, line or entry that lists the image, for errors.
  package var location: String

  package var name: String

  /// The path of the file, or of the first file of a series, from the root of the dataset.
  package var path: String
}

extension [ManifestEntry] {
  /// Sets a property of the entries that meet a condition.
  mutating func set<Value>(
    _ property: WritableKeyPath<Element, Value>, to value: Value, where condition: (Element) -> Bool = { _ in true }
  ) {
    for index in indices where condition(self[index]) {
      self[index][keyPath: property] = value
    }
  }
}

/// The location of an image's pixels.
package enum PixelSource: Hashable {
  /// A file of a format that `ImageDecoder` reads.
  case image(URL)

  /// A `.npy` file that contains a single image.
  case array(URL)

  case volume(URL)

  /// At least two DICOM files, which are the slices of a volume in this order.
  case series([URL])

  /// An entry along the first axis of an array of images.
  case arrayEntry(ImageArray, index: Int)

  /// Detects the file type by its extension, and DICOM files also by their contents; `nil` for other files.
  package init?(file: URL) {
    switch ImageFileName(file.lastPathComponent).fileExtension {
    case let name? where NumPyArray.fileExtensions.contains(name): self = .array(file)
    case let name? where Volume.fileExtensions.contains(name): self = .volume(file)
    case nil where !ImageDecoder.isDICOM(file): return nil
    default: self = .image(file)
    }
  }

  package var isVolume: Bool {
    switch self {
    case .volume, .series: true
    case .image, .array, .arrayEntry: false
    }
  }

  /// The files that contain the pixels; empty for an entry of an array.
  package var files: [URL] {
    switch self {
    case .image(let url), .array(let url), .volume(let url): [url]
    case .series(let urls): urls
    case .arrayEntry: []
    }
  }

  /// Whether the file is a DICOM file by its name. Files without a known extension are images only if they are DICOM
  /// files.
  package var isDICOM: Bool {
    switch self {
    case .image(let url): [nil, "dcm", "dicom"].contains(ImageFileName(url.lastPathComponent).fileExtension)
    case .series: true
    case .array, .volume, .arrayEntry: false
    }
  }

  /// Whether both are volumes or both are images, as far as their names show. A DICOM file can be either.
  func canBeMask(of image: PixelSource) -> Bool {
    isVolume == image.isVolume || [self, image].contains { $0.isDICOM && !$0.isVolume }
  }
}

/// The patient whom an image shows.
package enum Patient: Hashable {
  case named(String)

  /// A group of copies, or of DICOM files with one identifier of a patient (see `RelatedImages`).
  case related(String)

  /// The unknown patient of a file, or of an entry of an array. All slices of a file belong to one patient.
  case unknown(file: String)

  package var isNamed: Bool { name != nil }

  /// The name of the patient; `nil` for an unknown patient.
  package var name: String? {
    switch self {
    case .named(let name), .related(let name): name
    case .unknown: nil
    }
  }

  package var description: String {
    switch self {
    case .named(let name), .related(let name): "patient \(quoted(name))"
    case .unknown(let file): "file \(quoted(file))"
    }
  }
}
