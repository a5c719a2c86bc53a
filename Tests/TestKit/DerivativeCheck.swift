import Autodiff
import Kernels
import Randomness

/// Compares derivatives of first and higher order with finite differences.
///
/// For a function f of several tensors, p0 = <f, c> with random weights c, p1 = <gradient of p0, u> with a random
/// direction u over all inputs, p2 likewise from p1, and so on. The gradient of each p is compared with five-point
/// central differences along random directions in each input. This detects any error up to the checked order, including
/// mixed derivatives, with probability 1.
package struct DerivativeCheck {
  package var maxOrder = 2

  /// The step of the finite differences; inputs change by up to two steps. The truncation error is proportional to the
  /// fourth power of the step, the Float32 rounding error to its inverse.
  package var step: Float = 1 / 32

  /// The maximum difference relative to the norm of the gradient.
  package var tolerance = 1e-3

  package var directionsPerInput = 2
  package var seed: UInt64 = 1

  package init(maxOrder: Int = 2, step: Float = 1 / 32, tolerance: Double = 1e-3) {
    self.maxOrder = maxOrder
    self.step = step
    self.tolerance = tolerance
  }

  /// Descriptions of all wrong derivatives.
  /// - Parameters:
  ///   - inputs: the point to differentiate at, at least two steps away from any discontinuity of the derivatives.
  ///   - function: deterministic, and smooth around the inputs.
  package func failures(at inputs: [Tensor], _ function: @escaping ([Tensor]) -> Tensor) -> [String] {
    var random = RandomGenerator(seed: seed)
    let weights = randomSigns(function(inputs).shape, &random)
    var scalar: ([Tensor]) -> Tensor = { (function($0) * weights).sum() }
    var found: [String] = []
    for order in 1...maxOrder {
      found += failures(of: scalar, order: order, at: inputs, &random)
      let previous = scalar
      let direction = inputs.map { randomSigns($0.shape, &random) }
      scalar = { points in
        let variables = points.map(\.requiringGradient)
        let gradients = gradient(of: previous(variables), wrt: variables)
        return zip(gradients, direction).map { ($0 * $1).sum() }.reduce(Tensor(0)) { $0 + $1 }
      }
    }
    return found
  }

  private func failures(
    of scalar: ([Tensor]) -> Tensor, order: Int, at inputs: [Tensor], _ random: inout RandomGenerator
  ) -> [String] {
    let variables = inputs.map(\.asVariable)
    let output = scalar(variables)
    let gradients = gradient(of: output, wrt: variables)
    let unrecorded = gradient(of: output, wrt: variables, isDifferentiable: false)
    var found: [String] = []
    for index in inputs.indices {
      let name = "order \(order), input \(index)"
      // Some operations have a faster kernel for this case, which rounds differently.
      if relativeError(unrecorded[index].array, gradients[index].array.map(Double.init)) > 1e-5 {
        found.append("\(name): differs without recording")
      }
      // With a single variable, the backward pass skips the gradients of the other inputs.
      var alone = inputs
      alone[index] = variables[index]
      let gradientAlone = gradient(of: scalar(alone), wrt: [variables[index]])[0]
      if relativeError(gradientAlone.array, gradients[index].array.map(Double.init)) > 1e-5 {
        found.append("\(name): differs when the other inputs are constants")
      }
      let norm = dotProduct(gradients[index].array, gradients[index].array).squareRoot()
      for _ in 0..<directionsPerInput {
        let direction = randomSigns(inputs[index].shape, &random)
        let analytic = dotProduct(gradients[index].array, direction.array)
        let numeric = finiteDifference(of: scalar, at: inputs, index, along: direction)
        if !(abs(analytic - numeric) <= tolerance * max(norm, 1e-3)) {
          found.append(
            "\(name): \(analytic) from automatic differentiation, \(numeric) from finite differences, norm \(norm)")
        }
      }
    }
    return found
  }

  private func finiteDifference(
    of scalar: ([Tensor]) -> Tensor, at inputs: [Tensor], _ index: Int, along direction: Tensor
  ) -> Double {
    func value(_ steps: Float) -> Double {
      var moved = inputs
      moved[index] = inputs[index] + direction * (steps * step)
      return Double(scalar(moved).scalar)
    }

    return (8 * (value(1) - value(-1)) - (value(2) - value(-2))) / (12 * Double(step))
  }

  /// A tensor of random signs, +1 and -1.
  private func randomSigns(_ shape: Shape, _ random: inout RandomGenerator) -> Tensor {
    Tensor(shape, (0..<shape.count).map { _ in random.next() & 1 == 0 ? 1 : -1 })
  }

  private func dotProduct(_ a: [Float], _ b: [Float]) -> Double {
    zip(a, b).reduce(0) { $0 + Double($1.0) * Double($1.1) }
  }
}
