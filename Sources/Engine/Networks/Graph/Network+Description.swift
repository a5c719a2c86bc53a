import Kernels

// Serialization without weights. Operations are identified by type name.
extension Network {
  /// A network without its weights and its image size.
  package struct Description: Codable, Hashable, Sendable {
    package let name: String
    package let channels: Int
    private let layers: [LayerDescription]

    /// - Parameter lastLayer: the index of the last layer to describe.
    package init(_ network: Network, name: String? = nil, through lastLayer: Int = .max) {
      self.name = name ?? network.name
      channels = network.imageChannels
      layers = network.layers.enumerated().prefix { $0.offset <= lastLayer }.map { LayerDescription($0.element) }
    }

    package func network(for inputShape: Shape) throws -> Network {
      let network = try layers(for: inputShape)
      guard network.layers.last?.shape.rank == 1 else {
        throw NetworkError("\(name): the output is not a vector of logits")
      }
      return network
    }

    /// Returns the layers as a network, which need not be a classifier.
    func layers(for inputShape: Shape) throws -> Network {
      var network = Network(name: name, inputShape: inputShape)
      for layer in layers {
        try network.add(layer.name, layer.operation, layer.inputs, aliases: layer.aliases)
      }
      return network
    }
  }

  private struct LayerDescription: Codable, Hashable, Sendable {
    let name: String
    let aliases: [String]
    let operation: any LayerOperation
    let inputs: [Int]

    init(_ layer: Layer) {
      name = layer.name
      aliases = layer.aliases
      operation = layer.operation
      inputs = layer.inputs
    }

    private enum CodingKeys: String, CodingKey {
      case name, aliases, inputs, operation, settings
    }

    init(from decoder: any Decoder) throws {
      let fields = try decoder.container(keyedBy: CodingKeys.self)
      name = try fields.decode(String.self, forKey: .name)
      aliases = try fields.decode([String].self, forKey: .aliases)
      inputs = try fields.decode([Int].self, forKey: .inputs)
      let typeName = try fields.decode(String.self, forKey: .operation)
      guard let type = OperationRegistry.byName[typeName] else {
        throw DecodingError.dataCorruptedError(
          forKey: .operation, in: fields, debugDescription: "unknown operation \(typeName)")
      }
      operation = try type.init(from: fields.superDecoder(forKey: .settings))
    }

    func encode(to encoder: any Encoder) throws {
      var fields = encoder.container(keyedBy: CodingKeys.self)
      try fields.encode(name, forKey: .name)
      try fields.encode(aliases, forKey: .aliases)
      try fields.encode(inputs, forKey: .inputs)
      try fields.encode(OperationRegistry.name(of: type(of: operation)), forKey: .operation)
      try operation.encode(to: fields.superEncoder(forKey: .settings))
    }

    func hash(into hasher: inout Hasher) {
      hasher.combine(name)
    }

    static func == (a: LayerDescription, b: LayerDescription) -> Bool {
      a.name == b.name && a.aliases == b.aliases && a.inputs == b.inputs
        && AnyHashable(a.operation) == AnyHashable(b.operation)
    }
  }
}
