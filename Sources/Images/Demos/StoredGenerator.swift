import Datasets
import Files
import Images

/// The form in which trials store the settings of a demo.
package enum StoredGenerator: Codable, Sendable, Equatable {
  case cardiac(CardiacImages)
  case decoys(RemovedDemo)
  case solarCells(RemovedDemo)

  /// Throws `HeatsweepError` for a removed demo.
  package func generator() throws -> CardiacImages {
    guard case .cardiac(let images) = self else {
      throw HeatsweepError("\(description.title): only heatsweep 3.0 can generate these images; name image files")
    }
    return images
  }

  package var format: ImageFormat {
    switch self {
    case .cardiac(let images): images.format
    case .decoys(let demo), .solarCells(let demo): demo.format
    }
  }

  package var description: DatasetDescription {
    switch self {
    case .cardiac(let images): images.description
    case .decoys(let demo), .solarCells(let demo): demo.description
    }
  }

  package var variants: [ImageVariant] {
    switch self {
    case .cardiac(let images): images.variants
    case .decoys(let demo), .solarCells(let demo): demo.variants
    }
  }
}
