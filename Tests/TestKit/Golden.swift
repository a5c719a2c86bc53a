import Autodiff
import Foundation
import Kernels
import Networks

/// Test cases with expected results, computed in Float64 by a script in `scripts/golden/`.
package struct Golden<Case: Decodable>: Decodable {
  private let cases: [Case]

  /// Loads the test cases of a file.
  /// - Parameter bundle: the `Bundle.module` of the test target.
  package static func load(_ name: String, from bundle: Bundle) throws -> [Case] {
    let decoder = JSONDecoder()
    decoder.keyDecodingStrategy = .convertFromSnakeCase
    return try decoder.decode(Self.self, from: Data(contentsOf: goldenFile(name + ".json", in: bundle))).cases
  }
}

/// The URL of a file in the directory `Golden` of a test target.
package func goldenFile(_ name: String, in bundle: Bundle) throws -> URL {
  guard let url = bundle.url(forResource: name, withExtension: nil, subdirectory: "Golden") else {
    throw CocoaError(.fileNoSuchFile, userInfo: [NSFilePathErrorKey: name])
  }
  return url
}

/// An expected tensor, computed in Float64.
package struct GoldenTensor: Decodable, Sendable {
  package let shape: [Int]
  package let values: [Double]

  package init(shape: [Int], values: [Double]) {
    self.shape = shape
    self.values = values
  }
}

/// The maximum difference between two tensors, relative to the largest magnitude of the expected one; infinite if the
/// shapes differ or a value is NaN.
package func relativeError(_ tensor: Tensor, _ expected: GoldenTensor) -> Double {
  guard tensor.shape.sizes == expected.shape else { return .infinity }
  return relativeError(tensor.array, expected.values)
}

/// The maximum difference between two arrays, relative to the largest magnitude of the expected one.
package func relativeError(_ values: [Float], _ expected: [Double]) -> Double {
  guard values.count == expected.count else { return .infinity }
  let magnitude = expected.reduce(0) { max($0, abs($1)) }
  var largest = 0.0
  for (value, expected) in zip(values, expected) {
    let difference = abs(Double(value) - expected)
    guard difference.isFinite else { return .infinity }
    largest = max(largest, difference)
  }
  return largest == 0 ? 0 : largest / max(magnitude, Double(Float.leastNormalMagnitude))
}

/// A deterministic input tensor, so that golden files only store results. `scripts/golden/recipe.py` generates the same
/// tensors in Python.
///
/// The values are multiples of `scale` / 1024, plus `shift`. If `scale` and `shift` are sums of few powers of two, they
/// are exact in Float32 and Float64, and only the tested computation has rounding errors.
package struct TensorRecipe: Decodable, Sendable {
  package let shape: [Int]
  package let seed: Int
  package let scale: Double
  package let shift: Double

  package init(_ shape: [Int], seed: Int, scale: Double = 1, shift: Double = 0) {
    self.shape = shape
    self.seed = seed
    self.scale = scale
    self.shift = shift
  }

  /// Values from `shift - scale` to `shift + scale`, from a linear congruential generator in integer arithmetic.
  package var values: [Float] {
    var state = (seed * 7919 + 12345) % (1 << 31)
    return (0..<shape.reduce(1, *)).map { _ in
      state = (1_103_515_245 * state + 12345) % (1 << 31)
      return Float(Double((state >> 10) % 2049 - 1024) / 1024 * scale + shift)
    }
  }

  package var tensor: Tensor { Tensor(Shape(shape), values) }
}

/// A network in a golden file, small enough for finite differences. `scripts/golden/recipe.py` builds the same one in
/// PyTorch.
package struct TinyNetwork: Decodable, Sendable {
  private let imageHeight: Int
  private let imageWidth: Int
  private let imageChannels: Int
  private let blocks: [[Int]]
  private let hiddenUnits: Int
  private let classes: Int
  private let parameters: [NamedRecipe]
  private let images: TensorRecipe

  /// The true class of each image.
  package let labels: [Int]

  private struct NamedRecipe: Decodable {
    let name: String
    let recipe: TensorRecipe
  }

  /// The network, with layer names like VGG16. The last convolution is the target layer.
  package var network: Network {
    Self.sequential(blocks, [imageHeight, imageWidth, imageChannels], hiddenUnits, classes)
  }

  /// A VGG-style network whose target layer is the last convolution.
  package static func sequential(
    _ blocks: [[Int]], _ images: Shape, _ hiddenUnits: Int, _ classes: Int, name: String = "tiny"
  ) -> Network {
    do {
      var network = Network(name: name, inputShape: images)
      try network.addVGG(filters: blocks, hiddenUnits: hiddenUnits, classCount: classes) { block, layer in
        "block\(block + 1)_conv\(layer + 1)"
      }
      network.attributionLayers = ["block\(blocks.count)_conv\(blocks[blocks.count - 1].count)"]
      return network
    } catch {
      preconditionFailure("\(error)")
    }
  }

  package var weights: Parameters { Parameters(parameters.map { ($0.name, $0.recipe.tensor) }) }

  package var batch: Tensor { images.tensor }
}

extension Network.Outputs {
  package var predictedClasses: [Int] { logits.indicesOfRowMaxima.values.map { $0 % logits.shape[1] } }
}
