import CImageFormats

enum JPEG: DecodableImageFormat {
  static let name = "JPEG"
  static let fileExtensions = ["jpg", "jpeg", "jpe", "jfif"]

  static func matches(_ bytes: FileBytes) -> Bool {
    bytes.hasBytes([0xFF, 0xD8, 0xFF])
  }

  static func decode(_ bytes: FileBytes, _ options: heatsweep_options) throws(ImageFileError) -> DecodedImage {
    try DecodedImage(bytes, options, problem: "the JPEG file cannot be read: ", by: heatsweep_jpeg_read)
  }
}
