import Documents
import Images

/// The name or path of a file, split into the stem and the extension of an image format.
package struct ImageFileName {
  private static let fileExtensions = Set(imageFileFormats.flatMap { $0.fileExtensions })

  /// The names of the image formats, for errors.
  package static let formats = imageFileFormats.map { $0.name }.list("or")

  package private(set) var stem: Substring

  /// The extension of the file in lower case; `nil` if it is not an image extension.
  private(set) var fileExtension: String?

  package init(_ name: String) {
    stem = name[...]
    var end = name.endIndex
    // The extension can have two parts, as in `1.nii.gz`.
    for _ in 0..<2 {
      guard let dot = name[..<end].lastIndex(of: ".") else { return }
      let suffix = name[dot...].dropFirst().lowercased()
      if Self.fileExtensions.contains(suffix) {
        stem = name[..<dot]
        fileExtension = suffix
        return
      }
      end = dot
    }
  }

  /// Whether a file is an image and not hidden. macOS, for example, writes metadata of `1.png` to `._1.png`.
  package static func isVisibleImage(_ path: String) -> Bool {
    ImageFileName(path).fileExtension != nil && !isHidden(path)
  }

  static func isHidden(_ path: String) -> Bool {
    path.split(separator: "/").last?.hasPrefix(".") == true
  }

  /// Returns an error message for an image file of an unsupported format; `nil` for other files. Ignoring such files
  /// could silently remove a whole class.
  static func unsupportedFormatMessage(_ path: String) -> String? {
    guard !isHidden(path), let dot = path.lastIndex(of: ".") else { return nil }
    let fileExtension = path[dot...].dropFirst().lowercased()
    guard let target = unsupportedFileExtensions.first(where: { $0.value.contains(fileExtension) })?.key else {
      return nil
    }
    return "\(quoted(path)) is a file of the format \(fileExtension.uppercased()), which cannot be read. "
      + "Convert such files to \(target)"
      + (target == "NIfTI" ? ", for example with `plastimatch convert --input IN --output-img OUT.nii.gz`" : "")
  }
}
