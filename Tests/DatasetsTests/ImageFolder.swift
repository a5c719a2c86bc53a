import DatasetSources
import Datasets
import Foundation
import Images
import Randomness
import Testing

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

  /// Returns the settings of `heatsweep check FOLDER`; `nil` if the user has to describe the folder.
  func conventionalSettings() throws -> DatasetSettings? {
    DatasetSettings(conventionalFolder: url.path, files: try FileTree(below: url).inputFiles)
  }

  /// Returns the images as `heatsweep check FOLDER` reads them.
  func prepareByConvention() throws -> PreparedDataset {
    try #require(try conventionalSettings()).prepare(seed: 1)
  }

  /// The error of preparing the images, without the folder.
  func message(_ yaml: String) -> String? {
    DatasetsTests.message { _ = try prepare(yaml) }?
      .replacingOccurrences(of: url.standardizedFileURL.path + "/", with: "")
  }
}

extension ImageFolder {
  /// Runs a test on images of independent noise.
  static func withNoise(_ paths: [String], _ body: (ImageFolder) throws -> Void) throws {
    try inTemporaryDirectory { url in
      let folder = try ImageFolder(url, [])
      var random = RandomGenerator(seed: 1)
      for path in paths {
        try folder.write((0..<1024).map { _ in UInt8(40 + random.uniform(below: 170)) }, to: path)
      }
      try body(folder)
    }
  }

  func write(_ header: String, _ rows: [String], to path: String) throws {
    try write(([header] + rows).joined(separator: "\n"), to: path)
  }
}

extension PreparedDataset {
  /// The names of the images in each split, sorted.
  var names: [DatasetSplit: [String]] {
    Dictionary(uniqueKeysWithValues: splits.map { ($0.split, $0.images.names.sorted()) })
  }

  /// The label of each image.
  var labels: [String: String] { byName.mapValues(\.label) }

  /// The labels of a multi-label dataset, without those such as `No Finding`.
  var findings: [String] { labelSummaries.filter(\.isFinding).map(\.name) }

  /// The warnings that `run` and the report show, as one text.
  var seriousWarnings: String { summary.warnings.filter(\.canOverturnConclusion).map(\.text).joined(separator: "\n") }

  /// Returns the number of patients whose images are in several splits.
  /// - Parameter patient: returns the patient of an image, given its name.
  func dividedCount(patient: (String) -> some Hashable) -> Int {
    Dictionary(grouping: byName) { patient($0.key) }.values.count { Set($0.map(\.value.split)).count > 1 }
  }
}
