import Autodiff
import Kernels
import Networks
import TestKit
import Testing

/// Frozen layers in 16-bit integers.
@Suite struct RoundingTests {
  private static func network(_ name: String) throws -> Network {
    try #require(Architecture(named: name)).network(imageHeight: 84, imageWidth: 98, imageChannels: 3, classCount: 2)
  }

  @Test(arguments: ["dinov2_small", "resnet50", "densenet121", "efficientnet_b0"])
  func `features are near those in Float32, and do not depend on the batch`(name: String) throws {
    var network = try Self.network(name)
    let parameters = network.initialParameters(seed: 1)
    let images = TensorRecipe([3, 84, 98, 3], seed: 1).tensor
    let exact = network.output(of: network.headInputIndex, images, parameters).array
    network.round(to: .int16)
    let rounded = network.output(of: network.headInputIndex, images, parameters).array
    #expect((1e-6..<2e-3).contains(relativeError(rounded, exact.map(Double.init))))
    let alone = network.output(of: network.headInputIndex, images.sliced(2..<3, axis: 0), parameters).array
    #expect(alone == Array(rounded.suffix(alone.count)))
  }

  @Test func `gradients pass through rounded layers`() throws {
    var network = try Self.network("resnet50")
    let parameters = network.initialParameters(seed: 1)

    func inputGradient() throws -> [Float] {
      let outputs = network(TensorRecipe([1, 84, 98, 3], seed: 1).tensor, parameters, needsInputGradients: true)
      return gradient(of: outputs.logits.sum(), wrt: [try #require(outputs.images)])[0].array
    }

    let exact = try inputGradient()
    network.round(to: .int16)
    #expect(try inputGradient() == exact && exact.contains { $0 != 0 })
  }

  @Test(arguments: ["resnet18", "vgg16"]) func `networks that Winograd's algorithm suits stay in Float32`(name: String)
    throws
  {
    var network = try Self.network(name)
    network.round(to: .int16)
    #expect(network.rounding == (.float32, 0))
  }
}
