import Autodiff
import Kernels
import Networks
import TestKit
import Testing

/// DINOv2 in bfloat16. `ModelExchangeTests` compare its features with those of timm.
@Suite struct TransformerTests {
  /// With 5 x 6 patches.
  private static func network() throws -> Network {
    try #require(Architecture(named: "dinov2_small"))
      .network(imageHeight: 70, imageWidth: 84, imageChannels: 3, classCount: 2)
  }

  private static var images: Tensor { TensorRecipe([3, 70, 84, 3], seed: 1).tensor }

  private static func cells(_ network: Network, _ parameters: Parameters, _ images: Tensor) throws -> [Float] {
    network.output(of: try #require(network.index(ofLayer: "patches")), images, parameters).array
  }

  @Test func `features in bfloat16 are near those in Float32`() throws {
    var network = try Self.network()
    let parameters = network.initialParameters(seed: 1)
    let exact = try Self.cells(network, parameters, Self.images)
    #expect(network.gainsFromBFloat16)
    network.bfloat16LayerCount = network.featureLayerIndex + 1
    let rounded = try Self.cells(network, parameters, Self.images)
    #expect((1e-4..<0.1).contains(relativeError(rounded, exact.map(Double.init))))
  }

  @Test(.enabled(if: BFloat16Product.isFast, "needs a CPU with instructions for bfloat16"))
  func `features in bfloat16 do not depend on the batch`() throws {
    var network = try Self.network()
    let parameters = network.initialParameters(seed: 1)
    network.bfloat16LayerCount = network.featureLayerIndex + 1
    let rounded = try Self.cells(network, parameters, Self.images)
    #expect(try Self.cells(network, parameters, Self.images.sliced(2..<3, axis: 0)) == Array(rounded.suffix(30 * 384)))
  }

  @Test(.enabled(if: BFloat16Product.isSupported, "requires AVX-512"), arguments: [false, true])
  func `products of oneDNN equal those of rounded numbers`(isTransposed: Bool) {
    let a = TensorRecipe([3, 17, 33], seed: 1, scale: 1.3).tensor
    let b = TensorRecipe(isTransposed ? [3, 21, 33] : [3, 33, 21], seed: 2, scale: 0.7).tensor
    let found = BFloat16Product.multiply(
      a.buffer, b.buffer, isTransposed: isTransposed, batch: 3, rows: 17, columns: 21, inner: 33)
    let expected = matrixProduct(a.roundedToBFloat16, b.roundedToBFloat16, transposesRight: isTransposed)
    #expect(relativeError(found.array, expected.array.map(Double.init)) < 1e-5)
    #expect(a.roundedToBFloat16.array.allSatisfy { $0.bitPattern & 0xFFFF == 0 })
  }

  @Test(.enabled(if: BFloat16Product.isSupported, "requires AVX-512"))
  func `dense layers of oneDNN equal those of rounded numbers`() {
    let x = TensorRecipe([3 * 17, 33], seed: 1, scale: 1.3).tensor
    let first = TensorRecipe([33, 70], seed: 2, scale: 0.3).tensor
    let bias = TensorRecipe([70], seed: 3, scale: 1).tensor
    let second = TensorRecipe([70, 21], seed: 4, scale: 0.3).tensor
    let hidden = matrixProduct(x.roundedToBFloat16, first.roundedToBFloat16, bias: bias)
    let one = BFloat16Product.dense(x.buffer, batch: 3, rows: 17, layers: [(first.buffer, bias.buffer)])
    #expect(relativeError(one.array, hidden.array.map(Double.init)) < 1e-5)
    let expected = matrixProduct(gelu(hidden).roundedToBFloat16, second.roundedToBFloat16)
    let two = BFloat16Product.dense(
      x.buffer, batch: 3, rows: 17, layers: [(first.buffer, bias.buffer), (second.buffer, nil)])
    // The two implementations of GELU round a few hidden values to neighboring numbers.
    #expect(relativeError(two.array, expected.array.map(Double.init)) < 2e-3)
  }
}
