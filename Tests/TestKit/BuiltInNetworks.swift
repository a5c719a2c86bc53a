import Networks

extension Network {
  /// The networks for the synthetic cardiac images: 105 x 135 pixels, four classes.
  package static let compact = builtIn("compact")

  package static let vgg16 = builtIn("vgg16")

  /// The layers of a network for the same images that takes a tenth of the time of `compact`. For tests of what
  /// surrounds the training, which do not depend on what a model learns.
  package static let lightLayers = [
    "conv 3x3x8 stride 3", "pool", "conv 3x3x16 padding 1", "pool", "conv 3x3x16 padding 1", "pool", "dense 16",
    "dense 4",
  ]

  package static let light: Network = {
    do {
      return try sequential("layers", inputShape: compact.inputShape, layers: lightLayers)
    } catch {
      preconditionFailure("\(error)")
    }
  }()

  /// A built-in architecture. The input must be large enough for it.
  package static func builtIn(
    _ name: String, height: Int = 105, width: Int = 135, channels: Int = 1, classCount: Int = 4
  ) -> Network {
    do {
      guard let architecture = Architecture(named: name) else { preconditionFailure("unknown architecture \(name)") }
      return try architecture.network(
        imageHeight: height, imageWidth: width, imageChannels: channels, classCount: classCount)
    } catch {
      preconditionFailure("\(error)")
    }
  }
}
