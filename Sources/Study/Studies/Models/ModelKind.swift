import Files
import Foundation
import Images
import Networks

/// The network architecture of an arm, independent of the images' size and classes.
package enum ModelKind: Codable, Sendable, Equatable {
  case named(String)

  /// A network from an ONNX file, or from a list of layers in the study file.
  case described(Network.Description)

  /// The path of an ONNX file that has not been read, since the study file was parsed without reading other files.
  case file(String)

  /// Five convolutions, whose feature maps are as large as in VGG16's five blocks; trained from scratch.
  package static let compact = ModelKind.named("compact")

  package static let vgg16 = ModelKind.named("vgg16")

  /// The publications of all architectures.
  package static let references = Architecture.all.compactMap(\.reference)

  package var name: String {
    switch self {
    case .named(let name): name
    case .described(let description): description.name
    case .file(let path): URL(filePath: path).deletingPathExtension().lastPathComponent
    }
  }

  package var title: String { architecture?.summary ?? "the network \(name)" }

  /// Whether this is the name of an architecture that the program does not have.
  package var isUnknown: Bool {
    switch self {
    case .named: architecture == nil
    case .described, .file: false
    }
  }

  /// The built-in architecture; `nil` for networks from files, and for unknown names.
  var architecture: Architecture? {
    switch self {
    case .named(let name): Architecture(named: name)
    case .described, .file: nil
    }
  }

  /// The network for images of a format, with one logit per class.
  /// - Parameter layers: the layers whose class activation maps are used; empty for the network's default.
  /// - Throws: `NetworkError` or, for an invalid name in `layers`, `LayerNameError`.
  package func network(for format: ImageFormat, layers: [String] = []) throws -> Network {
    let classCount = format.classes.count
    var network: Network
    switch self {
    case .named:
      guard let architecture else { throw NetworkError("unknown model \(name)") }
      network = try architecture.network(
        imageHeight: format.height, imageWidth: format.width, imageChannels: format.channels, classCount: classCount)
    case .described(let description):
      network = try description.network(for: [format.height, format.width, description.channels])
        .replacingClassifier(classCount: classCount)
    case .file(let path): throw NetworkError("\(path): the file has not been read")
    }
    if let error = network.layerNameError(in: layers) { throw error }
    // The attribution layers are chosen once, since each forward pass needs them.
    network.attributionLayers = layers.isEmpty ? network.attributionLayers : layers
    guard network.attributionLayerIndex != nil else {
      throw NetworkError("\(network.name) has no layer with a spatial feature map; add a convolution")
    }
    return network
  }
}

extension Arm {
  /// Returns the network with its own head, for images of a format.
  /// - Throws: `NetworkError` or, for an invalid name in `targetLayers`, `LayerNameError`.
  func backbone(for format: ImageFormat) throws -> Network {
    var network = try model.network(for: format, layers: targetLayers)
    network.inputNormalization = inputNormalization
    return network
  }

  /// Returns the network with its own head.
  /// - Precondition: the arm was read by `StudyFile` with its files, or its trial has no `rejectionReason`.
  func validatedBackbone(for format: ImageFormat) -> Network {
    do {
      return try backbone(for: format)
    } catch {
      preconditionFailure("arm \(name) has not been validated: \(error)")
    }
  }

  /// The means and standard deviations that normalize the images; `nil` if images range from -1 to 1.
  package var preprocessingTitle: String? {
    guard let normalization = inputNormalization, normalization != .inception else { return nil }

    func list(_ numbers: [Double]) -> String {
      numbers.map { "\($0)" }.joined(separator: ", ")
    }

    return
      """
      images normalized by the means \(list(normalization.mean)) and the standard deviations \
      \(list(normalization.standardDeviation))
      """
  }
}

extension Experiment {
  /// The networks of the arms, except those that depend on files that have not been read.
  private var backbones: [Network] { arms.compactMap { try? $0.backbone(for: source.format) } }

  /// Whether HiResCAM and Grad-CAM give the same map in all arms.
  package var hasIdenticalCAMs: Bool {
    let networks = backbones
    return !networks.isEmpty && networks.allSatisfy(\.hasIdenticalCAMs)
  }

  /// The size of maps that are too coarse to localize a region; `nil` if all arms have finer ones.
  package var coarseMapSize: (rows: Int, columns: Int)? {
    let sizes = backbones.flatMap { network in network.attributionLayers.compactMap { network.mapSize(ofLayer: $0) } }
    return sizes.first { min($0.rows, $0.columns) < 5 }
  }
}

/// An invalid name in a list of attribution layers, whose class activation maps are used.
package struct LayerNameError: Error, CustomStringConvertible {
  package let description: String
}

extension Network {
  func layerNameError(in names: [String]) -> LayerNameError? {
    for (index, name) in names.enumerated() {
      if names[..<index].contains(name) { return LayerNameError(description: "duplicate layer `\(name)`") }
      guard mapSize(ofLayer: name) == nil else { continue }
      let layers = availableAttributionLayers
      let maxCount = 24
      let rest = layers.count > maxCount ? " and others (`heatsweep layers \(self.name.shellWord)`)" : ""
      return LayerNameError(
        description: "\(self.name) has no layer `\(name)` with a feature map; its layers are "
          + layers.prefix(maxCount).joined(separator: ", ") + rest)
    }
    return nil
  }
}
