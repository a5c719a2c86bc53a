import CImageFormats

enum TIFF: DecodableImageFormat {
  static let name = "TIFF"
  static let fileExtensions = ["tif", "tiff"]

  /// The byte order, then 42 or, for files of more than 4 GB, 43.
  private static let prefixes: [[UInt8]] = [
    [0x49, 0x49, 42, 0], [0x4D, 0x4D, 0, 42], [0x49, 0x49, 43, 0], [0x4D, 0x4D, 0, 43],
  ]

  static func matches(_ bytes: FileBytes) -> Bool {
    // The bytes before the prefix of a DICOM file may belong to a TIFF file with the same image.
    prefixes.contains { bytes.hasBytes($0) } && !DICOM.hasPrefix(bytes)
  }

  static func decode(_ bytes: FileBytes, _ options: heatsweep_options) throws(ImageFileError) -> DecodedImage {
    try DecodedImage(bytes, options, problem: "the TIFF file cannot be read: ", by: heatsweep_tiff_read)
  }
}
