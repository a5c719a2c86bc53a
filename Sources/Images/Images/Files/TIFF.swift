import CImageFormats

enum TIFF: DecodableImageFormat {
  static let name = "TIFF"
  static let fileExtensions = ["tif", "tiff"]
  static let problem = "the TIFF file cannot be read: "

  /// The byte order, then 42 or, for files of more than 4 GB, 43.
  private static let prefixes: [[UInt8]] = [
    [UInt8(ascii: "I"), UInt8(ascii: "I"), 42, 0],
    [UInt8(ascii: "M"), UInt8(ascii: "M"), 0, 42],
    [UInt8(ascii: "I"), UInt8(ascii: "I"), 43, 0],
    [UInt8(ascii: "M"), UInt8(ascii: "M"), 0, 43],
  ]

  static func matches(_ bytes: FileBytes) -> Bool {
    // The bytes before the prefix of a DICOM file may belong to a TIFF file with the same image.
    prefixes.contains { bytes.hasBytes($0) } && !DICOM.hasPrefix(bytes)
  }

  static func decode(_ bytes: FileBytes, _ options: heatsweep_options) throws(ImageFileError) -> DecodedImage {
    let layout = try TIFFLayout(bytes)
    var options = options
    options.has_channels = layout?.hasChannels == true
    var image = try DecodedImage(bytes, options, problem: problem, by: heatsweep_tiff_read)
    guard let volumes = layout?.volumes else { return image }
    guard image.channels == 1 || volumes[0][0].count == 1 else {
      throw bytes.unsupported("\(problem)its \(volumes[0][0].count) channels are in color; save them as gray values")
    }
    image.arrange(volumes)
    return image
  }
}
