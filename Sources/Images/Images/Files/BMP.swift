import CImageFormats
import Foundation

/// Bitmaps of Windows and OS/2: with a palette, also compressed by run lengths, or with colors of 16, 24 or 32 bits.
enum BMP: DecodableImageFormat {
  static let name = "BMP"
  static let fileExtensions = ["bmp"]

  static func matches(_ bytes: FileBytes) -> Bool {
    // The preamble of a DICOM file can contain anything.
    bytes.hasBytes(Array("BM".utf8)) && !DICOM.matches(bytes)
  }

  static func decode(_ bytes: FileBytes, _ options: heatsweep_options) throws(ImageFileError) -> DecodedImage {
    let header = try BMPHeader(bytes)
    guard header.hasPalette else {
      let values = try colors(bytes, header)
      return DecodedImage(
        height: header.height, width: header.width, channels: header.channelMasks.count, whiteLevel: 255, values: values
      )
    }
    let indices = try header.hasRunLengths ? BMPRunLengths(bytes, header).indices : packedIndices(bytes, header)
    let colorCount = header.palette.count / 3
    if let index = indices.max(), Int(index) >= colorCount {
      throw bytes.failure("expected indices below \(colorCount), the size of the palette, found \(index)")
    }
    return image(of: indices, header, keepsIndices: options.keeps_indices)
  }

  private static func image(of indices: [UInt8], _ header: BMPHeader, keepsIndices: Bool) -> DecodedImage {
    let palette = header.palette
    var image = DecodedImage(height: header.height, width: header.width, channels: 1, whiteLevel: 255, values: [])
    // BMP has no other way to store gray images and masks.
    let isGray = stride(from: 0, to: palette.count, by: 3).allSatisfy { (start: Int) in
      Set(palette[start..<start + 3]).count == 1
    }
    if isGray {
      image.values = indices.map { Float(palette[3 * Int($0)]) }
    } else if keepsIndices {
      image.values = indices.map { Float($0) }
      image.palette = palette
    } else {
      image.channels = 3
      image.values.reserveCapacity(3 * indices.count)
      for index in indices {
        for channel in 0..<3 {
          image.values.append(Float(palette[3 * Int(index) + channel]))
        }
      }
    }
    return image
  }

  /// The bytes of all rows of an uncompressed file.
  private static func pixelBytes(_ bytes: FileBytes, _ header: BMPHeader) throws(ImageFileError) -> [UInt8] {
    Array(try bytes.slice(header.pixelStart, count: header.height * header.bytesPerRow).data)
  }

  /// The palette index of each pixel of an uncompressed file, from the top row.
  private static func packedIndices(_ bytes: FileBytes, _ header: BMPHeader) throws(ImageFileError) -> [UInt8] {
    let stored = try pixelBytes(bytes, header)
    let maxIndex = UInt8.max >> (8 - header.bitsPerPixel)
    var indices: [UInt8] = []
    indices.reserveCapacity(header.height * header.width)
    for row in 0..<header.height {
      let rowStart = header.storedRow(row) * header.bytesPerRow
      for column in 0..<header.width {
        // The leftmost pixel is in the highest bits.
        let (byte, bit) = (column * header.bitsPerPixel).quotientAndRemainder(dividingBy: 8)
        let shift = 8 - header.bitsPerPixel - bit
        indices.append((stored[rowStart + byte] >> shift) & maxIndex)
      }
    }
    return indices
  }

  /// The channels of each pixel of a file without a palette, from the top row, scaled to 0...255.
  private static func colors(_ bytes: FileBytes, _ header: BMPHeader) throws(ImageFileError) -> [Float] {
    let stored = try pixelBytes(bytes, header)
    let bytesPerPixel = header.bitsPerPixel / 8
    var values: [Float] = []
    values.reserveCapacity(header.height * header.width * header.channelMasks.count)
    for row in 0..<header.height {
      let rowStart = header.storedRow(row) * header.bytesPerRow
      for column in 0..<header.width {
        var pixel = 0
        for byte in 0..<bytesPerPixel {
          pixel |= Int(stored[rowStart + column * bytesPerPixel + byte]) << (8 * byte)
        }
        for mask in header.channelMasks {
          values.append(Float((pixel & mask) * 255 / mask))
        }
      }
    }
    return values
  }
}
