import Datasets

/// The form in which trials store a generator: its settings, under a key for its type. It is part of their identity.
package enum StoredGenerator: Codable, Sendable, Equatable {
  case cardiac(CardiacImages)
  case decoys(DecoyImages)
  case solarCells(SolarCellImages)

  package var generator: any DatasetGenerator {
    switch self {
    case .cardiac(let images): images
    case .decoys(let images): images
    case .solarCells(let images): images
    }
  }

  /// Returns the generator with another path of the folder that it starts from, if it has one.
  package func mappingPath(_ transform: (String) -> String) -> StoredGenerator {
    switch self {
    // A dataset that is not an absolute path is the name of a built-in one.
    case .decoys(var images) where images.dataset.hasPrefix("/"):
      images.dataset = transform(images.dataset)
      return .decoys(images)
    case .solarCells(var images) where images.dataset.hasPrefix("/"):
      images.dataset = transform(images.dataset)
      return .solarCells(images)
    case .cardiac, .decoys, .solarCells: return self
    }
  }
}
