import Kernels

extension TorchDevice {
  package func softmax(_ x: Buffer, rowLength: Int) -> Buffer {
    let x = rows(x, rowLength)
    return buffer(call("aten::_softmax", .tensor(x), .integer(1), .bool(false), sizes: x.sizes))
  }

  package func softmaxGradient(_ cotangent: Buffer, output: Buffer, rowLength: Int) -> Buffer {
    gradient("aten::_softmax_backward_data", cotangent, output: rows(output, rowLength))
  }

  func logSoftmax(_ x: Buffer, rowLength: Int) -> FusedResult {
    let x = converted(rows(x, rowLength))
    let output = call("aten::_log_softmax", .tensor(x), .integer(1), .bool(false), sizes: x.sizes)
    return FusedResult(buffer(output)) { [self] cotangent, _ in
      [gradient("aten::_log_softmax_backward_data", cotangent, output: output)]
    }
  }

  private func gradient(_ name: StaticString, _ cotangent: Buffer, output: TorchTensor) -> Buffer {
    let operands = promoted(rows(cotangent, output.sizes[1]), output)
    return buffer(
      call(
        name, .tensor(operands[0]), .tensor(operands[1]), .integer(1), .elementType(operands[0].elementType),
        sizes: output.sizes))
  }

  /// Computes in Float32, as PyTorch's `autocast` does.
  func layerNormalization(_ operands: [Buffer], rowLength: Int, epsilon: Float) -> FusedResult {
    let x = converted(rows(operands[0], rowLength))
    let isScaled = operands.count > 1
    let scale = isScaled ? perChannel(operands[1]) : .none
    let shift = isScaled ? perChannel(operands[2]) : .none
    let results = call(
      "aten::native_layer_norm", .tensor(x), .integers([rowLength]), scale, shift, .double(Double(epsilon)), results: 3)
    let statistics = results[1...].map(opaque)
    return FusedResult(buffer(tensor(results[0], x.sizes))) { [self] cotangent, needsGradient in
      let isNeeded = isScaled ? needsGradient : [true, false, false]
      let gradients = call(
        "aten::native_layer_norm_backward", .tensor(converted(rows(cotangent, rowLength))), .tensor(x),
        .integers([rowLength]), statistics[0], statistics[1], scale, shift, .bools(isNeeded), results: 3)
      return buffers(gradients, sizes: [x.sizes, [rowLength], [rowLength]], where: isNeeded)
    }
  }

  func rows(_ x: Buffer, _ rowLength: Int) -> TorchTensor {
    view(contiguous(tensor(of: x)), [x.count / rowLength, rowLength])
  }
}
