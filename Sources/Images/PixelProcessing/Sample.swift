import DatasetSources
import Foundation
import Images

/// A prepared image with its metadata.
package struct Sample {
  /// The position of the pixels in a `DatasetDraft`.
  package var pixelPosition: Int

  package var mask: StoredMask
  package var classIndex: Int

  /// See `ManifestEntry.labels`.
  package var labels = ImageLabels()

  /// The mask of each label that has objects in the image.
  package var masksByLabel: [String: StoredMask] = [:]

  package var patient: Patient

  /// The names that the dataset gives the patient of this image. They stay if `patient` is joined with others.
  package var statedNames: [String] = []

  /// The split of the image; `nil` until it is assigned.
  package var split: DatasetSplit?

  package var fold: Int?

  /// Whether the image is for validation while another site is tested; see `SplitMetadata.isForValidation`.
  package var isForValidation: Bool?

  package var group: String?
  package var view: String?
  package var site: String?

  /// See `ManifestEntry.cells`.
  package var cells: [String]

  /// The file and, for volumes, the slice.
  package var name: String

  /// The name of the file, without the slice.
  package let fileName: String

  /// See `ManifestEntry.inputRows`.
  package var inputRows: [Int] = []

  /// The digests by which duplicates are found; see `StoredPixels.duplicateDigests`.
  package var digests: [Int]

  /// One of `PixelStack.hashes` and, for a file of its own, the hash of its prepared pixels. The first stays the same
  /// if the image is prepared in another way, and the second if its file is saved again without loss.
  package var hashes: [UInt64]

  package var file: SourceFile

  /// The volume of the image, and its index there; `nil` unless it is a slice of a new volume.
  package var slice: (volume: VolumeGeometry, index: Int)?
}

extension Sample {
  package init(
    of entry: ManifestEntry, pixelPosition: Int, mask: StoredMask, classIndex: Int, name: String, digests: [Int],
    hashes: [UInt64], file: SourceFile
  ) {
    self.init(
      pixelPosition: pixelPosition, mask: mask, classIndex: classIndex, labels: entry.labels, patient: entry.patient,
      statedNames: [entry.patient.statedName].compactMap(\.self) + entry.patientAliases, split: entry.split,
      fold: entry.fold, group: entry.group, view: entry.view, site: entry.site, cells: entry.cells, name: name,
      fileName: entry.name, inputRows: entry.inputRows, digests: digests, hashes: hashes, file: file)
  }
}

extension MaskValues {
  /// The fraction of an image that its mask marks, as relevant or as irrelevant; `nil` without a relevant region.
  package func markedFraction(of image: Sample) -> Double? {
    guard image.mask.position != nil else { return nil }
    return marksIrrelevantRegion ? 1 - image.mask.insideFraction : image.mask.insideFraction
  }
}

extension [Sample] {
  /// The name of each patient. A patient whom the dataset does not name gets the name of their first file, since they
  /// may have been recognized by identifiers in DICOM files, which must not be displayed.
  package var patientNames: [Patient: String] {
    let names = map { ($0.patient, $0.patient.statedName ?? $0.fileName) }
    return Dictionary(names) { first, _ in first }
  }
}
