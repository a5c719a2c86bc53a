import CImageFormats
import Foundation

enum JPEG: DecodableImageFormat {
  static let name = "JPEG"
  static let fileExtensions = ["jpg", "jpeg", "jpe", "jfif"]

  static func matches(_ bytes: FileBytes) -> Bool {
    bytes.hasBytes([0xFF, 0xD8, 0xFF])
  }

  static func decode(_ bytes: FileBytes, _ options: heatsweep_options) throws(ImageFileError) -> DecodedImage {
    try DecodedImage(bytes, options, problem: "the JPEG file cannot be read: ", by: heatsweep_jpeg_read)
  }

  /// Returns a JPEG file; `nil` if the samples do not have this size, or JPEG cannot hold it.
  /// - Parameter samples: height x width x 1 (gray) or 3 (RGB).
  static func encode(_ samples: [UInt8], width: Int, height: Int, channels: Int, quality: Int = 90) -> Data? {
    guard samples.count == Limits.product([height, width, channels]) else { return nil }
    // libjpeg allocates the file, and the result takes it over.
    var file: UnsafeMutablePointer<UInt8>?
    let count = heatsweep_jpeg_write(
      samples, UInt32(clamping: width), UInt32(clamping: height), UInt8(channels), Int32(quality), &file)
    return file.map { Data(bytesNoCopy: $0, count: count, deallocator: .free) }
  }
}
