import Foundation

/// An image, a volume or a mask, with the paths of its files in the dataset.
package struct Scan {
  package var pixels: PixelSource

  /// The path of a single file, or those of a DICOM series in the order of its slices.
  var paths: [String]

  /// The path of the file or, for the only series in a folder, of that folder.
  package var name: String

  /// The DICOM segmentations that refer to the scan.
  var segmentations: [Scan] = []

  var path: String { paths[0] }
}

extension Scan {
  init(path: String, pixels: PixelSource) {
    self.init(pixels: pixels, paths: [path], name: path)
  }

  /// Returns a scan for each image file among paths that are relative to a folder.
  static func files(among paths: [String], in folder: URL) -> [Scan] {
    paths.filter { !ImageFileName.isHidden($0) }.compactMap { path in
      let url = folder.appendingPathComponent(path, isDirectory: false).standardizedFileURL
      return PixelSource(file: url).map { Scan(path: path, pixels: $0) }
    }
  }
}
