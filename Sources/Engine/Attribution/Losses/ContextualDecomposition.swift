import Autodiff
import Kernels
import Networks

/// Contextual decomposition (Murdoch et al., 2018; Singh et al., 2019): splits logits into the contribution of an image
/// region and the contribution of the rest. Linear layers are applied to both parts of their input, and the bias is
/// distributed in proportion to their magnitudes. ReLU turns the region's part a and the rest b into relu(a) and relu(a
/// + b) - relu(a). Max-pooling takes both parts from the position at which their sum is largest.
package struct ContextualDecomposition {
  /// A small number that is added to magnitudes, so that a bias is divided equally between values near zero and no
  /// gradient overflows.
  private static let epsilon: Float = 1e-10

  private let network: Network
  private let parameters: Parameters

  /// - Parameter network: must not have an unsupported layer (`unsupportedLayer`).
  package init(_ network: Network, _ parameters: Parameters) {
    self.network = network
    self.parameters = parameters
  }

  /// Returns the name and operation of the first layer that has no decomposition rule, or `nil` if the network can be
  /// decomposed.
  package static func unsupportedLayer(of network: Network) -> String? {
    let unsupported = network.layers.first { layer in
      switch layer.operation {
      case is Convolution, is Dense, is MaxPool, is AveragePool, is Reshaping, is Dropout, is Concatenation,
        is BatchNormalization:
        false
      case let activation as Activation: activation != .relu
      case let arithmetic as Arithmetic: arithmetic != .add
      default: true
      }
    }
    guard let unsupported else { return nil }
    return "`\(unsupported.name)` (\(unsupported.operation.summary))"
  }

  /// Computes the contributions of the region (batch x height x width x 1, between 0 and 1) and of the rest. The
  /// region's part of a pixel is its difference from `background`.
  package func logits(_ images: Tensor, region: Tensor, background: Float = -1) -> (region: Tensor, rest: Tensor) {
    let blank = network.normalized(Tensor(repeating: background, images.shape))
    let images = network.normalized(images)
    let inside = (images - blank) * region
    // The two parts of each layer's output, by layer index. -1 stands for the images.
    var results = [-1: (inside, images - inside)]
    for (index, layer) in network.layers.enumerated() {
      let inputs = layer.inputs.compactMap { results[$0] }
      let weights = layer.parameterDeclarations.map { parameters[$0.name] }
      results[index] = decompose(layer.operation, inputs.map(\.0), inputs.map(\.1), weights)
    }
    guard let logits = results[network.layers.count - 1] else { preconditionFailure("\(network.name) has no layers") }
    return logits
  }

  private func decompose(
    _ operation: any LayerOperation, _ region: [Tensor], _ rest: [Tensor], _ weights: [Tensor]
  ) -> (Tensor, Tensor) {
    let context = ForwardContext()
    switch operation {
    case var convolution as Convolution:
      convolution.hasBias = false
      let bias = weights.count > 1 ? weights[1] : nil
      return distributeBias(bias, convolution(region, weights, context), convolution(rest, weights, context))
    case var dense as Dense:
      dense.hasBias = false
      let bias = weights.count > 1 ? weights[1] : nil
      return distributeBias(bias, dense(region, weights, context), dense(rest, weights, context))
    case let normalization as BatchNormalization:
      let (factor, offset) = normalization.affine(from: weights)
      return distributeBias(offset, region[0] * factor, rest[0] * factor)
    case is Activation:
      let regionOutput = relu(region[0])
      return (regionOutput, relu(region[0] + rest[0]) - regionOutput)
    case let pool as MaxPool:
      let parts = maxPoolBySum([region[0], rest[0]], window: pool.window)
      return (parts[0], parts[1])
    default: return (operation(region, weights, context), operation(rest, weights, context))
    }
  }

  /// Adds a bias to the two parts of a linear layer's output, in proportion to their magnitudes.
  private func distributeBias(_ bias: Tensor?, _ region: Tensor, _ rest: Tensor) -> (Tensor, Tensor) {
    guard let bias else { return (region, rest) }
    let magnitudes = [region, rest].map { abs($0) + Self.epsilon }
    let fraction = magnitudes[0] / (magnitudes[0] + magnitudes[1])
    return (region + fraction * bias, rest + (1 - fraction) * bias)
  }
}

/// CDEP (Rieger et al., 2020): the mean over samples and classes of exp(a) / (exp(a) + exp(b)), in which a is the
/// contribution of the irrelevant region to a logit, and b is the contribution of the rest.
package struct CDEPLoss: ExplanationLoss, NamedLoss {
  package static let name = "cdep"
  package static let defaultWeight = 100.0
  package static let title = "CDEP loss"

  package static let reference: String? =
    "Rieger, L., Singh, C., Murdoch, W. J., Yu, B. (2020). Interpretations are useful: Penalizing "
    + "explanations to align neural networks with prior knowledge. ICML, 8116–8126."

  package static let definition =
    "the mean over logits of exp(a) / (exp(a) + exp(b)), with a the contribution of the pixels outside the mask to a "
    + "logit by contextual decomposition, and b that of the other pixels"

  /// The value of a blank pixel; black by default.
  package var background: Float = -1

  package init() {}

  package static func unsupportedLayer(of network: Network) -> String? {
    ContextualDecomposition.unsupportedLayer(of: network)
  }

  package func callAsFunction(_ batch: TrainingBatch, _ criterion: any ClassificationLoss, _ loss: Tensor) -> Tensor {
    let parts = ContextualDecomposition(batch.model.network, batch.model.parameters)
      .logits(batch.images.detached, region: batch.irrelevantPixels, background: background)
    return batch.zeroingSamplesWithoutMask(sigmoid(parts.region - parts.rest)).mean()
  }
}
