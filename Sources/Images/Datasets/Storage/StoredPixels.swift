import DatasetSources
import Foundation
import Images

/// The format in which the pixels of all images are stored.
struct StoredFormat {
  var size = PixelSize(rows: 0, columns: 0)
  var channels = 1
  var bits = 8

  /// The location of the image that determined the format, for errors.
  var location = ""

  var bytesPerImage: Int { size.rows * size.columns * (channels * bits / 8 + 1) }

  func checkSize() throws {
    guard size.isAllowed else {
      throw DatasetError(
        location, expected: "\(PixelSize.allowedSidesDescription) rows and columns",
        found: "\(size). Set `size` to resize the images")
    }
  }

  func checkSize(_ other: PixelSize, location otherLocation: String) throws {
    guard other == size else {
      throw DatasetError(
        otherLocation, "images differ in size: \(other) here, \(size) in \(location). Set `size` to resize them")
    }
  }
}

/// Assumptions about images that have not been read yet, by which the first images are stored. If one turns out to be
/// wrong, the revised assumptions are thrown, and reading starts again.
struct StorageAssumptions: Error {
  /// The number of files after which masks are checked for the first time, so that reading usually starts again early.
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

  /// - Throws: the revised assumptions if the histogram, of all masks if `isComplete`, contradicts `maskEncoding`.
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

/// Reads prepared images from a dataset file.
struct StoredPixels: Sendable {
  /// The pixels of all images.
  let file: Data

  let format: StoredFormat

  var size: PixelSize { format.size }

  var bytesPerImage: Int { size.rows * size.columns * format.channels * format.bits / 8 }

  /// The pixels of an image as they are stored.
  func bytes(of image: Sample) -> [UInt8] {
    [UInt8](file.dropFirst(image.pixelPosition).prefix(bytesPerImage))
  }

  /// The intensities of an image: rows x columns x channels, 0 to 255.
  func values(of image: Sample) -> [Float] {
    let count = size.rows * size.columns * format.channels
    return file.withUnsafeBytes { bytes in
      let start = image.pixelPosition
      guard format.bits == 16 else { return bytes[start..<start + count].map(Float.init) }
      // Images of 16 bits have an even position, and are written on the same machine.
      return (0..<count).map { Float(bytes.loadUnaligned(fromByteOffset: start + 2 * $0, as: UInt16.self)) / 257 }
    }
  }

  /// The values of an image's mask, rows x columns; `nil` if it has none.
  func mask(of image: Sample) -> [UInt8]? {
    image.maskPosition.map { start in
      file.withUnsafeBytes { Array(UnsafeRawBufferPointer(rebasing: $0[start..<start + size.rows * size.columns])) }
    }
  }

  /// The mean of the channels of each pixel, 0 to 255.
  func gray(of image: Sample) -> [Float] {
    Intensities.gray(values(of: image), channels: format.channels)
  }
}
