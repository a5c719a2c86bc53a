import DatasetSources
import PixelProcessing

/// Prepared images whose pixels are in a `DatasetDraft`.
struct StoredImages {
  var format = StoredFormat()

  /// The images, in the order of the manifest.
  var samples: [Sample] = []

  /// The other slices of the volumes, which models are tested on but do not learn from.
  var unselectedSlices: [Sample] = []

  var files: [SourceFile] = []

  /// The orientation that the files of each plane have been given.
  var planes = SlicePlanes()

  var remarks: [FileRemark] = []

  var masks = MaskHistogram()
  var maskEncoding = MaskEncoding.labels

  /// The entries from which the images were read.
  var entries: [ManifestEntry] = []

  /// The other entries, and the images that the manifest already knew to be unusable.
  var unusable: [UnusableFile] = []

  var unusableFiles: UnusableFiles { UnusableFiles(unusable, usableCount: entries.count) }

  mutating func append(_ other: StoredImages) {
    if !other.samples.isEmpty { format = other.format }
    samples += other.samples
    unselectedSlices += other.unselectedSlices
    files += other.files
    remarks += other.remarks
    masks.add(other.masks)
    entries += other.entries
    unusable += other.unusable
  }

  var minIntensity: Float { files.reduce(.infinity) { min($0, $1.minIntensity) } }

  var maxIntensity: Float { files.reduce(-.infinity) { max($0, $1.maxIntensity) } }
}
