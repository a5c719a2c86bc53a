import Kernels

// Operations on each row, that is, along the last axis.

package func softmax(_ x: Tensor) -> Tensor {
  Softmax().record(x.shape, Rows.softmax(x.buffer, rowLength: x.shape.rowLength), from: [x])
}

private struct Softmax: DerivativeRule {
  func pullback(_ cotangent: consuming Tensor, inputs: [Tensor], output: Tensor, needsGradient: [Bool]) -> [Tensor?] {
    let shape = output.shape
    guard cotangent.requiresGradient || output.requiresGradient else {
      let values = Rows.softmaxGradient(takeBuffer(of: cotangent), output: output.buffer, rowLength: shape.rowLength)
      return [Tensor(shape, values)]
    }
    let product = cotangent * output
    return [product - output * product.sum(axes: [shape.rank - 1], keepingAxes: true)]
  }
}

extension Tensor {
  /// Subtracts the mean of each row and divides by the standard deviation; `epsilon` is added to the variance.
  package func standardizedRows(epsilon: Float) -> Tensor {
    let values = Rows.standardize(buffer, rowLength: shape.rowLength, epsilon: epsilon)
    return Standardize(epsilon: epsilon).record(shape, values, from: [self])
  }
}

private struct Standardize: DerivativeRule {
  let epsilon: Float

  func pullback(_ cotangent: consuming Tensor, inputs: [Tensor], output: Tensor, needsGradient: [Bool]) -> [Tensor?] {
    let x = inputs[0]
    let axes = [output.shape.rank - 1]
    guard cotangent.requiresGradient || x.requiresGradient else {
      let values = Rows.standardizeGradient(
        takeBuffer(of: cotangent), output: output.buffer, x: x.buffer, rowLength: x.shape.rowLength, epsilon: epsilon)
      return [Tensor(x.shape, values)]
    }
    let difference = x - x.mean(axes: axes, keepingAxes: true)
    let factor = inverseSquareRoot((difference * difference).mean(axes: axes, keepingAxes: true) + epsilon)
    let product = (cotangent * output).mean(axes: axes, keepingAxes: true)
    return [(cotangent - cotangent.mean(axes: axes, keepingAxes: true) - output * product) * factor]
  }
}

extension Shape {
  fileprivate var rowLength: Int { sizes.last ?? 1 }
}
