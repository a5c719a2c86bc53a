import Foundation
import Kernels

// Functions of single elements. Their derivatives at a kink are the same as in PyTorch.

/// Returns the exponential of each element. It is vectorized only for tensors with more than two axes, for the reason
/// given for `sigmoid`.
package func exp(_ x: Tensor) -> Tensor {
  let values =
    if x.shape.rank > 2 {
      ElementWise.exp(x.buffer)
    } else {
      ElementWise.mapScalars(x.buffer, as: .exponential) { Foundation.exp($0) }
    }
  return x.result(values) { cotangent, _, output in cotangent * output }
}

/// Returns the natural logarithm of each element.
package func log(_ x: Tensor) -> Tensor {
  let values = ElementWise.mapScalars(x.buffer, as: .logarithm) { Foundation.log($0) }
  return x.result(values) { cotangent, x, _ in cotangent / x }
}

/// 1 / (1 + exp(-x)). Matrices, such as logits, use the C library's exponential, which is slower and more accurate.
/// Tensors with more axes, such as images, use a vectorized one that may differ in the last bits.
package func sigmoid(_ x: Tensor) -> Tensor {
  let values =
    if x.shape.rank > 2 {
      ElementWise.sigmoid(x.buffer)
    } else {
      ElementWise.mapScalars(x.buffer, as: .sigmoid) { 1 / (1 + Foundation.exp(-$0)) }
    }
  return x.result(values) { cotangent, _, output in cotangent * (output - output * output) }
}

package func inverseSquareRoot(_ x: Tensor) -> Tensor {
  let values = ElementWise.mapScalars(x.buffer, as: .inverseSquareRoot) { 1 / $0.squareRoot() }
  return x.result(values) { cotangent, _, output in cotangent * output * output * output * -0.5 }
}

/// Returns x to the power of a constant.
package func pow(_ x: Tensor, _ exponent: Float) -> Tensor {
  switch exponent {
  case 0: return Tensor(repeating: 1, x.shape)
  case 1: return x
  case 2: return x * x
  default:
    let values = ElementWise.mapScalars(x.buffer, as: .power(exponent)) { Foundation.pow($0, exponent) }
    return x.result(values) { cotangent, x, _ in cotangent * pow(x, exponent - 1) * exponent }
  }
}

package func erf(_ x: Tensor) -> Tensor {
  let values = ElementWise.mapScalars(x.buffer, as: .errorFunction) { Foundation.erf($0) }
  return x.result(values) { cotangent, x, _ in cotangent * exp(-(x * x)) * (2 / Float.pi.squareRoot()) }
}

package func gelu(_ x: Tensor) -> Tensor {
  GELU(derivative: 0)(x)
}

/// x Φ(x) (Hendrycks and Gimpel, 2016), with Φ the normal distribution function, or one of its derivatives.
private struct GELU: DerivativeRule {
  /// The order of the derivative; 0 for the function itself.
  let derivative: Int

  func callAsFunction(_ x: Tensor) -> Tensor {
    record(x.shape, ElementWise.gelu(x.buffer, derivative: derivative), from: [x])
  }

  func pullback(_ cotangent: consuming Tensor, inputs: [Tensor], output: Tensor, needsGradient: [Bool]) -> [Tensor?] {
    let x = inputs[0]
    guard cotangent.requiresGradient || x.requiresGradient else {
      return [Tensor(x.shape, ElementWise.gelu(x.buffer, derivative: derivative + 1, times: takeBuffer(of: cotangent)))]
    }
    return [cotangent * GELU(derivative: derivative + 1)(x)]
  }
}

/// Returns max(x, 0). The derivative at 0 is defined as 0.
package func relu(_ x: Tensor) -> Tensor {
  x.result(ElementWise.relu(x.buffer)) { cotangent, _, output in gated(cotangent, by: output.buffer) }
}

/// Returns x where a constant gate is positive, 0 elsewhere: the gradient of ReLU, with ReLU's output as the gate.
func gated(_ x: Tensor, by gate: Buffer) -> Tensor {
  x.result(ElementWise.select(x.buffer, wherePositive: gate)) { cotangent, _, _ in gated(cotangent, by: gate) }
}

/// Returns x clamped to `low`...`high`. The derivative at both bounds is defined as 0.
package func clip(_ x: Tensor, from low: Float, to high: Float) -> Tensor {
  x.result(ElementWise.clip(x.buffer, low, high)) { cotangent, _, output in
    // The gate is positive where x was not clamped.
    gated(cotangent, by: ElementWise.isBetween(output.buffer, low, high))
  }
}

/// The magnitude of each element. The derivative at 0 is defined as 0.
package func abs(_ x: Tensor) -> Tensor {
  x.requiresGradient ? relu(x) + relu(-x) : Tensor(x.shape, ElementWise.abs(x.buffer))
}

package func tanh(_ x: Tensor) -> Tensor {
  sigmoid(x * 2) * 2 - 1
}

/// Returns log(1 + exp(x)) for each element.
package func softplus(_ x: Tensor) -> Tensor {
  // exp(-|x|) cannot overflow.
  let positive = relu(x)
  return positive + log(exp(x - positive * 2) + 1)
}

/// Returns x where it is positive, otherwise x times a slope.
package func leakyRelu(_ x: Tensor, slope: Tensor) -> Tensor {
  x * slope + relu(x) * (1 - slope)
}

/// Returns x where it is positive, otherwise scale (exp(x) - 1).
package func elu(_ x: Tensor, scale: Float) -> Tensor {
  let positive = relu(x)
  return positive + (exp(x - positive) - 1) * scale
}

/// Returns x tanh(softplus(x)) for each element (Misra, 2020).
package func mish(_ x: Tensor) -> Tensor {
  // tanh(log(1 + e)) = e (e + 2) / (e (e + 2) + 2). It is 1 from x = 20 on, and e^2 overflows from x = 44 on.
  let exponential = exp(clip(x, from: -.greatestFiniteMagnitude, to: 20))
  let product = exponential * (exponential + 2)
  return x * product / (product + 2)
}

/// The larger of two elements, with broadcasting. Of equal ones, the gradient goes to the second.
package func maximum(_ a: Tensor, _ b: Tensor) -> Tensor {
  // The excess is positive where `a` is larger. It is 0 elsewhere, since gates must not be negative.
  let excess = relu(a.detached - b.detached)
  let a = a.broadcast(to: excess.shape)
  let b = b.broadcast(to: excess.shape)
  let isLarger = gated(Tensor(repeating: 1, excess.shape), by: excess.buffer)
  // Each element is selected, not computed: b + relu(a - b) would round it.
  return gated(a, by: isLarger.buffer) + gated(b, by: (1 - isLarger).buffer)
}
