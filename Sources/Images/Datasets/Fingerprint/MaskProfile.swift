import DatasetSources
import PixelProcessing

/// The values and colors in the mask files of a dataset. They keep their meaning in the masks of new images, also those
/// that belong to no region, which the prepared masks lack.
struct MaskProfile: Codable, Sendable, Equatable {
  /// The settings with which the files are read, including the colors of a `labelmap.txt`.
  private(set) var maskValues: MaskValues

  /// The values that the files have with these settings.
  private(set) var values: [UInt8]

  /// Fails unless the masks are files of labels, of which some are listed or named.
  init?(_ images: StoredImages, _ settings: DatasetSettings) {
    let hasNames = !settings.maskValues.labels.isEmpty
    guard settings.annotations == nil, images.maskEncoding == .labels, hasNames || !settings.explicitMaskValues.isEmpty
    else { return nil }
    maskValues = settings.maskValues
    // The value of the boxes is not one of the files. `TargetFormat` chooses it again.
    maskValues.irrelevantBoxValue = nil
    values = images.masks.presentValues
    // All unlisted colors share 255. As a part of the background, they stay distinct from the white of a new mask.
    let colors = images.masks.otherColorNames(maskValues)
    let regions = maskValues.regionByValue
    guard hasNames, !colors.isEmpty, regions[255] == regions[0] else { return }
    maskValues.labels += colors.map { MaskLabel(name: $0, value: 0) }
    values.removeAll { $0 == 255 }
  }
}
