import DatasetSources
import Documents
import PixelProcessing

/// Checks a dataset for problems to consider before training. A check is a method that calls `warn` for each problem.
/// To add one, write it in an extension, and list it in `run`.
final class DatasetChecks {
  let settings: DatasetSettings
  let manifest: DatasetManifest

  /// The images, each of which has been assigned to a split.
  let images: StoredImages

  let related: RelatedImages
  let summary: DatasetSummary
  private var warnings: [DatasetWarning]

  init(_ dataset: DatasetBuilder, _ summary: DatasetSummary) {
    settings = dataset.settings
    manifest = dataset.manifest
    images = dataset.images
    related = dataset.related
    self.summary = summary
    warnings = dataset.leaks.warnings
  }

  var samples: [Sample] { images.samples }

  /// Runs all checks, and returns the warnings in the order in which users see them.
  func run() -> [DatasetWarning] {
    let checks = [
      checkClassSizes, checkMaskLosses, checkMaskCoverage, checkMissingMasks, checkVolumes,
      checkHeaders, checkIntensities, checkCrop, checkPatients, checkMaskLikeImages, checkProperties, checkMaskValues,
      checkMaskChanges, checkMaskEncoding, checkIgnoredBoxes, checkFoldCount, checkSites,
      checkPatientsOfSites, checkInferenceSettings, checkLosses, checkResolution, checkTransparency, checkScaling,
      checkFoldNames, checkSharedMasks, checkViews,
    ]
    for check in checks {
      check()
    }
    return warnings + related.warnings + manifest.notes.map(DatasetWarning.init(note:))
  }

  /// Adds a warning.
  /// - Parameter isSerious: see `DatasetWarning.canOverturnConclusion`.
  func warn(isSerious: Bool = false, _ text: DatasetMessage, details: String? = nil, testSetBias: String? = nil) {
    warn(DatasetWarning(text, details: details, canOverturnConclusion: isSerious, testSetBias: testSetBias))
  }

  func warn(_ warning: DatasetWarning) {
    warnings.append(warning)
  }

  /// Adds a warning that starts with a count, such as `3 images have …`. Does nothing if `count` is 0.
  func warn(
    isSerious: Bool = false, _ count: Int, _ singular: String, _ plural: String, _ text: DatasetMessage,
    details: String? = nil, topic: DatasetWarning.Topic? = nil
  ) {
    guard count > 0 else { return }
    let problem = "\(count) \(count == 1 ? singular : plural) " + text
    warn(DatasetWarning(problem, details: details, canOverturnConclusion: isSerious, topic: topic))
  }

  /// Returns whether `count` is more than 10 % of the dataset's files, which is enough to affect the results.
  func areMany(_ count: Int) -> Bool {
    10 * count > images.files.count
  }
}

extension Sequence {
  /// Returns whether over 10 % of the images of some class have a fault. A rare class may come from another source.
  func exceedsTenth(ofClass label: (Element) -> some Hashable, where isFaulty: (Element) -> Bool) -> Bool {
    Dictionary(grouping: self, by: label).values.contains { 10 * $0.count(where: isFaulty) > $0.count }
  }
}

extension DatasetChecks {
  func checkVolumes() {
    let files = images.files.filter(\.stack.isVolume)
    warn(
      isSerious: true, images.files.count { !$0.stack.hasConsistentMaskPosition }, "volume has", "volumes have",
      "a position in space while the mask has none, or vice versa: their voxels are matched in file order.",
      details: "Check the figures in the report.")
    if settings.slices == .masked, images.entries.hasMasks {
      let withRegion = Set(
        samples.filter { $0.mask.position != nil || $0.mask.loss != nil }.map { ObjectIdentifier($0.file) })
      let count = files.count { !withRegion.contains(ObjectIdentifier($0)) }
      warn(count, "volume has", "volumes have", "no region to select slices by: models learn from all slices.")
    }
    let skippedCount = images.files.count { $0.stack.spacing == nil }
    if settings.spacing != nil, skippedCount > 0 {
      warn(
        """
        `spacing` has no effect on \(skippedCount) of \(images.files.count) images or volumes: only NIfTI files, and \
        DICOM files with positions, are resampled.
        """)
    }
  }

  func checkHeaders() {
    if images.planes.areDifferent {
      warn(isSerious: true, "The slices are in different planes, which may reveal the class: \(images.planes.text).")
    }
    warn(
      images.files.count(where: \.stack.reorientation.movesPixels), "image or volume is", "images or volumes are",
      "reoriented as the headers say, to the orientation of most others: \(images.planes.text).")
    for line in images.remarks.filter({ !$0.isLoss }).messages {
      warn(line + ".")
    }
  }

  func checkIntensities() {
    let count = samples.count { $0.file.stack.bitDepth == .uint8 }
    let total = samples.count
    if settings.intensities == nil, count < total {
      // A window shows a file as 8 bits would.
      let areMixed = [true, false].allSatisfy { isOfBytes in
        samples.uniqued(by: \.fileName).exceedsTenth(ofClass: \.classIndex) {
          $0.file.stack.displayWindows(settings) == nil && ($0.file.stack.bitDepth == .uint8) == isOfBytes
        }
      }
      warn(
        isSerious: true, count, "image has", "images have",
        """
        8 bits and \(total - count) a different type, which is scaled to gray levels in another way: the \
        difference may reveal the class.
        """, details: "In `data` of the study file, set `intensities`, such as `{percentiles: [0.5, 99.5]}`.",
        topic: areMixed ? .misreading : nil)
    }
    let uniformCount = images.files.count { $0.minIntensity == $0.maxIntensity }
    warn(uniformCount, "image or volume has", "images or volumes have", "a constant intensity.")
  }

  func checkCrop() {
    guard let crop = settings.crop else { return }
    if crop.center == .mask, samples.allSatisfy({ $0.mask.position == nil }) {
      warn("`center: mask` has no effect: no image has a mask.")
    }
    let smaller = summary.sourceSizes.filter { crop.size.rows > $0.rows || crop.size.columns > $0.columns }
    let count = smaller.reduce(0) { $0 + $1.imageCount }
    if settings.spacing == nil, count > 0 {
      warn("`crop` is larger than \(count.counted("image")); the area outside the image is filled with black.")
    }
  }
}
