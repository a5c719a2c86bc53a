import Kernels

extension TorchDevice {
  package func gather(_ x: Buffer, at indices: any DeviceMemory, in axis: IndexedAxis, count: Int) -> Buffer {
    let x = contiguous(tensor(of: x))
    let indices = tensor(of: indices)
    // This operator is much faster on CPUs, but works only for a single axis.
    if axis.outer == 1, axis.inner == 1 {
      return buffer(
        call(
          "aten::index_select", .tensor(view(x, [axis.size])), .integer(0), .tensor(view(indices, [count])),
          sizes: [count]))
    }
    let sizes = [axis.outer, count / (axis.outer * axis.inner), axis.inner]
    return buffer(
      call(
        "aten::gather", .tensor(view(x, axis.sizes)), .integer(1), .tensor(view(indices, sizes)), .bool(false),
        sizes: sizes))
  }

  package func scatterAdd(_ x: Buffer, at indices: any DeviceMemory, in axis: IndexedAxis) -> Buffer {
    let sizes = [axis.outer, x.count / (axis.outer * axis.inner), axis.inner]
    return buffer(
      call(
        "aten::scatter_add_", .tensor(filled(0, axis.sizes)), .integer(1), .tensor(view(tensor(of: indices), sizes)),
        .tensor(reshaped(converted(tensor(of: x)), sizes)), sizes: axis.sizes))
  }

  package func argmax(_ x: Buffer, rowLength: Int) -> any DeviceMemory {
    call("aten::argmax", .tensor(rows(x, rowLength)), .some(.integer(1)), .bool(false), sizes: [x.count / rowLength])
  }

  package func concatenate(_ buffers: [Buffer], rowLengths: [Int]) -> Buffer {
    let parts = zip(buffers, rowLengths).map { reshaped(tensor(of: $0), [$0.count / $1, $1]) }
    let sizes = [parts[0].sizes[0], rowLengths.reduce(0, +)]
    return buffer(contiguous(call("aten::cat", .tensors(parts), .integer(1), sizes: sizes)))
  }

  package func joined(_ buffers: [Buffer]) -> Buffer {
    let parts = buffers.map { view(dense($0), [$0.count]) }
    return buffer(call("aten::cat", .tensors(parts), .integer(0), sizes: [buffers.reduce(0) { $0 + $1.count }]))
  }

  package func elements(of view: StridedView, in x: Buffer) -> Buffer {
    buffer(elements(of: view, in: tensor(of: x)))
  }

  package func add(_ values: Buffer, to x: Buffer, _ view: StridedView) -> Buffer {
    let result = copy(tensor(of: x), strides: nil)
    let (sums, target) = sums(of: values, at: view, in: result)
    return buffer(copy(subtract(target, sums, factor: -1, sizes: sums.sizes), to: target) ? result : result.invalidated)
  }

  package func scatter(_ values: Buffer, _ view: StridedView, count: Int) -> Buffer {
    let result = filled(0, [count])
    let (sums, target) = sums(of: values, at: view, in: result)
    return buffer(copy(sums, to: target) ? result : result.invalidated)
  }

  /// Returns the distinct elements of x that a view selects, and for each the sum of its values.
  private func sums(of values: Buffer, at view: StridedView, in x: TorchTensor) -> (TorchTensor, target: TorchTensor) {
    let repeatedAxes = view.sizes.indices.filter { view.strides[$0] == 0 }
    let sums = sum(values, from: Shape(view.sizes), to: Shape(view.sizes).withSizeOne(at: repeatedAxes))
    let axes = view.sizes.indices.filter { view.strides[$0] != 0 }
    let sizes = axes.map { view.sizes[$0] }
    let target = self.view(x, sizes, strides: axes.map { view.strides[$0] }, offset: view.offset)
    return (reshaped(tensor(of: sums), sizes), target)
  }
}

extension IndexedAxis {
  fileprivate var sizes: [Int] { [outer, size, inner] }
}
