import Kernels

extension Tensor {
  /// Repeats along axes that are missing or have size 1, by NumPy's rules.
  package func broadcast(to target: Shape) -> Tensor {
    guard target != shape else { return self }
    guard let view = StridedView(contiguous: shape.sizes).expanded(to: target.sizes) else {
      preconditionFailure("\(shape) does not broadcast to \(target)")
    }
    return result(Indexing.read(buffer, view), target) { cotangent, x, _ in cotangent.summed(to: x.shape) }
  }

  /// Sums to a shape that broadcasts to this one: the adjoint of broadcasting.
  package func summed(to target: Shape) -> Tensor {
    guard target != shape else { return self }
    guard let view = StridedView(contiguous: target.sizes).expanded(to: shape.sizes) else {
      preconditionFailure("\(shape) does not sum to \(target)")
    }
    return result(Indexing.sum(buffer, view, to: target), target) { cotangent, x, _ in
      cotangent.broadcast(to: x.shape)
    }
  }

  /// Returns the same elements in the same order with another shape, not copied.
  package func reshaped(_ target: Shape) -> Tensor {
    guard target != shape else { return self }
    precondition(target.count == shape.count, "\(shape) cannot be reshaped to \(target)")
    return result(buffer, target) { cotangent, x, _ in cotangent.reshaped(x.shape) }
  }

  /// Returns the elements at `indices`, counted in memory order, as a tensor of the given shape.
  package func gathered(at indices: ElementIndices, shape: Shape) -> Tensor {
    result(Indexing.gather(buffer, indices: indices), shape) { cotangent, x, _ in
      cotangent.scattered(to: indices, shape: x.shape)
    }
  }

  /// Returns one element of each row of a rows x columns tensor: shape [rows].
  package func gathered(columns: [Int]) -> Tensor {
    precondition(
      shape.rank == 2 && shape[0] == columns.count, "expected one column per row of \(shape), found \(columns.count)")
    precondition(
      columns.allSatisfy { $0 >= 0 && $0 < shape[1] }, "the columns \(columns) are out of range for \(shape)")
    let indices = columns.enumerated().map { $0.offset * shape[1] + $0.element }
    return gathered(at: ElementIndices(indices, for: buffer), shape: [columns.count])
  }

  /// Adds each element to a tensor of zeros at the index given for it: the adjoint of `gathered`.
  private func scattered(to indices: ElementIndices, shape: Shape) -> Tensor {
    result(Indexing.scatterAdd(buffer, indices: indices, count: shape.count), shape) { cotangent, x, _ in
      cotangent.gathered(at: indices, shape: x.shape)
    }
  }
}

/// Concatenates tensors along the last axis. All other axes must have the same sizes.
package func concatenated(_ tensors: [Tensor]) -> Tensor {
  let tensors = tensors.filter { $0.shape.sizes.last != 0 }
  precondition(
    !tensors.isEmpty && tensors.allSatisfy { $0.shape.sizes.dropLast() == tensors[0].shape.sizes.dropLast() },
    "\(tensors.map(\.shape)) cannot be concatenated")
  guard tensors.count > 1 else { return tensors[0] }
  let channels = tensors.map { $0.shape.sizes.last ?? 1 }
  let shape = Shape(tensors[0].shape.sizes.dropLast() + [channels.reduce(0, +)])
  let values = Indexing.concatenate(tensors.map(\.buffer), rowLengths: channels)
  return recorded(shape, values, from: tensors) { cotangent, _, _, needsGradient in
    var start = 0
    return zip(channels, needsGradient).map { channels, isNeeded -> Tensor? in
      defer { start += channels }
      return isNeeded ? cotangent.sliced(start..<start + channels) : nil
    }
  }
}
