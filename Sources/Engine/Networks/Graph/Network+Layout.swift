import Kernels

extension Network {
  /// Everything about a network except its weights, as it is stored with a trained model.
  package struct Layout: Codable, Sendable {
    private let description: Description
    private let inputShape: [Int]
    private let attributionLayers: [String]
    private let settings: Settings

    package init(_ network: Network) {
      description = Description(network)
      inputShape = network.inputShape.sizes
      attributionLayers = network.attributionLayers
      settings = network.settings
    }

    /// - Throws: `NetworkError` if the layout is invalid, since it may come from an untrusted file.
    package func network() throws -> Network {
      guard inputShape.count == 3, inputShape.allSatisfy((1...8192).contains) else {
        throw NetworkError("\(description.name): invalid size of the images")
      }
      var network = try description.layers(for: Shape(inputShape))
      network.settings = settings
      network.attributionLayers = attributionLayers
      if let reason = network.rejectionReason { throw NetworkError("\(description.name): \(reason)") }
      return network
    }
  }

  /// A key that is equal for networks with equal layers and weights if and only if their outputs are equal.
  package var identity: String {
    let normalization = inputNormalization.map { "\($0.mean) \($0.standardDeviation)" } ?? ""
    let order = inputNormalization?.channelOrder == .bgr ? " bgr" : ""
    return "\(name) \(normalization)\(order) \(rounding.layerCount)\(rounding.format == .int16 ? " int16" : "")"
  }
}
