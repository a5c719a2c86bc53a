import DatasetSources
import Images
import PixelProcessing

/// The format of a model's training images, to which `DatasetReader` converts new images and their masks. Masks need
/// converting because another source may mark the same region with 1 instead of 255, or with smooth edges.
struct TargetFormat: Sendable {
  /// A mask with more distinct values than this is assumed to have been resized or compressed, unless the training
  /// masks also have that many.
  private static let maxLabels = 16

  /// The format of the training images, without their subgroups. If they had no masks, nonzero values mark the region.
  let format: ImageFormat

  /// The settings with which new images are read.
  let settings: DatasetSettings

  /// A lookup table from each of the 256 values in a new mask file to the corresponding value in the training masks.
  private let trainingValues: [UInt8]

  private let hasManyLabels: Bool

  private let fingerprint: DatasetFingerprint?
  private let allowsMismatch: Bool

  /// - Parameters:
  ///   - hasMasks: whether any of the new images has a mask.
  ///   - allowsMismatch: whether files are read although they cannot be made like the training files.
  init(_ preprocessing: Preprocessing, hasMasks: Bool, allowsMismatch: Bool) {
    fingerprint = preprocessing.fingerprint
    self.allowsMismatch = allowsMismatch
    var format = preprocessing.format
    var settings = preprocessing.settings
    format.groups = nil
    if hasMasks, format.segments.isEmpty {
      format.segments = [Segment(value: 255, name: "mask", region: .inside)]
      settings.maskValues = MaskValues()
    }
    if settings.slices == .masked, !settings.needsMasks { settings.slices = .all }
    if format.hasSoftMasks { settings.maskValues.areSoft = true }
    let region = format.masksMarkIrrelevantRegion ? Region.marker : .inside
    let marked = format.segments.first { $0.region == region && $0.value != 0 }?.value
    let profile = preprocessing.fingerprint?.masks
    let drawn = profile == nil ? marked.flatMap { Self.drawnMaskValues(format, settings, marked: $0) } : nil
    settings.maskValues = profile?.maskValues ?? drawn ?? settings.maskValues
    if !settings.irrelevantBoxes.isEmpty {
      settings.maskValues.irrelevantBoxValue = (profile?.maskValues ?? preprocessing.settings.maskValues).unusedValue
    }
    let known = Set(profile?.values ?? format.segments.map(\.value)).union([0])
    trainingValues = (0...UInt8.max).map { value in
      if drawn != nil, let marked { return value == 0 ? 0 : marked }
      // Unknown values count as marked, unless the study file selects specific values. In that case, unknown values
      // other than white (255) stand for other structures.
      let isMarked = settings.maskValues.allowsThresholding || value == 255
      return isMarked && !known.contains(value) ? marked ?? value : value
    }
    hasManyLabels = known.count > Self.maxLabels
    self.format = format
    self.settings = settings
  }

  var stored: StoredFormat {
    let size = PixelSize(rows: format.height, columns: format.width)
    return StoredFormat(size: size, channels: format.channels, bits: format.bits, location: "the training images")
  }

  /// The planes of the training files.
  var planes: SlicePlanes { fingerprint?.planes ?? SlicePlanes() }

  /// Returns the conversion of a new file, which changes nothing if the training files are unknown.
  /// - Throws: `DatasetError` if a difference cannot be undone, unless that is allowed.
  func conversion(of file: SourceFile, location: String) throws -> FileConversion {
    guard let fingerprint else { return FileConversion(of: file, settings) }
    let conversion = FileConversion(of: file, to: fingerprint, settings)
    let mismatches = conversion.remarks.filter(\.isMismatch).map(\.text)
    guard mismatches.isEmpty || allowsMismatch else {
      let problem =
        "\(mismatches.joined(separator: "; ")). To classify it anyway, give `predict` or `test` --allow-mismatch"
      throw DatasetError(location, problem).caused(by: .mismatch)
    }
    return conversion
  }

  /// Reads an image, which must have a mask if the model needs one.
  func readStacks(_ entry: ManifestEntry) throws -> [PixelStack] {
    guard entry.mask != nil || !settings.needsMasks else {
      throw DatasetError(
        entry.location,
        """
        no mask, which the model needs because of `crop: {center: mask}`; add --mask, or a table with the column `mask`
        """
      ).caused(by: .missingMask)
    }
    return try StackReader.read(entry, for: settings)
  }

  /// Returns the masks of a file with the values of the training masks.
  func converted(_ masks: [[UInt8]]) -> [[UInt8]] {
    guard !format.hasSoftMasks else { return MaskEncoding.weights.normalized(masks) }
    return masks.map {
      MaskEncoding.translated($0, by: trainingValues, maxValues: hasManyLabels ? 256 : Self.maxLabels)
    }
  }

  /// Returns the settings for reading new mask files if heatsweep itself chose the values of the training masks (for
  /// annotations, boxes or named colors), and otherwise `nil`. Users do not know these values, so every nonzero value
  /// in a new mask is replaced by `marked`.
  private static func drawnMaskValues(_ format: ImageFormat, _ settings: DatasetSettings, marked: UInt8) -> MaskValues?
  {
    let marksIrrelevantRegion = format.masksMarkIrrelevantRegion
    // If masks consist only of ignored boxes, `MaskAssignment` makes them mark the irrelevant region.
    let hasOnlyBoxes =
      !settings.irrelevantBoxes.isEmpty && marksIrrelevantRegion && !settings.maskValues.marksIrrelevantRegion
    let unnamed = /background|ignored box|value \d+|#[0-9a-f]{6}/
    let hasNames = settings.maskFolder != nil && format.segments.contains { $0.name.wholeMatch(of: unnamed) == nil }
    guard settings.annotations != nil || hasNames || hasOnlyBoxes else { return nil }
    var values = MaskValues()
    values.marksIrrelevantRegion = marksIrrelevantRegion
    if marksIrrelevantRegion {
      values.irrelevant = [marked]
    } else {
      values.relevant = [marked]
    }
    return values
  }
}
