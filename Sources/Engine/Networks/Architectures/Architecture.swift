import Kernels
import Registry
import Synchronization

/// An architecture that can be selected by name. To add one, write a file with everything about it, and add a line to
/// `builtIn`.
package struct Architecture: Sendable {
  package let name: String

  /// The name and the publication, such as `ResNet-18 (He et al., 2016)`.
  package let summary: String

  /// The publication: authors (year). Title. Journal. `nil` if there is none.
  package var reference: String?

  /// The repository with recommended pretrained weights on the Hugging Face Hub; `nil` if there is none.
  package var pretrainedWeights: String?

  /// The number of channels that images must have; `nil` for any. Gray images are repeated over the channels.
  var requiredChannels: Int? = 3

  /// The sides of images should be multiples of this number of pixels.
  package var sizeUnit = 32

  /// The size that a network was exported for, which may be the only one that it takes; `nil` for other networks.
  package var exportedSize: (rows: Int, columns: Int)?

  /// The sizes of a transformer, of which several may have the same name; `nil` for other networks.
  var configuration: TransformerConfiguration?

  let addLayers: @Sendable (_ network: inout Network, _ classCount: Int) throws -> Void

  /// Adds the head of a transformer; `nil` if `addLayers` adds the only possible head.
  var addPooledHead: (@Sendable (_ network: inout Network, GlobalPool, _ classCount: Int) throws -> Void)?

  /// Whether the head depends on a `GlobalPool`.
  package var hasGlobalPool: Bool { addPooledHead != nil }

  /// The architectures that the program adds.
  package static let registry = Registry<Architecture>()

  package static let all = builtIn + registry.elements

  private static let builtIn: [Architecture] = [
    compact,
    vgg16,
    resnet18,
    resnet34,
    resnet50,
    densenet121,
    mobilenetV2,
    efficientnetB0,
    efficientnetLite0,
    dinov2Small,
  ]
}

extension Architecture {
  /// Creates an architecture for any number of channels, which ends with global average pooling and a dense layer.
  package init(
    name: String, summary: String, reference: String?, addFeatures: @escaping @Sendable (inout Network) throws -> Void
  ) {
    self.init(
      name: name, summary: summary, reference: reference, requiredChannels: nil,
      addLayers: { network, classCount in
        try addFeatures(&network)
        try network.addClassifier("fc", classCount: classCount)
      })
  }

  /// Creates the architecture of a network that another program has exported.
  package init(name: String, exported: Network) {
    let description = Network.Description(exported)
    self.init(
      name: name, summary: name, requiredChannels: exported.imageChannels,
      exportedSize: (exported.imageHeight, exported.imageWidth),
      addLayers: { $0 = try description.network(for: $0.inputShape).replacingClassifier(classCount: $1) })
  }

  package init?(named name: String) {
    guard let known = Self.all.first(where: { $0.name == name }) else { return nil }
    self = known
  }

  /// The name of the same architecture in timm; `nil` if there is none.
  package var timmName: String? {
    guard let weights = pretrainedWeights, weights.hasPrefix("timm/") else { return nil }
    return String(weights.dropFirst("timm/".count).prefix { $0 != "." })
  }

  private struct NetworkKey: Hashable {
    let name: String
    let configuration: TransformerConfiguration?
    let imageSizes: [Int]
    let classCount: Int
    let globalPool: GlobalPool
  }

  /// A cache, since trials request networks often, and a transformer has hundreds of layers.
  private static let networks = Mutex<[NetworkKey: Network]>([:])

  package func network(
    imageHeight: Int, imageWidth: Int, imageChannels: Int, classCount: Int, globalPool: GlobalPool = .tokenAndAverage
  ) throws -> Network {
    let sizes = [imageHeight, imageWidth, requiredChannels ?? imageChannels]
    let key = NetworkKey(
      name: name, configuration: configuration, imageSizes: sizes, classCount: classCount, globalPool: globalPool)
    if let network = Self.networks.withLock({ $0[key] }) { return network }
    var network = Network(name: name, inputShape: Shape(sizes))
    network.isWholeModel = true
    try addLayers(&network, classCount)
    try addPooledHead?(&network, globalPool, classCount)
    Self.networks.withLock { [network] in $0[key] = network }
    return network
  }
}
