import DatasetSources
import Documents
import Foundation
import PixelProcessing

extension DatasetChecks {
  /// The usual range for the fraction of an image that its mask covers. Masks outside this range are hardly useful as a
  /// target for heatmaps.
  private static let usualCoverage = 0.001...0.8

  /// If masks cover at most this fraction of an image on average, they often mark an irrelevant object, such as a
  /// ruler.
  private static let smallCoverage = 0.03

  /// If masks have more distinct values than this, the values may be weights rather than labels.
  private static let maxUsualLabels = 8

  /// The largest fraction of the nonempty masks that may become empty during preparation. Above it, the remaining masks
  /// are no longer representative.
  private static let maxLostFraction = 0.1

  private var preparedMasks: PreparedMasks { PreparedMasks(images: images, settings: settings) }

  private var areManyMasksLost: Bool {
    Double(samples.count { $0.mask.loss != nil }) > Self.maxLostFraction * Double(preparedMasks.markingCount)
  }

  func checkMaskLosses() {
    for (problem, example, consequence, advice) in preparedMasks.losses {
      let start = problem.prefix(1).uppercased() + problem.dropFirst()
      let message = DatasetMessage(start, suchAs: example, ": \(consequence).")
      warn(isSerious: areManyMasksLost, message, details: "\(advice).")
    }
  }

  func checkMaskCoverage() {
    // With a background class, the masks mark the finding that defines the class, so masks of any size are plausible.
    guard summary.backgroundClass == nil else { return }
    func masks(where isUnusual: (Double) -> Bool) -> [Sample] {
      samples.filter { sample in
        guard let fraction = settings.maskValues.markedFraction(of: sample) else { return false }
        return fraction > 0 && isUnusual(fraction)
      }
    }

    warn(
      isSerious: true, masks { $0 > Self.usualCoverage.upperBound }, "covers", "cover", "more than 80 % of the image",
      ". Check that the masks are white on black, since 0 is the background")
    warn(masks { $0 < Self.usualCoverage.lowerBound }, "covers", "cover", "less than 0.1 % of the image")

    let fractions = samples.filter { $0.mask.position != nil }.map(\.mask.insideFraction)
    let mean = fractions.reduce(0, +) / Double(max(fractions.count, 1))
    guard !settings.maskValues.marksIrrelevantRegion, !fractions.isEmpty, mean <= Self.smallCoverage else {
      return
    }
    // If preparation has emptied many masks, their small size is the problem, and `checkMaskLosses` reports it.
    guard !areManyMasksLost else { return }
    let example = settings.annotations == nil ? "values, such as `irrelevant: [255]`" : "categories"
    warn(
      isSerious: true,
      "Masks cover \(String(format: "%.1f", 100 * mean)) % of an image, so little that they may mark artifacts.",
      details: """
        If they mark what models should ignore, such \
        as a ruler, set `irrelevant` to their \(example); otherwise, heatmap losses make models look only inside the \
        masks.
        """)
  }

  func checkMissingMasks() {
    // Masks that became empty during preparation are reported by `checkMaskLosses`.
    let unchanged = samples.filter { $0.mask.loss == nil }
    // No warning is needed if no image has a mask, since the report already says what it cannot measure, or if each
    // label has its own masks, since the table of labels counts them.
    if samples.contains(where: { $0.mask.content != .missing }), images.masksByLabel.isEmpty {
      let count = samples.count { $0.mask.content == .missing && $0.classIndex != summary.backgroundClass }
      warn(count, "image has", "images have", "no mask: excluded from heatmap losses and mask metrics.")
    }
    if settings.maskValues.marksIrrelevantRegion {
      let count = unchanged.count { settings.maskValues.markedFraction(of: $0) == 0 }
      warn(count, "image has", "images have", "no marked region.")
    }
    let marked = Set(samples.filter { $0.mask.position != nil }.map(\.classIndex))
    let unmarked = marked.isEmpty ? [] : summary.classes.indices.filter { !marked.contains($0) }
    warn(
      unchanged.filter { $0.mask.content == .nothing && !unmarked.contains($0.classIndex) }, "marks", "mark",
      "no relevant region", ": treated as images without a mask")
    warn(
      isSerious: true, unchanged.filter { $0.mask.content == .unmappedValues }, "has", "have",
      "only values that belong to no region", ": treated as images without a mask; check `relevant`")
    checkMasks(ofUnmarkedClasses: unmarked.filter { $0 != summary.backgroundClass })
  }

