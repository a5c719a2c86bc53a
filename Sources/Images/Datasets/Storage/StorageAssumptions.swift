import DatasetSources
import PixelProcessing

/// Assumptions about the images that have not been read yet, which determine the storage format of the first images. If
/// an assumption turns out to be wrong, the revised assumptions are thrown as an error, and reading starts again.
struct StorageAssumptions: Error {
  /// The number of files after which the mask encoding is first checked, so that any restart usually happens early.
  static let maskSampleSize = 20

  /// The minimum numbers of channels and bits with which all images are stored, since at least one image needs them.
  private(set) var minChannels = 1

  private(set) var minBits = 8

  private(set) var maskEncoding: MaskEncoding

  /// Whether `maskEncoding` is based on all masks.
  private var hasSeenAllMasks = false

  init(_ maskValues: MaskValues) {
    maskEncoding = MaskEncoding(maskValues, MaskHistogram())
  }

  /// - Throws: the revised assumptions if an image does not fit into the format.
  func check(channels: Int, bits: Int, _ format: StoredFormat) throws {
    guard channels > format.channels || bits > format.bits else { return }
    var revised = self
    revised.minChannels = max(channels, format.channels)
    revised.minBits = max(bits, format.bits)
    throw revised
  }

  /// Throws the revised assumptions if the histogram contradicts `maskEncoding`.
  /// - Parameter isComplete: whether the histogram covers all masks of the dataset.
  func check(_ histogram: MaskHistogram, isComplete: Bool, _ settings: DatasetSettings) throws {
    let encoding = MaskEncoding(settings.maskValues, histogram)
    // Until all masks are known, the encoding can only change once, so that it does not alternate.
    guard encoding != maskEncoding, !hasSeenAllMasks, isComplete || maskEncoding == .labels else { return }
    var revised = self
    revised.maskEncoding = encoding
    revised.hasSeenAllMasks = isComplete
    throw revised
  }
}
