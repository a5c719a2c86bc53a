import Autodiff
import Kernels
import Networks

/// A trained network to be explained. Attribution methods use it to compute logits, activations and gradients.
package struct Explainer {
  package let network: Network

  /// The layer from whose activations `ClassActivationMap` methods compute maps.
  package let layer: String

  let parameters: Parameters

  /// - Parameter layer: a layer whose output has rows and columns; the first of `network.attributionLayers` if `nil`.
  package init(_ network: Network, _ parameters: Parameters, layer: String? = nil) {
    let layer = layer ?? network.attributionLayers[0]
    precondition(network.mapSize(ofLayer: layer) != nil, "\(network.name) has no layer \(layer) with pixels")
    self.network = network
    self.layer = layer
    self.parameters = parameters.requiringGradients(for: [])
  }

  package func outputs(_ images: Tensor) -> Network.Outputs {
    network(images, parameters, layers: [layer])
  }

  package func classLogits(_ images: Tensor, classes: [Int]) -> [Float] {
    network(images, parameters).logits.gathered(columns: classes).array
  }

  package func probabilities(_ images: Tensor, of target: Int) -> [Double] {
    let logits = network(images, parameters).logits
    let columns = [Int](repeating: target, count: logits.shape[0])
    return softmax(logits).gathered(columns: columns).array.map(Double.init)
  }

  package func inputGradient(_ images: Tensor, classes: [Int]) -> Tensor {
    let outputs = network(images, parameters, needsInputGradients: true)
    guard let variables = outputs.images else { preconditionFailure("input gradients were requested") }
    return outputs.classGradients(of: classes, wrt: [variables], isDifferentiable: false)[0]
  }
}
