import DatasetSources
import Foundation
import Images

/// The format in which the pixels of all images are stored.
package struct StoredFormat {
  package var size: PixelSize
  package var channels: Int
  package var bits: Int

  /// The location of the image that determined the format, for errors.
  package var location: String

  package init(
    size: PixelSize = PixelSize(rows: 0, columns: 0), channels: Int = 1, bits: Int = 8, location: String = ""
  ) {
    self.size = size
    self.channels = channels
    self.bits = bits
    self.location = location
  }

  package var bytesPerImage: Int { size.rows * size.columns * (channels * bits / 8 + 1) }

  package func checkSize() throws {
    guard size.isAllowed else {
      throw DatasetError(
        location, expected: "\(PixelSize.allowedSidesDescription) rows and columns",
        found: "\(size). Set `size` to resize the images")
    }
  }

  package func checkSize(_ other: PixelSize, location otherLocation: String) throws {
    guard other == size else {
      throw DatasetError(
        otherLocation, "images differ in size: \(other) here, \(size) in \(location). Set `size` to resize them")
    }
  }
}

/// Reads prepared images from a dataset file.
package struct StoredPixels: Sendable {
  /// The pixels of all images.
  package let file: Data

  package let format: StoredFormat

  package init(file: Data, format: StoredFormat) {
    self.file = file
    self.format = format
  }

  package var size: PixelSize { format.size }

  package var bytesPerImage: Int { size.rows * size.columns * format.channels * format.bits / 8 }

  /// The pixels of an image as they are stored.
  package func bytes(of image: Sample) -> [UInt8] {
    [UInt8](file.dropFirst(image.pixelPosition).prefix(bytesPerImage))
  }

  /// The intensities of an image: rows x columns x channels, 0 to 255.
  package func values(of image: Sample) -> [Float] {
    let count = size.rows * size.columns * format.channels
    return file.withUnsafeBytes { bytes in
      let start = image.pixelPosition
      guard format.bits == 16 else { return bytes[start..<start + count].map(Float.init) }
      // Images of 16 bits have an even position, and are written on the same machine.
      return (0..<count).map { Float(bytes.loadUnaligned(fromByteOffset: start + 2 * $0, as: UInt16.self)) / 257 }
    }
  }

  /// The values of an image's mask, rows x columns; `nil` if it has none.
  package func mask(of image: Sample) -> [UInt8]? {
    image.mask.position.map { [UInt8](file.dropFirst($0).prefix(size.rows * size.columns)) }
  }

  /// Returns whether all pixels of an image are equally bright.
  package func isBlank(_ image: Sample) -> Bool {
    let levels = gray(of: image)
    return levels.allSatisfy { $0 == levels[0] }
  }

  /// The mean of the channels of each pixel, 0 to 255.
  package func gray(of image: Sample) -> [Float] {
    Intensities.gray(values(of: image), channels: format.channels)
  }
}
