import Files
import Models

/// The regions that mitigations use in place of missing masks.
package struct PredictedRegions: Sendable {
  package let localizer: RegionLocalizer

  /// Identifies the localizer and the images that get its regions.
  package let digest: String

  /// The maps by the positions of their images; see `ImageSets.positions(of:)`.
  private let maps: [Int: RegionMap]

  /// - Parameter batch: returns the images at some positions.
  package init(of positions: [Int], by localizer: RegionLocalizer, batch: ([Int]) throws -> ImageBatch) throws {
    let maps = try ImageBatch.ranges(positions.count, for: [localizer.network]).flatMap {
      try localizer.maps(in: try batch(Array(positions[$0])))
    }
    self.localizer = localizer
    self.maps = Dictionary(zip(positions, maps)) { first, _ in first }
    digest = sha256("\(localizer.digest) \(positions)".utf8)
  }

  /// The map of the image at a position; `nil` if the image keeps its mask, or shows no region.
  subscript(position: Int) -> RegionMap? { maps[position] }
}
