import Documents
import Networks

/// A range of layers that extends to the end of the network. It selects the layers to train, or the layers to which a
/// `LearningRateMultiplier` applies.
package enum TrainableLayers: RawRepresentable, Codable, Sendable, Equatable {
  case all

  /// The fully connected (linear) layers at the end.
  case head

  /// The named layer and all later layers. The name can be a prefix, such as `layer4` for `layer4.0.conv1`.
  case from(String)

  package init(rawValue: String) {
    self =
      switch rawValue {
      case "all": .all
      case "head": .head
      default: .from(rawValue)
      }
  }

  package var rawValue: String {
    switch self {
    case .all: "all"
    case .head: "head"
    case .from(let layer): layer
    }
  }

  init(_ field: DocumentField) throws {
    let text = try field.text(expected: "`all`, `head` or the name of a layer, such as `layer4`") {
      (1...100).contains($0.count)
    }
    self.init(rawValue: text)
  }

  /// Returns the names of the trainable parameters in this range of layers; empty if the network has no such layers.
  package func parameterNames(of network: Network) -> [String] {
    guard self != .head else { return network.headParameterNames }
    return firstIndex(in: network).map(network.trainableParameterNames(from:)) ?? []
  }

  /// Returns the index in `network.layers` at which the range begins; `nil` for `head`, and for an unknown layer name.
  func firstIndex(in network: Network) -> Int? {
    switch self {
    case .all: 0
    case .head: nil
    case .from(let layer): network.firstIndex(ofLayer: layer)
    }
  }

  /// Returns an error message if a network has no such layers; otherwise `nil`.
  package func missingLayerError(in network: Network) -> String? {
    guard parameterNames(of: network).isEmpty else { return nil }
    guard case .from(let layer) = self else { return "\(network.name) has no dense layers at its end; set `all`" }
    // Blocks are the first components of the layers' names, such as `layer1` to `layer4`.
    let blocks = network.layers.filter { !$0.parameterDeclarations.isEmpty }
      .map { layer in String(layer.name.prefix { $0 != "." }) }.uniqued()
    let suggestion = SpellingSuggestion.text(for: layer, among: ["all", "head"] + blocks)
    return "\(network.name) has no layer \(DocumentField.quoted(layer)) with weights"
      + (suggestion.isEmpty ? "; expected `all`, `head` or a layer, such as `\(blocks.last ?? "")`" : suggestion)
  }
}

/// The learning rate of a range of layers, relative to the trial's learning rate.
package struct LearningRateMultiplier: Codable, Sendable, Equatable {
  package var layers: TrainableLayers
  package var factor: Double

  package init(layers: TrainableLayers, factor: Double) {
    self.layers = layers
    self.factor = factor
  }

  package static let allowedFactors = 1e-6...1e6

  package static func list(_ field: DocumentField, defaults: [LearningRateMultiplier] = []) throws
    -> [LearningRateMultiplier]
  {
    try field.entries(expected: "multipliers by layer, such as `{all: 0.1, head: 1}`").compactMap { name, factor in
      let layers = try TrainableLayers(name)
      guard factor.node.text != "default" else { return defaults.first { $0.layers == layers } }
      return LearningRateMultiplier(layers: layers, factor: try factor.number(in: allowedFactors))
    }
  }
}

extension [LearningRateMultiplier] {
  /// Returns the learning-rate multiplier of each parameter, keyed by parameter name. If several ranges of layers
  /// contain a parameter, the multiplier of the shortest range applies.
  package func factors(for network: Network) -> [String: Double] {
    let ranges = map { multiplier in multiplier.layers.parameterNames(of: network).map { ($0, multiplier.factor) } }
    return Dictionary(ranges.sorted { $0.count > $1.count }.joined()) { _, ofShorterRange in ofShorterRange }
  }
}
