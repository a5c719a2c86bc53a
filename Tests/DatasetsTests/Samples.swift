import DatasetSources
import Datasets
import Documents
import Foundation
import Images

/// Reference files by `scripts/golden/datasets.py`.
enum Golden {
  static func url(_ name: String) throws -> URL {
    guard let url = Bundle.module.resourceURL?.appendingPathComponent("Golden/\(name)") else {
      throw CocoaError(.fileNoSuchFile)
    }
    return url
  }

  static func json<Value: Decodable>(_ name: String, as type: Value.Type = Value.self) throws -> Value {
    let decoder = JSONDecoder()
    decoder.keyDecodingStrategy = .convertFromSnakeCase
    return try decoder.decode(type, from: Data(contentsOf: url("\(name).json")))
  }
}

/// Parses the `data` field of a study file. By default, paths are relative to the golden files.
func settings(_ yaml: String, in directory: URL? = nil) throws -> DatasetSettings {
  let lines = yaml.split(separator: "\n").map { "  \($0)" }.joined(separator: "\n")
  let document = try DocumentField(document: "data:\n\(lines)\n", file: "study.yaml", expected: "a study")
  let field = try document.fields(known: ["data"]).required("data")
  return try DatasetSettings(field, directory: directory ?? Golden.url(""))
}

/// The error that `body` throws, or `nil`. Of several unusable files, it is the message about the first.
func message(_ body: () throws -> Void) -> String? {
  do {
    try body()
    return nil
  } catch let unusable as UnusableFiles {
    return unusable.files.first?.message
  } catch {
    return "\(error)"
  }
}

/// A prepared image with its metadata.
struct SingleImage: Equatable {
  var split: DatasetSplit
  var label: String
  var intensities: Intensities
  var mask: [UInt8]?
}

extension PreparedDataset {
  var splits: [(split: DatasetSplit, images: ImageDataset)] {
    DatasetSplit.allCases.map { ($0, sets[$0]) }
  }

  /// All images by name.
  var byName: [String: SingleImage] {
    var all: [String: SingleImage] = [:]
    for (split, images) in splits {
      for index in 0..<images.count {
        all[images.names[index]] = SingleImage(
          split: split, label: images.className(of: index),
          intensities: images.intensities.slice(images.valueRange(of: index)),
          mask: images.hasMask[index] ? images.mask(of: index) : nil)
      }
    }
    return all
  }
}

/// Runs `body` with a temporary directory.
func inTemporaryDirectory(_ body: (URL) throws -> Void) throws {
  let directory = FileManager.default.temporaryDirectory.appendingPathComponent(UUID().uuidString)
  try FileManager.default.createDirectory(at: directory, withIntermediateDirectories: true)
  defer { try? FileManager.default.removeItem(at: directory) }
  try body(directory)
}

/// Runs `body` with a copy of golden files that it may change.
func withCopy(of name: String, _ body: (URL) throws -> Void) throws {
  try inTemporaryDirectory { directory in
    let copy = directory.appendingPathComponent(name)
    try FileManager.default.copyItem(at: Golden.url(name), to: copy)
    try body(copy)
  }
}

/// Pixels of 251 gray levels, which repeat.
func speckles(_ count: Int) -> [UInt8] {
  (0..<count).map { pixel in UInt8(pixel * 7 % 251) }
}
