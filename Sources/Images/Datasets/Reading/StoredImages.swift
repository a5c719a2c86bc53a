import DatasetSources
import PixelProcessing

/// Prepared images whose pixels are in a `DatasetDraft`.
struct StoredImages {
  var format = StoredFormat()

  /// The images, in the order of the manifest.
  var samples: [Sample] = []

  /// The slices of the volumes that `slices` does not select. They are used for evaluation, but not for training.
  var unselectedSlices: [Sample] = []

  var files: [SourceFile] = []

  /// The orientation that the files of each plane have been given.
  var planes = SlicePlanes()

  var remarks: [FileRemark] = []

  var masks = MaskHistogram()
  var maskEncoding = MaskEncoding.labels

  /// For each label, the histogram of the masks in `Sample.masksByLabel`.
  var masksByLabel: [String: MaskHistogram] = [:]

  /// The entries from which the images were read.
  var entries: [ManifestEntry] = []

  /// The entries that could not be read, and the images that the manifest had already marked as unusable.
  var unusable: [UnusableFile] = []

  var unusableFiles: UnusableFiles { UnusableFiles(unusable, usableCount: entries.count) }

  mutating func append(_ other: StoredImages) {
    if !other.samples.isEmpty { format = other.format }
    samples += other.samples
    unselectedSlices += other.unselectedSlices
    files += other.files
    remarks += other.remarks
    masks.add(other.masks)
    for (label, masks) in other.masksByLabel {
      masksByLabel[label, default: MaskHistogram()].add(masks)
    }
    entries += other.entries
    unusable += other.unusable
  }

  /// Returns whether masks that are not assigned to a label occur almost only in images with a finding. This is true
  /// for lesion masks, but not for organ masks.
  func haveMasks(onlyWith findings: Set<String>) -> Bool {
    func healthyCount(_ samples: [Sample]) -> Double {
      Double(samples.count { findings.isDisjoint(with: $0.labels.present) })
    }

    let masked = samples.filter { $0.mask.position != nil }
    let expected = healthyCount(samples) * Double(masked.count) / Double(max(samples.count, 1))
    // If 3 masked images without a finding are expected, there are none by chance in 5 % of datasets (e^-3).
    return masksByLabel.isEmpty && expected >= 3 && healthyCount(masked) < expected / 10
  }

  /// Assigns each mask to its image's finding if the image has exactly one. Other masks are removed, since with several
  /// findings a mask could point a model to the wrong lesion.
  /// - Returns: the names of the images whose masks were removed.
  mutating func assignMasks(to findings: Set<String>) -> [String] {
    var unused: [String] = []
    for (index, sample) in samples.enumerated() where sample.mask.position != nil {
      let own = sample.labels.present.filter(findings.contains)
      samples[index].mask = .missing
      if own.count == 1 { samples[index].masksByLabel[own[0]] = sample.mask } else { unused.append(sample.name) }
    }
    // The values of all masks remain in `masks`.
    masksByLabel = Dictionary(uniqueKeysWithValues: findings.map { ($0, MaskHistogram()) })
    return unused
  }

  /// Returns the images for which a label is known, with its classes and masks.
  func selecting(_ label: String, by policy: LabelPolicy) -> StoredImages {
    func selected(_ original: Sample) -> Sample? {
      guard let classIndex = policy.classIndex(of: original.labels[label]) else { return nil }
      var sample = original
      sample.classIndex = classIndex
      if classIndex == 1, let mask = original.masksByLabel[label] { sample.mask = mask }
      return sample
    }
    var images = self
    images.samples = samples.compactMap(selected)
    images.unselectedSlices = unselectedSlices.compactMap(selected)
    images.entries = entries.selecting(label, by: policy)
    images.masks.add(masksByLabel[label] ?? MaskHistogram())
    return images
  }

  var minIntensity: Float { files.reduce(.infinity) { min($0, $1.minIntensity) } }

  var maxIntensity: Float { files.reduce(-.infinity) { max($0, $1.maxIntensity) } }
}