  /// Warns about the classes in which no image has a relevant region, and explains the consequences.
  /// - Parameter unmarked: the indices of these classes.
  private func checkMasks(ofUnmarkedClasses unmarked: [Int]) {
    func names(where fits: ([Sample]) -> Bool) -> [String] {
      unmarked.filter { classIndex in fits(samples.filter { $0.classIndex == classIndex }) }.map { summary.classes[$0] }
    }

    let consequence = """
      Arms with a heatmap loss or background exchange apply it only to the other classes. Arms that locate the region, \
      as `recommended` does on a frozen network, learn to locate it from the other classes, and classify all images. \
      The accuracy with exchanged backgrounds cannot be measured.
      """
    let missing = names { $0.allSatisfy { $0.mask.content == .missing } }
    if !missing.isEmpty {
      warn(isSerious: true, "No image of \(missing.shortList()) has a mask.", details: consequence)
    }
    // Other warnings name the masks that the settings have emptied.
    let empty = names { $0.contains { $0.mask.content == .nothing && $0.mask.loss == nil } }
    if !empty.isEmpty {
      warn("The masks of \(empty.shortList()) are empty, as for images without a finding. \(consequence)")
    }
  }

  /// Adds a warning that counts the images in `masks` and names the first as an example. Does nothing if `masks` is
  /// empty.
  private func warn(
    isSerious: Bool = false, _ masks: [Sample], _ singular: String, _ plural: String, _ problem: String,
    _ consequence: String = ""
  ) {
    guard let first = masks.first else { return }
    warn(
      isSerious: isSerious, masks.count, "mask \(singular)", "masks \(plural)",
      DatasetMessage(problem, suchAs: "the mask of \(first.name)", "\(consequence)."))
  }

  /// Warns if a box of `irrelevant_boxes` lies outside some images. Otherwise, warns if the images differ in size,
  /// since the boxes may then be misplaced.
  func checkIgnoredBoxes() {
    let boxes = settings.irrelevantBoxes
    guard !boxes.isEmpty else { return }
    let sizes = summary.sourceSizes
    let outsideCounts = boxes.map { box in
      sizes.filter { box.left >= $0.columns || box.top >= $0.rows }.reduce(0) { $0 + $1.imageCount }
    }
    for (box, count) in zip(boxes, outsideCounts) where count > 0 {
      warn(
        isSerious: true,
        """
        The box [\(box.left), \(box.top), \(box.right), \(box.bottom)] of `irrelevant_boxes` is outside of \
        \(count.counted("image")).
        """
      )
    }
    guard outsideCounts.allSatisfy({ $0 == 0 }), Set(sizes.map { [$0.rows, $0.columns] }).count > 1 else { return }
    warn(
      "Images differ in size. Check in the figures of the report that `irrelevant_boxes` are at the right place.")
  }

  /// Warns if images of different patients or classes have the same file name, and therefore the same mask file, as
  /// `train/1.png` and `test/1.png` have if masks are matched by name alone.
  func checkSharedMasks() {
    let masked = images.entries.filter { if case .pixels = $0.mask { true } else { false } }.uniqued(by: \.pixels)
    let keys: [[AnyHashable]] = masked.map { [$0.mask, NSString(string: $0.path).lastPathComponent] }
    let firsts = keys.firstIndices.map { masked[$0] }
    let pairs = zip(masked, firsts).filter { $0.patient != $1.patient || $0.label != $1.label }
    guard let (image, other) = pairs.first else { return }
    warn(
      isSerious: true, pairs.count, "image has", "images have",
      DatasetMessage("the name and the mask of another image", suchAs: "\(image.name) and \(other.name)"),
      details: """
        If they show the same patient, name the `patient` in a pattern. If each folder has masks of its own, add its \
        field, such as `{label}`, to the pattern in `masks`.
        """, topic: pairs.contains { $0.patient != $1.patient && $0.label != $1.label } ? .misreading : nil)
  }

