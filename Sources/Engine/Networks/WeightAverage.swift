import Autodiff
import Kernels

/// An exponential moving average of weights (Polyak and Juditsky, 1992). Step t, counted from 1, multiplies the average
/// by min(decay, (1 + t) / (10 + t)), as in TensorFlow, so that the initial weights do not dominate early on.
package struct WeightAverage {
  package let decay: Double

  /// The averaged weights by parameter name. At first, they are the initial weights.
  package var values: [String: Tensor]

  package init(decay: Double, values: [String: Tensor]) {
    self.decay = decay
    self.values = values
  }

  /// - Parameter step: counted from 1.
  package mutating func add(_ parameters: Parameters, step: Int) {
    let retained = Float(min(decay, Double(1 + step) / Double(10 + step)))
    for (name, average) in values {
      values[name] = average.movingAverage(adding: parameters[name], decay: retained)
    }
  }
}

extension Tensor {
  /// Returns self * decay + x * (1 - decay), as a constant.
  func movingAverage(adding x: Tensor, decay: Float) -> Tensor {
    precondition(x.shape == shape, "\(x.shape) cannot be averaged with \(shape)")
    return Tensor(shape, ElementWise.movingAverage(buffer, adding: x.buffer, decay: decay))
  }
}
