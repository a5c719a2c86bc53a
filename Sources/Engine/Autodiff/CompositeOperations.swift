import Kernels

extension Tensor {
  /// Sums over the given axes, or over all if `nil`. If `keepingAxes`, the summed axes remain with size 1.
  package func sum(axes: [Int]? = nil, keepingAxes: Bool = false) -> Tensor {
    let axes = axes ?? Array(0..<shape.rank)
    let sum = summed(to: shape.withSizeOne(at: axes))
    return keepingAxes ? sum : sum.reshaped(Shape(otherAxes(than: axes).map { shape[$0] }))
  }

  /// Averages over the given axes, or over all if `nil`. If `keepingAxes`, the averaged axes remain with size 1.
  package func mean(axes: [Int]? = nil, keepingAxes: Bool = false) -> Tensor {
    let axes = axes ?? Array(0..<shape.rank)
    let target = shape.withSizeOne(at: axes)
    let elementsPerSum = Float(shape.count) / Float(target.count)
    guard let device = buffer.device else { return sum(axes: axes, keepingAxes: keepingAxes) / elementsPerSum }
    let mean = result(device.mean(buffer, from: shape, to: target), target) { cotangent, x, _ in
      (cotangent / elementsPerSum).broadcast(to: x.shape)
    }
    return keepingAxes ? mean : mean.reshaped(Shape(otherAxes(than: axes).map { shape[$0] }))
  }

  /// The index of the first maximum of each row, that is, over all axes except the first.
  package var indicesOfRowMaxima: ElementIndices { Indexing.maxima(buffer, rowLength: shape.count / max(shape[0], 1)) }

  /// The maximum over the given axes, which remain with size 1. The gradient goes to the first of equal maxima.
  package func maximum(axes: [Int]) -> Tensor {
    let otherAxes = otherAxes(than: axes)
    let rowCount = otherAxes.reduce(1) { $0 * shape[$1] }
    let rows = permuted(otherAxes + axes).reshaped([rowCount, shape.count / max(1, rowCount)])
    return rows.maximumOfRows().reshaped(shape.withSizeOne(at: axes))
  }

  /// The maximum of each row, that is, over all axes except the first. The gradient goes to the first of equal maxima.
  package func maximumOfRows() -> Tensor {
    gathered(at: indicesOfRowMaxima, shape: [shape[0]])
  }

  private func otherAxes(than axes: [Int]) -> [Int] {
    shape.sizes.indices.filter { !axes.contains($0) }
  }

  /// Returns a constant tensor with 1 for each element between two numbers, and 0 for the others.
  package func isBetween(_ low: Float, _ high: Float) -> Tensor {
    Tensor(shape, ElementWise.isBetween(buffer, low, high))
  }

  /// Whether operations with the tensor can be omitted. `false` on a device, where reading would take longer.
  package var isKnownToBeZero: Bool { buffer.deviceMemory == nil && buffer.array.allSatisfy { $0 == 0 } }
}

/// The log-softmax of each row of a rows x columns tensor.
package func logSoftmax(_ x: Tensor) -> Tensor {
  precondition(x.shape.rank == 2, "log-softmax takes rows x columns, not \(x.shape)")
  return fused(.logSoftmax(rowLength: x.shape[1]), [x]) { operands in
    let x = operands[0]
    // The maximum is subtracted to avoid overflow. It is a constant, since the result does not depend on it.
    let shifted = x - x.detached.maximumOfRows().reshaped([x.shape[0], 1])
    return shifted - log(exp(shifted).sum(axes: [1], keepingAxes: true))
  }
}

extension [Tensor] {
  /// The sum of the tensors, added in their order. There must be at least one.
  package var total: Tensor { dropFirst().reduce(self[0], +) }
}
