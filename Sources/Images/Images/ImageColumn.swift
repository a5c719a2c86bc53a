import Files
import Foundation

/// Something that is known about each image besides its pixels and its class, such as its scanner or the sex of its
/// patient: a column of a table or a field of the paths, reduced to a few values.
package struct ImageColumn: Codable, Sendable, Equatable {
  package enum Kind: String, Codable, Sendable {
    /// The field `site`.
    case site

    /// The field `group`, which is the dataset's group unless its settings name another column.
    case group

    /// Measurements, many dates or the numbers of files. Many of them are divided at their median.
    case number

    /// Sex or age.
    case demographic

    case category

    /// A property of the images, such as their size. Its value is the class of which it is typical.
    case property
  }

  /// The value of the images whose cell is empty or marked as missing. In a column of groups, they have no group.
  package static let unknown = "unknown"

  package let name: String
  package let kind: Kind

  /// The names of the values, of which there are at most 256.
  package let values: [String]

  /// A byte per image. In JSON, `Data` is far shorter than numbers, and far quicker to read.
  private let bytes: Data

  /// - Parameter indices: the index in `values` for each image.
  package init(name: String, kind: Kind, values: [String], indices: [Int]) {
    self.name = name
    self.kind = kind
    self.values = values
    bytes = Data(indices.map { UInt8($0) })
  }

  /// The index in `values` for each image.
  package var indices: [Int] { bytes.map(Int.init) }

  /// The value of each image.
  package var texts: [String] { bytes.map { values[Int($0)] } }

  /// The SHA-256 of the values of all images, in hexadecimal digits.
  package var digest: String { sha256(values.map { Array("\($0.utf8.count) \($0)".utf8) } + [[UInt8](bytes)]) }

  /// Returns the column for some of the images, in this order.
  package func subset(_ images: some Sequence<Int>) -> ImageColumn {
    let all = indices
    return ImageColumn(name: name, kind: kind, values: values, indices: images.map { all[$0] })
  }

  /// Whether the column, which may come from a file, has a value for each of this many images.
  package func isValid(imageCount: Int) -> Bool {
    bytes.count == imageCount && bytes.allSatisfy { Int($0) < values.count }
  }
}
