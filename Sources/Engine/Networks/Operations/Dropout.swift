import Autodiff
import Kernels
import Randomness

/// Dropout (Srivastava et al., 2014), which depends on the step's seed and the layer's name only.
package struct Dropout: LayerOperation {
  package var rate: Float

  package init(_ rate: Float) {
    self.rate = rate
  }

  package func outputShape(for inputs: [Shape]) throws -> Shape {
    guard inputs.count == 1, rate >= 0, rate < 1 else {
      throw NetworkError("expected one input, and a rate of at least 0 and below 1, found \(rate)")
    }
    return inputs[0]
  }

  package func callAsFunction(_ inputs: [Tensor], _ parameters: [Tensor], _ context: ForwardContext) -> Tensor {
    guard let training = context.training, rate > 0 else { return inputs[0] }
    var random = RandomGenerator(seed: RandomGenerator.derive(training.seed, "dropout", context.layerName))
    let shape = inputs[0].shape
    return inputs[0] * Tensor(shape, random.zeros(shape.count, probability: rate, otherwise: 1 / (1 - rate)))
  }

  package var summary: String { "dropout \(rate)" }

  package func onnxLayout(for inputs: [Shape]) -> ONNXLayout? {
    nil
  }

  package func onnxOperators(for inputs: [Shape], _ layout: ONNXLayout) -> [ONNXOperator] {
    [ONNXOperator("Dropout", constants: [.float(rate)])]
  }
}
