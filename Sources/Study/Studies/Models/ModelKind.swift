import Foundation
import Images
import Networks

/// The network architecture of an arm, independent of the images' size and classes.
package enum ModelKind: Codable, Sendable, Equatable {
  /// A built-in architecture. In a study from another version of the program, the name may be unknown.
  case named(String)

  /// A network from a file, or from a list of layers in the study file.
  case described(Network.Description)

  /// A vision transformer from the Hugging Face Hub or from a folder. `name` is the last component of its path.
  case transformer(name: String, TransformerConfiguration)

  /// A small network that is trained from scratch. Its five convolutions have the same feature-map sizes as the five
  /// blocks of VGG16.
  package static let compact = ModelKind.named("compact")

  /// The publication that introduced the architecture; `nil` if there is none.
  package var reference: String? { architecture?.reference }

  package var name: String {
    switch self {
    case .named(let name), .transformer(let name, _): name
    case .described(let description): description.name
    }
  }

  /// A phrase for reports, such as `the network vgg`.
  package var title: String { architecture?.summary ?? "the network \(name)" }

  /// Whether this is the name of an architecture that the program does not have.
  package var isUnknown: Bool { if case .named = self { architecture == nil } else { false } }

  /// The architecture; `nil` for ONNX files and lists of layers, and for unknown names.
  var architecture: Architecture? {
    switch self {
    case .named(let name): Architecture(named: name)
    case .transformer(let name, let configuration): Architecture(name: name, configuration: configuration)
    case .described: nil
    }
  }

  /// Whether the setting `global_pool` affects the model's head.
  package var hasGlobalPool: Bool { architecture?.hasGlobalPool == true }

  /// Returns the network for images of a format, with one logit per class.
  /// - Parameter layers: the layers whose class activation maps are used; empty for the network's default.
  /// - Throws: `NetworkError`, or `LayerNameError` for an invalid name in `layers`.
  package func network(for format: ImageFormat, layers: [String] = [], globalPool: GlobalPool = .tokenAndAverage) throws
    -> Network
  {
    let classCount = format.classes.count
    var network: Network
    switch self {
    case .named, .transformer:
      guard let architecture else { throw NetworkError("unknown model \(name)") }
      network = try architecture.network(
        imageHeight: format.height, imageWidth: format.width, imageChannels: format.channels, classCount: classCount,
        globalPool: globalPool)
    case .described(let description):
      network = try description.network(for: [format.height, format.width, description.channels])
        .replacingClassifier(classCount: classCount)
    }
    if let error = network.layerNameError(in: layers) { throw LayerNameError(description: error) }
    // Store the default layers too, so that forward passes do not have to search for them.
    network.attributionLayers = layers.isEmpty ? network.attributionLayers : layers
    guard network.attributionLayerIndex != nil else {
      throw NetworkError("\(network.name) has no layer with a spatial feature map; add a convolution")
    }
    return network
  }
}

extension TrainingSettings {
  /// Returns the base network for images of a format. It includes the original head, which mitigations may replace.
  package func backbone(for format: ImageFormat) throws -> Network {
    var network = try model.network(for: format, layers: targetLayers, globalPool: globalPool)
    network.inputNormalization = inputNormalization
    return network
  }

  /// A phrase for reports that gives the means and standard deviations of the input normalization; `nil` if pixels are
  /// simply scaled to -1...1.
  package var preprocessingDescription: String? {
    guard let normalization = inputNormalization, normalization != .inception else { return nil }
    let means = normalization.mean.map(\.description).joined(separator: ", ")
    let deviations = normalization.standardDeviation.map(\.description).joined(separator: ", ")
    let images = normalization.channelOrder == .rgb ? "images" : "BGR images"
    return "\(images) normalized by the means \(means) and the standard deviations \(deviations)"
  }
}

/// An invalid name in a list of target layers.
struct LayerNameError: Error, CustomStringConvertible {
  let description: String
}
