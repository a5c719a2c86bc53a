import Datasets

/// The form in which trials store a generator: its settings, under a key for its type. It is part of their identity.
package struct StoredGenerator: Codable {
  package let generator: any DatasetGenerator

  package init(_ generator: any DatasetGenerator) {
    self.generator = generator
  }

  private enum Form: Codable {
    case cardiac(CardiacImages)
    case decoys(DecoyImages)
    case solarCells(SolarCellImages)
  }

  package init(from decoder: any Decoder) throws {
    switch try Form(from: decoder) {
    case .cardiac(let hearts): generator = hearts
    case .decoys(let decoys): generator = decoys
    case .solarCells(let cells): generator = cells
    }
  }

  package func encode(to encoder: any Encoder) throws {
    let form: Form
    switch generator {
    case let hearts as CardiacImages: form = .cardiac(hearts)
    case let decoys as DecoyImages: form = .decoys(decoys)
    case let cells as SolarCellImages: form = .solarCells(cells)
    default:
      let problem = "\(type(of: generator)) has no case in StoredGenerator"
      throw EncodingError.invalidValue(generator, .init(codingPath: encoder.codingPath, debugDescription: problem))
    }
    try form.encode(to: encoder)
  }
}
