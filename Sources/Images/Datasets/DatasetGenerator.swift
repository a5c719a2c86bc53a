import Foundation
import Images

/// A synthetic dataset: any number of images is generated from a seed instead of being read from the user's files.
/// Studies, training and reports access such a dataset only through this protocol.
package protocol DatasetGenerator: Codable, Sendable, Equatable {
  var format: ImageFormat { get }

  /// The regions that occur in the masks.
  var regions: Set<Region> { get }

  /// The variants that the generated images have.
  var variants: [ImageVariant] { get }

  var description: DatasetDescription { get }

  /// Returns a name that identifies the generated images.
  /// - Parameter countsAndSeed: the sizes of the splits and the seed, as text.
  func identifier(countsAndSeed: String) -> String

  /// Throws `DatasetError` if the files that the generator starts from are missing or have changed.
  func generate(training: Int, validation: Int, test: Int, seed: UInt64) throws -> ImageSets

  /// Decodes a split that another machine has generated; `nil` if the data have another format.
  func images(encoded: Data, count: Int, split: DatasetSplit, seed: UInt64) -> ImageDataset?
}

extension DatasetGenerator {
  package var regions: Set<Region> { format.regions }
}
