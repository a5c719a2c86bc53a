import DatasetSources
import Datasets
import Foundation
import Images
import StudyTestKit

/// Images of 40 x 48 pixels of two classes in a table, to which a test adds annotations or masks.
struct AnnotatedFolder {
  static let (rows, columns) = (40, 48)
  let url: URL

  /// - Parameter names: paths of the images without the extension.
  init(_ url: URL, names: [String] = (0..<12).map { "image\($0)" }) throws {
    self.url = url
    var table = "image,label\n"
    for (number, name) in names.enumerated() {
      let values = speckles(Self.rows * Self.columns).map { $0 &+ UInt8(number) }
      try write(NumPyWriter.npy(shape: [Self.rows, Self.columns], uint8: values), to: "\(name).npy")
      table += "\(name).npy,\(number % 2 == 0 ? "a" : "b")\n"
    }
    try write(table, to: "images.csv")
  }

  func write(_ data: Data, to path: String) throws {
    let file = url.appending(path: path)
    try FileManager.default.createDirectory(at: file.deletingLastPathComponent(), withIntermediateDirectories: true)
    try data.write(to: file)
  }

  func write(_ text: String, to path: String) throws {
    try write(Data(text.utf8), to: path)
  }

  /// Writes a mask file in which a box has the value 1.
  func writeMask(_ box: PixelBox, to path: String, value: UInt8 = 1) throws {
    try write(
      NumPyWriter.npy(shape: [Self.rows, Self.columns], uint8: Self.mask([(box, value)])), to: path)
  }

  func prepare(_ yaml: String) throws -> PreparedDataset {
    try settings("table: images.csv\n\(yaml)", in: url).prepare(seed: 1)
  }

  /// The error of preparing the images, without the folder.
  func message(_ yaml: String) -> String? {
    DatasetsTests.message { _ = try prepare(yaml) }?
      .replacingOccurrences(of: url.standardizedFileURL.path + "/", with: "")
  }

  /// A mask in which boxes have values; later boxes cover earlier ones.
  static func mask(_ boxes: [(PixelBox, UInt8)]) -> [UInt8] {
    var mask = [UInt8](repeating: 0, count: rows * columns)
    for (box, value) in boxes {
      for row in box.top..<box.bottom {
        for column in box.left..<box.right {
          mask[row * columns + column] = value
        }
      }
    }
    return mask
  }
}

extension PreparedDataset {
  /// The mask of an image by its name without the extension; `nil` if it has none.
  func mask(_ name: String) -> [UInt8]? {
    byName["\(name).npy"]?.mask
  }

  /// The names and regions of mask values.
  var regions: [String: Region?] {
    Dictionary(uniqueKeysWithValues: sets.training.format.segments.map { ($0.name, $0.region) })
  }

  func hasWarning(_ text: String) -> Bool {
    summary.warnings.contains { $0.text.contains(text) }
  }
}
