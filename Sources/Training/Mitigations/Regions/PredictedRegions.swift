import Images
import Models

/// The regions that mitigations use in place of missing masks.
package struct PredictedRegions: Sendable {
  package let locator: RegionLocator

  /// Identifies the locator.
  package let digest: String

  /// The maps by the positions of their images; see `ImageSets.positions(of:)`.
  private let maps: [Int: RegionMap]

  /// - Parameter batch: returns the images at some positions.
  package init(of positions: [Int], by locator: RegionLocator, batch: ([Int]) throws -> ImageBatch) throws {
    let maps = try ImageBatch.ranges(positions.count).flatMap { try locator.maps(in: try batch(Array(positions[$0]))) }
    self.locator = locator
    self.maps = Dictionary(zip(positions, maps)) { first, _ in first }
    digest = locator.digest
  }

  /// The map of the image at a position; `nil` if the image keeps its mask, or shows no region.
  subscript(position: Int) -> RegionMap? { maps[position] }
}
