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

  /// The masks of `Sample.byLabel`.
  var masksByLabel: [String: MaskHistogram] = [:]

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
    for (label, masks) in other.masksByLabel {
      masksByLabel[label, default: MaskHistogram()].add(masks)
    }
    entries += other.entries
    unusable += other.unusable
  }

  /// Returns whether masks that name no label are far more frequent with a finding than without, as masks of lesions
  /// are, and those of an organ are not.
  func haveMasks(onlyWith findings: Set<String>) -> Bool {
    func healthyCount(_ samples: [Sample]) -> Double {
      Double(samples.count { findings.isDisjoint(with: $0.labels.present) })
    }

    let masked = samples.filter { $0.maskPosition != nil }
    let expected = healthyCount(samples) * Double(masked.count) / Double(max(samples.count, 1))
    // Of three that are expected, chance leaves none in 5 % of the datasets.
    return masksByLabel.isEmpty && expected >= 3 && healthyCount(masked) < expected / 10
  }

  /// Gives each mask to the only finding of its image. With several, it could lead a model to the wrong lesion.
  /// - Returns: the names of the images whose masks are not used.
  mutating func assignMasks(to findings: Set<String>) -> [String] {
    var unused: [String] = []
    for (index, sample) in samples.enumerated() where sample.maskPosition != nil {
      let own = sample.labels.present.filter(findings.contains)
      samples[index].removeMask()
      if own.count == 1 { samples[index].byLabel[own[0]] = sample } else { unused.append(sample.name) }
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
      if classIndex == 1, let masked = original.byLabel[label] { sample.setMask(of: masked) }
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
