import Kernels

extension Tensor {
  /// Returns a copy of the elements of a view, with the view's sizes.
  package func elements(of view: StridedView) -> Tensor {
    ReadView(view: view).record(Shape(view.sizes), Indexing.read(buffer, view), from: [self])
  }

  /// Adds this tensor to zeros at the elements of a view: the adjoint of `elements(of:)`.
  fileprivate func scattered(to view: StridedView, shape: Shape) -> Tensor {
    let values =
      buffer.device?.scatter(buffer, view, count: shape.count)
      ?? Indexing.add(buffer, to: takeBuffer(of: Tensor(repeating: 0, shape)), view)
    return result(values, shape) { cotangent, _, _ in cotangent.elements(of: view) }
  }

  /// Returns the tensor with its axes in another order (`permute` in PyTorch).
  package func permuted(_ axes: [Int]) -> Tensor {
    elements(of: StridedView(contiguous: shape.sizes).transposed(axes))
  }

  /// Returns the tensor with a border of a constant value: numbers of elements before and after each axis.
  package func padded(before: [Int], after: [Int], value: Float = 0) -> Tensor {
    let padded = Shape(shape.sizes.indices.map { before[$0] + shape[$0] + after[$0] })
    let strides = padded.strides
    let offset = zip(before, strides).map(*).reduce(0, +)
    let interior = StridedView(offset: offset, sizes: shape.sizes, strides: strides)
    let result = scattered(to: interior, shape: padded)
    guard value != 0 else { return result }
    // This mask is 1 in the interior and 0 in the border.
    let isInterior = Indexing.add(
      Buffer(repeating: 1, count: shape.count), to: Buffer(repeating: 0, count: padded.count), interior)
    // The border is selected instead of multiplied, since the value can be infinite. That happens in main memory, since
    // devices may select by multiplying.
    let border = ElementWise.select(
      Buffer(repeating: value, count: padded.count),
      wherePositive: ElementWise.affine(isInterior, scale: -1, offset: 1))
    return result + Tensor(padded, border)
  }

  /// - Parameter axis: the last one if `nil`.
  package func sliced(_ range: Range<Int>, axis: Int? = nil) -> Tensor {
    let axis = axis ?? shape.rank - 1
    guard range != 0..<shape[axis] else { return self }
    return elements(
      of: StridedView(contiguous: shape.sizes).sliced(axis: axis, from: range.lowerBound, count: range.count))
  }
}

/// The derivative of `elements(of:)`.
private struct ReadView: DerivativeRule {
  let view: StridedView

  func pullback(_ cotangent: Tensor, inputs: [Tensor], output: Tensor, needsGradient: [Bool]) -> [Tensor?] {
    // The adjoint of a permutation is its inverse, which is faster.
    if let inverse = view.inverse, view.count == inputs[0].shape.count {
      return [cotangent.elements(of: inverse).reshaped(inputs[0].shape)]
    }
    return [cotangent.scattered(to: view, shape: inputs[0].shape)]
  }

  func pullback(
    _ cotangent: consuming Tensor, inputs: [Tensor], output: Tensor, addingTo accumulated: consuming Tensor
  ) -> Tensor {
    Tensor(inputs[0].shape, Indexing.add(cotangent.buffer, to: takeBuffer(of: accumulated), view))
  }
}
