/// The key that matches masks to images: a lowercase path without its extension or generic folders such as `images`.
package struct ImageMatchKey: Hashable {
  /// The folder names that matching ignores, so that `train/images/1.png` matches `train/labels/1.txt`.
  private static let ignoredFolders: Set = [
    ".", "..", "annotations", "images", "imgs", "jpegimages", "labels", "mask", "masks", "segmentationclass",
    "segmentationobject",
  ]

  var name: String

  /// The folders that contain the file, innermost first.
  let folders: [String]

  /// - Parameter path: absolute or relative, with slashes or backslashes.
  package init(_ path: String) {
    var components = path.lowercased().split { $0 == "/" || $0 == "\\" }.map(String.init)
    var name = components.popLast() ?? ""
    if let suffix = AnnotationFiles.fileExtensions.first(where: name.hasSuffix) { name.removeLast(suffix.count) }
    // Some tools keep an extension before their own, as in `1.jpg.json` and `1.webp.jpg`.
    let stem = String(ImageFileName(name).stem)
    self.name = String(ImageFileName(stem).stem)
    folders = components.reversed().filter { !Self.ignoredFolders.contains($0) }
  }

  /// Returns the number of components of the shorter path if it is a suffix of the longer one; `nil` otherwise.
  func suffixMatchLength(with other: ImageMatchKey) -> Int? {
    let count = min(folders.count, other.folders.count)
    return name == other.name && folders.prefix(count) == other.folders.prefix(count) ? count + 1 : nil
  }
}
