import Files
import Foundation

/// Something that recurs in the images of a dataset and predicts their class, such as a letter or a kind of lesion.
package struct Concept: Codable, Sendable, Equatable {
  package static let numbers = 1...8

  /// The rank of the concept, by how well it predicts the class.
  package let number: Int

  /// The classes that it points to, since their training images have it more often than those of other classes.
  package let classes: [Int]

  package init(number: Int, classes: [Int]) {
    self.number = number
    self.classes = classes
  }

  /// The name in tables.
  package var name: String { "concept_\(number)" }

  package var bit: UInt8 { 1 << (number - 1) }
}

/// Some concepts of a dataset, and where its images have them. In a large dataset, that is known only of a sample.
package struct Concepts: Codable, Sendable, Equatable {
  package static let maxImageCount = 5_000

  package private(set) var all: [Concept]

  /// The size of the grid of cells.
  private let rows: Int
  private let columns: Int

  /// The `ImageDataset.positions` of the examined images.
  private let positions: [Int]

  /// For each of these, the `Concept.bit`s of what it has anywhere.
  private let presence: Data

  /// The same for each of their cells.
  private let cells: CompressedBytes

  /// - Parameter cells: for each position, the `Concept.bit`s of each cell.
  package init(_ all: [Concept], rows: Int, columns: Int, positions: [Int], cells: [[UInt8]]) {
    self.all = all
    self.rows = rows
    self.columns = columns
    self.positions = positions
    presence = Data(cells.map { $0.reduce(0, |) })
    self.cells = CompressedBytes(Array(cells.joined()))
  }

  /// Whether stored values are within their limits.
  package var isValid: Bool {
    all.allSatisfy { Concept.numbers.contains($0.number) } && [rows, columns].allSatisfy((1...64).contains)
      && presence.count == positions.count && positions.count <= Self.maxImageCount
      && cells.bytes(count: positions.count * rows * columns) != nil
  }

  /// The SHA-256 of the regions of all concepts, including those that are not selected.
  package var digest: String { sha256(cells.bytes(count: positions.count * rows * columns) ?? []) }

  package func selecting(_ numbers: [Int]) -> Concepts {
    var selected = self
    selected.all.removeAll { !numbers.contains($0.number) }
    return selected
  }

  private var bits: UInt8 { all.map(\.bit).reduce(0, |) }

  private func indices(of wanted: [Int]) -> [Int?] {
    let byPosition = Dictionary(zip(positions, 0...)) { first, _ in first }
    return wanted.map { byPosition[$0] }
  }

  /// Returns the `Concept.bit`s of the images at some positions; `nil` for one that was not examined.
  package func presence(at positions: [Int]) -> [UInt8?] {
    indices(of: positions).map { [bits] index in index.map { presence[$0] & bits } }
  }

  /// Returns whether the concepts agree with the class of each image; `nil` if it was not examined. They mislead if the
  /// image has one of another class, or none of those that point to its own.
  package func agreement(at positions: [Int], with classes: [Int]) -> [Bool?] {
    let kinds = kinds
    return zip(presence(at: positions), classes).map { present, own in
      present.map { present in kinds.allSatisfy { (present & $0.bits != 0) == $0.classes.contains(own) } }
    }
  }

  /// Returns the same number for images whose concepts point to the same classes; `nil` if one was not examined.
  package func groups(at positions: [Int]) -> [Int?] {
    let kinds = kinds
    return presence(at: positions).map { present in
      present.map { present in kinds.reduce(0) { 2 * $0 + (present & $1.bits != 0 ? 1 : 0) } }
    }
  }

  /// Concepts that point to the same classes count as one, since they often are parts of one thing.
  private var kinds: [(classes: [Int], bits: UInt8)] {
    Dictionary(grouping: all, by: \.classes).map { ($0, $1.map(\.bit).reduce(0, |)) }.sorted { $0.bits < $1.bits }
  }

  /// Returns the images with the regions of the concepts as their masks, which mark artifacts. A region includes the
  /// neighbors of its cells, since the edge of a thing looks different.
  package func marking(_ images: ImageDataset) -> ImageDataset {
    let cellCount = rows * columns
    let all = cells.bytes(count: positions.count * cellCount)
    let indices = indices(of: images.positions)
    let cellOfPixels = images.format.cellOfPixels(rows: rows, columns: columns)
    return images.withArtifacts(isKnown: indices.map { $0 != nil }) { [bits] image in
      guard let all, let index = indices[image], presence[index] & bits != 0 else { return nil }
      let region = all[index * cellCount..<(index + 1) * cellCount].map { $0 & bits != 0 }
        .enlarged(by: 1, width: columns)
      return cellOfPixels.map { region[$0] }
    }
  }
}

extension ImageFormat {
  /// Returns the cell of each pixel in a grid over the image.
  package func cellOfPixels(rows: Int, columns: Int) -> [Int] {
    (0..<pixelsPerImage).map { $0 / width * rows / height * columns + $0 % width * columns / width }
  }
}
