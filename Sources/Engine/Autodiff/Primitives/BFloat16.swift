import Kernels

/// Returns the products of the matrices in the last two axes, after rounding their elements to bfloat16. The result has
/// no gradient.
///
/// Without instructions for bfloat16, the rounded elements are multiplied as Float32, which gives the same sums up to
/// their order.
/// - Parameter b: with the same leading axes as `a`.
package func bfloat16Product(_ a: Tensor, _ b: Tensor, transposesRight: Bool = false) -> Tensor {
  guard BFloat16Product.isFast, a.buffer.device == nil, b.buffer.device == nil else {
    return matrixProduct(a.roundedToBFloat16, b.roundedToBFloat16, transposesRight: transposesRight)
  }
  let rows = a.shape[a.shape.rank - 2]
  let inner = a.shape[a.shape.rank - 1]
  let columns = b.shape[b.shape.rank - (transposesRight ? 2 : 1)]
  let products = BFloat16Product.multiply(
    a.buffer, b.buffer, isTransposed: transposesRight, batch: a.shape.count / (rows * inner), rows: rows,
    columns: columns, inner: inner)
  return Tensor(Shape(a.shape.sizes.dropLast() + [columns]), products)
}

/// Applies dense layers to the last axis, with GELU between one layer and the next. The products are rounded as in
/// `bfloat16Product`, and the result has no gradient.
/// - Parameters:
///   - x: batch x any further axes x inputs.
///   - layers: at least one, each with a kernel of inputs x outputs.
package func bfloat16Dense(_ x: Tensor, layers: [(kernel: Tensor, bias: Tensor?)]) -> Tensor {
  let inputCount = x.shape[x.shape.rank - 1]
  let rowCount = x.shape.count / inputCount
  let shape = Shape(x.shape.sizes.dropLast() + [layers[layers.count - 1].kernel.shape[1]])
  guard BFloat16Product.isFast, x.buffer.device == nil, layers[0].kernel.buffer.device == nil else {
    var rows = x.reshaped([rowCount, inputCount])
    for (index, layer) in layers.enumerated() {
      let inputs = index == 0 ? rows : gelu(rows)
      rows = matrixProduct(inputs.roundedToBFloat16, layer.kernel.roundedToBFloat16, bias: layer.bias?.detached)
    }
    return rows.reshaped(shape)
  }
  let buffers = layers.map { ($0.kernel.buffer, $0.bias?.buffer) }
  return Tensor(shape, BFloat16Product.dense(x.buffer, batch: x.shape[0], rows: rowCount / x.shape[0], layers: buffers))
}

/// The derivative of `Tensor.converted`. `gradient` converts the cotangent where that is needed.
struct Conversion: DerivativeRule {
  func pullback(_ cotangent: Tensor, inputs: [Tensor], output: Tensor, needsGradient: [Bool]) -> [Tensor?] {
    [cotangent]
  }
}

extension Tensor {
  /// Returns the tensor in another format of its device, for mixed precision. In main memory, it stays Float32.
  package func converted(to format: FloatFormat) -> Tensor {
    let converted = buffer.converted(to: format)
    return converted === buffer ? self : Conversion().record(shape, converted, from: [self])
  }

  /// The nearest numbers with 8 significant bits, as Float32. The CPU uses Veltkamp's splitting.
  package var roundedToBFloat16: Tensor {
    guard buffer.device == nil else { return detached.converted(to: .bfloat16).converted(to: .float32) }
    let scaled = detached * 65537
    return scaled - (scaled - detached)
  }
}
