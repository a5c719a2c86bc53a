import Datasets
import Foundation
import Images

/// A folder of different images of 32 x 32 pixels. PNG files may have other extensions, since formats are detected by
/// the contents.
struct ImageFolder {
  let url: URL

  init(_ url: URL, _ paths: [String]) throws {
    self.url = url
    for (number, path) in paths.enumerated() {
      try write(speckles(32 * 32).map { $0 &+ UInt8(truncatingIfNeeded: 3 * number) }, to: path)
    }
  }

  func write(_ pixels: [UInt8], to path: String) throws {
    try write(PNGWriter.encode(pixels, width: 32, height: 32, as: .gray), to: path)
  }

  func write(_ text: String, to path: String) throws {
    try write(Data(text.utf8), to: path)
  }

  func write(_ data: Data, to path: String) throws {
    let file = url.appending(path: path)
    try FileManager.default.createDirectory(at: file.deletingLastPathComponent(), withIntermediateDirectories: true)
    try data.write(to: file)
  }

  func link(_ path: String, to target: URL) throws {
    let file = url.appending(path: path)
    try FileManager.default.createDirectory(at: file.deletingLastPathComponent(), withIntermediateDirectories: true)
    try FileManager.default.createSymbolicLink(at: file, withDestinationURL: target)
  }

  func prepare(_ yaml: String) throws -> PreparedDataset {
    try settings(yaml, in: url).prepare(seed: 1)
  }

  /// The images as `heatsweep check FOLDER` reads them.
  func survey() throws -> PreparedDataset {
    try DatasetSurvey(folder: url.path).settings.prepare(seed: 1)
  }

  /// The error of preparing the images, without the folder.
  func message(_ yaml: String) -> String? {
    DatasetsTests.message { _ = try prepare(yaml) }?
      .replacingOccurrences(of: url.standardizedFileURL.path + "/", with: "")
  }
}

extension PreparedDataset {
  /// The names of the images in each split, sorted.
  var names: [DatasetSplit: [String]] {
    Dictionary(uniqueKeysWithValues: splits.map { ($0.split, $0.images.names.sorted()) })
  }

  /// The label of each image.
  var labels: [String: String] { byName.mapValues(\.label) }
}
