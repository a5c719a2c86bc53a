import Autodiff
import Kernels
import Statistics

extension LBFGS {
  /// The number of evaluations after which a device is asked whether they have lowered the value.
  private static let evaluationsPerReading = 20

  /// Minimizes a positive function of a vector.
  ///
  /// A line search would wait for a device after each evaluation. There, decisions are factors of 0 or 1 instead: a
  /// step that fails Armijo's condition is not taken, and shortens the next one. Its change of the gradient still
  /// enters the history, since the function is convex.
  static func minimum(
    from start: Tensor, maxIterations: Int, of function: (Tensor) -> (value: Tensor, gradient: Tensor)
  ) -> Tensor {
    guard start.buffer.device != nil else {
      let solution = minimum(from: start.array, maxIterations: maxIterations) { values -> Evaluation in
        let (value, gradient) = function(Tensor(start.shape, values))
        return (value.scalar, gradient.array)
      }
      return Tensor(start.shape, solution)
    }
    var point = start
    var (value, gradient) = function(point)
    // `weight` is 1 / curvature, or 0 for a step without positive curvature.
    var history: [(step: Tensor, change: Tensor, weight: Tensor)] = []
    var scale = Tensor(1)
    var length = Tensor(1)
    var lastValue = Float.infinity
    for evaluation in 1...maxIterations {
      var direction = -gradient
      var coefficients: [Tensor] = []
      for (step, change, weight) in history.reversed() {
        coefficients.append(dot(step, direction) * weight)
        direction = direction - change * coefficients[coefficients.count - 1]
      }
      direction = direction * scale
      for ((step, change, weight), coefficient) in zip(history, coefficients.reversed()) {
        direction = direction + step * (coefficient - dot(change, direction) * weight)
      }
      let step = direction * length
      let next = function(point + step)
      let change = next.gradient - gradient
      let curvature = dot(step, change)
      let isCurved = curvature.isBetween(1e-15, .infinity)
      let isFlat = 1 - isCurved
      history = history.suffix(historyLength - 1) + [(step, change, isCurved / (curvature * isCurved + isFlat))]
      scale = curvature * isCurved / (dot(change, change) + isFlat) + scale * isFlat
      let isTaken = (value + dot(gradient, step) * 1e-4 - next.value).isBetween(0, .infinity)
      let isRejected = 1 - isTaken
      point = point + step * isTaken
      value = next.value * isTaken + value * isRejected
      gradient = next.gradient * isTaken + gradient * isRejected
      length = isTaken + length * isRejected / 3
      guard evaluation.isMultiple(of: evaluationsPerReading) else { continue }
      let current = value.scalar
      // Also ends the search if the value is not a number.
      guard current < lastValue * (1 - 1e-6) else { break }
      lastValue = current
    }
    return point
  }

  private static func dot(_ a: Tensor, _ b: Tensor) -> Tensor {
    matrixProduct(a.reshaped([1, a.shape.count]), b.reshaped([b.shape.count, 1])).reshaped(.scalar)
  }
}
