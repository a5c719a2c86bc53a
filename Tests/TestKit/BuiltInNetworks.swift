import Networks

extension Network {
  /// The networks for the synthetic cardiac images: 105 x 135 pixels, four classes.
  package static let compact = builtIn("compact")

  package static let vgg16 = builtIn("vgg16")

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
