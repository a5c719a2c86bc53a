/// The form in which trials store the settings of the synthetic hearts. The key `cardiac` is part of their identity.
package enum StoredGenerator: Codable, Sendable, Equatable {
  case cardiac(CardiacImages)

  package var generator: CardiacImages {
    switch self {
    case .cardiac(let images): images
    }
  }
}
