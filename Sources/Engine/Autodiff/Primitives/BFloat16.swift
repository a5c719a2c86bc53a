import Kernels

/// Returns the products of the matrices in the last two axes, after rounding their elements to bfloat16. The result has
/// no gradient.
///
/// Without instructions for bfloat16, the rounded elements are multiplied as Float32, which gives the same sums up to
/// their order.
/// - Parameters:
///   - b: with the same leading axes as `a`, or one matrix for all, which is not transposed.
///   - bias: added to each row, if `b` is one matrix.
package func bfloat16Product(_ a: Tensor, _ b: Tensor, transposesRight: Bool = false, bias: Tensor? = nil) -> Tensor {
  let rows = a.shape[a.shape.rank - 2]
  let inner = a.shape[a.shape.rank - 1]
  let columns = b.shape[b.shape.rank - (transposesRight ? 2 : 1)]
  let shape = Shape(a.shape.sizes.dropLast() + [columns])
  guard BFloat16Product.isFast, a.buffer.device == nil, b.buffer.device == nil else {
    let left = b.shape.rank == 2 ? a.reshaped([a.shape.count / inner, inner]) : a
    return matrixProduct(
      left.roundedToBFloat16, b.roundedToBFloat16, transposesRight: transposesRight, bias: bias?.detached
    )
    .reshaped(shape)
  }
  let products = BFloat16Product.multiply(
    a.buffer, b.buffer, isTransposed: transposesRight, batch: a.shape.count / (rows * inner), rows: rows,
    columns: columns, inner: inner, bias: bias?.buffer)
  return Tensor(shape, products)
}

extension Tensor {
  /// The nearest numbers with 8 significant bits, by Veltkamp's splitting, which any device can compute.
  package var roundedToBFloat16: Tensor {
    let scaled = detached * 65537
    return scaled - (scaled - detached)
  }
}
