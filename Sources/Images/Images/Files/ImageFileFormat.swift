import CImageFormats

/// A format of image files. Everything about it stands beside its decoder. To add one, write a new file, and add the
/// type to `imageFileFormats`. Its extensions no longer belong in `unsupportedFileExtensions`.
package protocol ImageFileFormat: Sendable {
  /// The name of the format in errors and help texts, such as `PNG`.
  static var name: String { get }

  /// The extensions of the files, in lower case.
  static var fileExtensions: [String] { get }
}

/// A format that `ImageDecoder` reads. Arrays and NIfTI volumes have readers of their own.
protocol DecodableImageFormat: ImageFileFormat {
  /// Whether a file has this format by its contents, since extensions are often wrong.
  static func matches(_ bytes: FileBytes) -> Bool

  /// - Returns: the image as stored, including alpha if it has two or four channels.
  static func decode(_ bytes: FileBytes, _ options: heatsweep_options) throws(ImageFileError) -> DecodedImage
}

/// All formats of image files, in the order in which they are listed.
package let imageFileFormats: [any ImageFileFormat.Type] = [
  PNG.self, JPEG.self, TIFF.self, WebP.self, BMP.self, DICOM.self, PNM.self, NumPyArray.self, Volume.self,
]

/// The extensions of formats that cannot be read, by the format to which such files should be converted.
package let unsupportedFileExtensions: [String: Set<String>] = [
  "PNG": [
    "avif", "gif", "heic", "heif", "j2k", "jp2", "jxl", "pbm", "psd", "svs", "tga",
  ],
  "NIfTI": ["mgz", "mha", "mhd", "nhdr", "nrrd"],
]

extension [String] {
  /// Returns the items as a phrase, such as `PNG, JPEG or TIFF`.
  package func list(_ conjunction: String) -> String {
    count < 2 ? joined() : "\(dropLast().joined(separator: ", ")) \(conjunction) \(self[count - 1])"
  }

  /// Returns a phrase such as `0, 1 and 255`, shortened if it is long.
  package func shortList(maxCount: Int = 8) -> String {
    let others = count > maxCount ? ["\(count - maxCount) more"] : []
    return (Array(prefix(maxCount)) + others).list("and")
  }
}
