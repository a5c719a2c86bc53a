import Kernels

extension TorchDevice {
  package func gather(_ x: Buffer, at indices: any DeviceMemory, in axis: IndexedAxis, count: Int) -> Buffer {
    let x = contiguous(tensor(of: x))
    let indices = tensor(of: indices)
    // This operator is much faster on CPUs, but works only for a single axis.
    if axis.outer == 1, axis.inner == 1 {
      let result = call(
        "aten::index_select", .tensor(view(x, [axis.size])), .integer(0), .tensor(view(indices, [count])), results: 1)
      return buffer(TorchTensor(result[0], on: self, sizes: [count]))
    }
    let sizes = [axis.outer, count / (axis.outer * axis.inner), axis.inner]
    let result = call(
      "aten::gather", .tensor(view(x, axis.sizes)), .integer(1), .tensor(view(indices, sizes)), .bool(false),
      results: 1)
    return buffer(TorchTensor(result[0], on: self, sizes: sizes))
  }

  package func scatterAdd(_ x: Buffer, at indices: any DeviceMemory, in axis: IndexedAxis) -> Buffer {
    let x = contiguous(tensor(of: x))
    let indices = tensor(of: indices)
    let sizes = [axis.outer, x.count / (axis.outer * axis.inner), axis.inner]
    let result = call(
      "aten::scatter_add_", .tensor(filled(0, axis.sizes)), .integer(1), .tensor(view(indices, sizes)),
      .tensor(view(x, sizes)), results: 1)
    return buffer(TorchTensor(result[0], on: self, sizes: axis.sizes))
  }

  package func argmax(_ x: Buffer, rowLength: Int) -> any DeviceMemory {
    let rows = x.count / rowLength
    let result = call(
      "aten::argmax", .tensor(view(contiguous(tensor(of: x)), [rows, rowLength])), .some(.integer(1)), .bool(false),
      results: 1)
    return TorchTensor(result[0], on: self, sizes: [rows], .int64)
  }

  package func concatenate(_ buffers: [Buffer], rowLengths: [Int]) -> Buffer {
    let parts = zip(buffers, rowLengths).map { buffer, length in
      view(contiguous(tensor(of: buffer)), [buffer.count / length, length])
    }
    let result = call("aten::cat", .tensors(parts), .integer(1), results: 1)
    return buffer(contiguous(tensor(result[0], [parts[0].sizes[0], rowLengths.reduce(0, +)])))
  }

  package func elements(of view: StridedView, in x: Buffer) -> Buffer {
    buffer(self.view(contiguous(tensor(of: x)), view.sizes, strides: view.strides, offset: view.offset))
  }

  package func add(_ values: Buffer, to x: Buffer, _ view: StridedView) -> Buffer {
    let result = copy(contiguous(tensor(of: x)), strides: nil)
    // An element that the view repeats gets the sum of all its values.
    let repeatedAxes = view.sizes.indices.filter { view.strides[$0] == 0 }
    let sums = sum(values, from: Shape(view.sizes), to: Shape(view.sizes).withSizeOne(at: repeatedAxes))
    let axes = view.sizes.indices.filter { view.strides[$0] != 0 }
    let sizes = axes.map { view.sizes[$0] }
    let target = self.view(result, sizes, strides: axes.map { view.strides[$0] }, offset: view.offset)
    let total = subtract(target, self.view(contiguous(tensor(of: sums)), sizes), factor: -1, sizes: sizes)
    return buffer(copy(total, to: target) ? result : result.invalidated)
  }
}

extension IndexedAxis {
  fileprivate var sizes: [Int] { [outer, size, inner] }
}
