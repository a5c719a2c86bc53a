/// A path by which masks and annotations are matched: lowercase, without extension and folders such as `images`.
package struct ImagePath: Hashable {
  static let imageFolders: Set = ["images", "imgs", "jpegimages"]

  static let annotationFolders: Set = [
    "annotations", "labels", "mask", "masks", "segmentationclass", "segmentationobject",
  ]

  /// The folder names that matching ignores, so that `train/images/1.png` matches `train/labels/1.txt`.
  private static let ignoredFolders = imageFolders.union(annotationFolders).union([".", ".."])

  /// The file's name, then its folders, innermost first.
  var reversedComponents: [String]

  /// - Parameter path: absolute or relative, with slashes or backslashes.
  package init(_ path: String) {
    var components = path.lowercased().split { $0 == "/" || $0 == "\\" }.map(String.init)
    var name = components.popLast() ?? ""
    if let suffix = AnnotationFiles.fileExtensions.first(where: name.hasSuffix) { name.removeLast(suffix.count) }
    // Some tools keep an extension before their own, as in `1.jpg.json` and `1.webp.jpg`.
    for _ in 0..<2 {
      name = String(ImageFileName(name).stem)
    }
    reversedComponents = [name] + components.reversed().filter { !Self.ignoredFolders.contains($0) }
  }

  var name: String { reversedComponents[0] }

  /// Returns the number of components of the shorter path if it is a suffix of the longer one; `nil` otherwise.
  func commonSuffixLength(with other: ImagePath) -> Int? {
    let count = min(reversedComponents.count, other.reversedComponents.count)
    return reversedComponents.prefix(count) == other.reversedComponents.prefix(count) ? count : nil
  }
}
