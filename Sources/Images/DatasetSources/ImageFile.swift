import Foundation

/// A file with an image, a volume or a mask, and its path in the dataset.
struct ImageFile {
  var path: String
  var pixels: PixelSource

  /// Returns the image files among any paths in a folder.
  static func all(among paths: [String], in folder: URL) -> [ImageFile] {
    paths.filter { !ImageFileName.isHidden($0) }.compactMap { path in
      let url = folder.appendingPathComponent(path, isDirectory: false).standardizedFileURL
      return PixelSource(file: url).map { ImageFile(path: path, pixels: $0) }
    }
  }
}
