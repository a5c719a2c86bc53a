import Kernels

// Operators with NumPy's broadcasting.

extension Tensor {
  package static func + (a: Tensor, b: Tensor) -> Tensor {
    broadcasting(a, b, ElementWise.add) { cotangent, _, _, _ in [cotangent, cotangent] }
  }

  package static func - (a: Tensor, b: Tensor) -> Tensor {
    broadcasting(a, b, ElementWise.subtract) { cotangent, _, _, needsGradient in
      [cotangent, needsGradient[1] ? -cotangent : nil]
    }
  }

  package static func * (a: Tensor, b: Tensor) -> Tensor {
    broadcasting(a, b, ElementWise.multiply) { cotangent, inputs, _, needsGradient in
      [needsGradient[0] ? cotangent * inputs[1] : nil, needsGradient[1] ? cotangent * inputs[0] : nil]
    }
  }

  package static func / (a: Tensor, b: Tensor) -> Tensor {
    broadcasting(a, b, ElementWise.divide) { cotangent, inputs, output, needsGradient in
      let dividendCotangent = cotangent / inputs[1]
      return [dividendCotangent, needsGradient[1] ? -(dividendCotangent * output) : nil]
    }
  }

  package static prefix func - (x: Tensor) -> Tensor {
    affine(x, scale: -1)
  }

  package static func + (x: Tensor, c: Float) -> Tensor {
    affine(x, scale: 1, offset: c)
  }

  package static func - (x: Tensor, c: Float) -> Tensor {
    affine(x, scale: 1, offset: -c)
  }

  package static func - (c: Float, x: Tensor) -> Tensor {
    affine(x, scale: -1, offset: c)
  }

  package static func * (c: Float, x: Tensor) -> Tensor {
    affine(x, scale: c)
  }

  package static func * (x: Tensor, c: Float) -> Tensor {
    affine(x, scale: c)
  }

  package static func / (x: Tensor, c: Float) -> Tensor {
    affine(x, scale: 1 / c)
  }
}

private func broadcasting(
  _ a: Tensor, _ b: Tensor, _ function: (Buffer, Buffer) -> Buffer,
  pullback: @escaping (_ cotangent: Tensor, _ inputs: [Tensor], _ output: Tensor, _ needsGradient: [Bool]) -> [Tensor?]
) -> Tensor {
  guard let shape = Shape.broadcast(a.shape, b.shape) else {
    preconditionFailure("the shapes \(a.shape) and \(b.shape) do not broadcast")
  }
  let a = a.broadcast(to: shape)
  let b = b.broadcast(to: shape)
  return recorded(shape, function(a.buffer, b.buffer), from: [a, b], pullback: pullback)
}

/// Returns scale * x + offset.
private func affine(_ x: Tensor, scale: Float, offset: Float = 0) -> Tensor {
  x.result(ElementWise.affine(x.buffer, scale: scale, offset: offset)) { cotangent, _, _ in
    affine(cotangent, scale: scale)
  }
}

/// Multiplies `a` (rows x inner, or inner x rows if `transposesLeft`) by `b` (inner x columns, or columns x inner if
/// `transposesRight`). Axes before the last two are a batch of matrices; both operands must have the same.
/// - Parameter bias: added to each row of a single product.
package func matrixProduct(
  _ a: Tensor, _ b: Tensor, transposesLeft: Bool = false, transposesRight: Bool = false, bias: Tensor? = nil
) -> Tensor {
  if let bias { requireValuePerChannel(bias.shape, of: b.shape) }
  let batch = Array(a.shape.sizes.dropLast(2))
  let first = a.shape.rank - 2
  precondition(first >= 0 && batch == b.shape.sizes.dropLast(2), "\(a.shape) and \(b.shape) are not pairs of matrices")
  let (rows, inner) = transposesLeft ? (a.shape[first + 1], a.shape[first]) : (a.shape[first], a.shape[first + 1])
  let (innerRight, columns) =
    transposesRight ? (b.shape[first + 1], b.shape[first]) : (b.shape[first], b.shape[first + 1])
  precondition(inner == innerRight, "the inner sizes of \(a.shape) and \(b.shape) differ")
  let products = DenseProduct.multiply(
    a.buffer, isTransposed: transposesLeft, b.buffer, isTransposed: transposesRight, batch: batch.reduce(1, *),
    rows: rows, columns: columns, inner: inner, bias: bias?.buffer)
  let inputs = [a, b, bias].compactMap(\.self)
  return recorded(Shape(batch + [rows, columns]), products, from: inputs) { cotangent, inputs, _, needsGradient in
    let a = inputs[0]
    let b = inputs[1]
    // For C = A B with cotangent dC, dA = dC B^T and dB = A^T dC. If A or B is transposed, so is its cotangent.
    var cotangents: [Tensor?] = [nil, nil]
    if needsGradient[0] {
      cotangents[0] =
        transposesLeft
        ? matrixProduct(b, cotangent, transposesLeft: transposesRight, transposesRight: true)
        : matrixProduct(cotangent, b, transposesRight: !transposesRight)
    }
    if needsGradient[1] {
      cotangents[1] =
        transposesRight
        ? matrixProduct(cotangent, a, transposesLeft: true, transposesRight: transposesLeft)
        : matrixProduct(a, cotangent, transposesLeft: !transposesLeft)
    }
    if inputs.count > 2 { cotangents.append(needsGradient[2] ? cotangent.summed(to: inputs[2].shape) : nil) }
    return cotangents
  }
}