  func checkMaskValues() {
    for (field, values) in settings.explicitMaskValues {
      let missing = values.filter { images.masks.counts[Int($0)] == 0 }
      if !missing.isEmpty { warn("No mask has \(settings.maskValues.description(of: missing)) of `\(field)`.") }
    }
  }

  /// Looks for masks that were changed while they were read, or that may be the wrong ones.
  func checkMaskChanges() {
    func count(_ remark: MaskRemark) -> Int {
      images.masks.remarkCounts[remark] ?? 0
    }

    let advice = "Check in the figures of the report that masks are at the right place."
    warn(
      count(.resized), "mask has", "masks have", "a different size than the image: resized by nearest neighbor.")
    warn(
      count(.noisyColors), "mask has", "masks have",
      """
      colors that lossy compression has changed: each pixel counts as the nearest color, which is either black or a \
      color in the study file.
      """)
    warn(
      count(.placed), "mask has", "masks have",
      "a different voxel grid than the image (cropped, shifted or resampled): placed by world coordinates.")
    warn(
      isSerious: true, count(.placedOutside), "mask reaches", "masks reach", "beyond the image in space.",
      details: advice)
    if count(.exchangedSides) > 0 {
      warn(
        isSerious: true,
        """
        Annotations state height and width of \(count(.exchangedSides).counted("image")) in reverse order, as if \
        photographs were not rotated for display (EXIF).
        """, details: advice)
    }
    if count(.exceedsImage) > 0 {
      warn(
        isSerious: true,
        """
        Annotated objects extend far beyond \(count(.exceedsImage).counted("image")): the coordinates probably refer \
        to another size.
        """, details: advice)
    }
    let colors = images.masks.otherColorNames(settings.maskValues)
    if settings.maskValues.configuredValues.isEmpty, colors.count > 1 {
      warn(
        """
        Masks have the colors \(colors.shortList()): all of them are relevant. To make only some colors relevant, list \
        them, such as `relevant: [\"\(colors[0])\"]`.
        """)
    }
  }

  /// Warns about masks with many distinct values, and says whether they were read as weights, binary masks or labels.
  func checkMaskEncoding() {
    let valueCount = images.masks.presentValues.count
    let values = "Masks have \(valueCount) values"
    let noise = "\(values) around 0 and 255, like JPEG-compressed masks"
    if settings.maskValues.areSoft == true { return }
    if images.masks.resemblesPhotographs {
      warn(
        isSerious: true,
        "\(values), of which none is frequent, like photographs.", details: "Check whether they are the right files.")
    }
    switch images.maskEncoding {
    case .weights:
      warn(
        """
        \(values) that fade gradually, and are used as weights. Methods and metrics that need a region use the pixels \
        with at least half of a mask’s maximum. If the values are labels, set `soft_masks: false`.
        """)
    case .noisyBinary: warn("\(noise): values from \(MaskHistogram.threshold) count as 255, others as 0.")
    case .labels where images.masks.isBinaryWithNoise:
      warn(
        isSerious: true, "\(noise), but only the values in the study file count.",
        details: "Save the masks with two values.")
    case .labels where settings.maskValues.mayBeSoft && settings.annotations == nil && valueCount > Self.maxUsualLabels:
      // Labels rarely go up to 255, unlike weights.
      warn(
        isSerious: images.masks.counts[255] > 0,
        "\(values), and all except 0 count as relevant.",
        details: """
          If they are weights, as in eye-gaze maps, set \
          `soft_masks: true`; if they are labels, set `soft_masks: false`, or list the relevant values in `relevant`.
          """)
    case .labels: break
    }
  }
}
