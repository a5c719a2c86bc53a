import CImageFormats
import Foundation

/// PNG files of 1 to 16 bits, interlaced or not. Values are as stored: no gamma or color profile is applied.
enum PNG: DecodableImageFormat {
  static let name = "PNG"
  static let fileExtensions = ["png"]

  static func matches(_ bytes: FileBytes) -> Bool {
    bytes.hasBytes([0x89] + Array("PNG\r\n\u{1A}\n".utf8))
  }

  static func decode(_ bytes: FileBytes, _ options: heatsweep_options) throws(ImageFileError) -> DecodedImage {
    try DecodedImage(bytes, options, by: heatsweep_png_read)
  }
}

/// Writes PNG files of 8 bits per sample.
package enum PNGWriter {
  package enum ColorType: Sendable {
    case gray, rgb

    var channels: Int { self == .rgb ? 3 : 1 }
  }

  /// - Parameter pixels: height x width x 1 (gray) or 3 (RGB).
  /// - Throws: `ImageFileError` if there are no pixels, or their number does not match the size.
  package static func encode(
    _ pixels: [UInt8], width: Int, height: Int, as colorType: ColorType
  ) throws(ImageFileError) -> Data {
    guard width > 0, height > 0, pixels.count == Limits.product([height, width, colorType.channels]) else {
      throw ImageFileError(
        file: "png", reason: "expected \(height) x \(width) x \(colorType.channels) samples, found \(pixels.count)")
    }
    // libpng rejects widths and heights that do not fit.
    let file = heatsweep_png_write(pixels, UInt32(clamping: width), UInt32(clamping: height), UInt8(colorType.channels))
    guard let bytes = file.bytes else {
      throw ImageFileError(file: "png", reason: "the image cannot be encoded: \(String(cArray: file.message))")
    }
    return Data(bytesNoCopy: bytes, count: file.count, deallocator: .free)
  }
}
