import DatasetSources
import PixelProcessing

/// The values and colors that occur in a dataset's mask files, stored so that they have the same meaning in the masks
/// of new images. This includes values that belong to no region, which the prepared masks no longer contain.
struct MaskProfile: Codable, Sendable, Equatable {
  /// The settings with which the files are read, including the colors of a `labelmap.txt`.
  private(set) var maskValues: MaskValues

  /// The values that the files have with these settings.
  private(set) var values: [UInt8]

  /// Returns `nil` unless the masks are label images in which some values are named or are listed in the study file.
  init?(_ images: StoredImages, _ settings: DatasetSettings) {
    let hasNames = !settings.maskValues.labels.isEmpty
    guard settings.annotations == nil, images.maskEncoding == .labels, hasNames || !settings.explicitMaskValues.isEmpty
    else { return nil }
    maskValues = settings.maskValues
    // The mask value for `irrelevant_boxes` does not occur in the files. `TargetFormat` chooses it again for new masks.
    maskValues.irrelevantBoxValue = nil
    values = images.masks.presentValues
    // All unlisted colors are read as the value 255. Recording them as background (0) keeps them distinct from white,
    // which is also 255, in a new mask.
    let colors = images.masks.otherColorNames(maskValues)
    let regions = maskValues.regionByValue
    guard hasNames, !colors.isEmpty, regions[255] == regions[0] else { return }
    maskValues.labels += colors.map { MaskLabel(name: $0, value: 0) }
    values.removeAll { $0 == 255 }
  }
}
