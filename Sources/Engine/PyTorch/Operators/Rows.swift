import Kernels

extension TorchDevice {
  package func softmax(_ x: Buffer, rowLength: Int) -> Buffer {
    let result = call("aten::_softmax", .tensor(rows(x, rowLength)), .integer(1), .bool(false), results: 1)
    return rows(result[0], x.count, rowLength)
  }

  package func softmaxGradient(_ cotangent: Buffer, output: Buffer, rowLength: Int) -> Buffer {
    let result = call(
      "aten::_softmax_backward_data", .tensor(rows(cotangent, rowLength)), .tensor(rows(output, rowLength)),
      .integer(1), .elementType(.float32), results: 1)
    return rows(result[0], output.count, rowLength)
  }

  package func standardize(_ x: Buffer, rowLength: Int, epsilon: Float) -> Buffer {
    let results = layerNormalization(rows(x, rowLength), epsilon)
    for statistic in results[1...] {
      delete(statistic)
    }
    return rows(results[0], x.count, rowLength)
  }

  package func standardizeGradient(_ cotangent: Buffer, x: Buffer, rowLength: Int, epsilon: Float) -> Buffer {
    let input = rows(x, rowLength)
    // The statistics are computed again, as on the CPU.
    let results = layerNormalization(input, epsilon)
    delete(results[0])
    let statistics = results[1...].map { TorchTensor($0, on: self, sizes: [x.count / rowLength, 1]) }
    let gradients = call(
      "aten::native_layer_norm_backward", .tensor(rows(cotangent, rowLength)), .tensor(input), .integers([rowLength]),
      .tensor(statistics[0]), .tensor(statistics[1]), .none, .none, .bools([true, false, false]), results: 3)
    for gradient in gradients[1...] {
      delete(gradient)
    }
    return rows(gradients[0], x.count, rowLength)
  }

  private func layerNormalization(_ x: TorchTensor, _ epsilon: Float) -> [TensorHandle?] {
    call(
      "aten::native_layer_norm", .tensor(x), .integers([x.sizes[1]]), .none, .none, .double(Double(epsilon)), results: 3
    )
  }

  func rows(_ x: Buffer, _ rowLength: Int) -> TorchTensor {
    view(contiguous(tensor(of: x)), [x.count / rowLength, rowLength])
  }

  func rows(_ handle: TensorHandle?, _ count: Int, _ rowLength: Int) -> Buffer {
    buffer(tensor(handle, [count / rowLength, rowLength]))
  }
}
