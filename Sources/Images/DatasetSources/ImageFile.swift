import Foundation

/// An image, a volume or a mask, with the paths of its files in the dataset.
package struct ImageFile {
  package var pixels: PixelSource

  /// The path of a single file, or those of a DICOM series in the order of its slices. It is never empty.
  var paths: [String]

  /// The path of the file or, for the only series in a folder, of that folder.
  package var name: String

  /// The DICOM segmentations that refer to the image.
  var segmentations: [ImageFile] = []

  var path: String { paths[0] }
}

extension ImageFile {
  init(path: String, pixels: PixelSource) {
    self.init(pixels: pixels, paths: [path], name: path)
  }

  /// Returns an `ImageFile` for each image file among paths that are relative to a folder.
  static func files(among paths: [String], in folder: URL) -> [ImageFile] {
    paths.filter { !ImageFileName.isHidden($0) }.compactMap { path in
      let url = folder.appendingPathComponent(path, isDirectory: false).standardizedFileURL
      return PixelSource(file: url).map { ImageFile(path: path, pixels: $0) }
    }
  }

  /// The candidate paths of the image to which this mask belongs, the most likely first.
  var candidateImagePaths: [ImageMatchKey] {
    let path = ImageMatchKey(path)
    // This matches names such as `a_mask`, `a-seg` or, if an image has several masks, `a_mask_1`.
    let nameWithSuffix =
      /(.+?)[ _.-]+(?:masks?|seg|segmentation|gt|ground_?truth|labels?|annotation|lesion)(?:[ _-]*[0-9]+)?/
    guard let match = path.name.wholeMatch(of: nameWithSuffix) else { return [path] }
    var withoutSuffix = path
    withoutSuffix.name = String(match.1)
    return [withoutSuffix, path]
  }
}
