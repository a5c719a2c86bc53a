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
    let names = Array(values.keys)
    let averages = Array(values.values).movingAverages(adding: names.map { parameters[$0] }, decay: retained)
    values = Dictionary(uniqueKeysWithValues: zip(names, averages))
  }
}

extension [Tensor] {
  /// Returns average * decay + x * (1 - decay) for each of these averages, as constants.
  func movingAverages(adding values: [Tensor], decay: Float) -> [Tensor] {
    precondition(map(\.shape) == values.map(\.shape), "averages need the shapes of their values")
    let buffers = ElementWise.movingAverages(map(\.buffer), adding: values.map(\.buffer), decay: decay)
    return zip(self, buffers).map { Tensor($0.shape, $1) }
  }
}
