import Kernels

extension TorchDevice {
  package func apply(_ function: FusedFunction, to operands: [Buffer]) -> FusedResult? {
    switch function {
    case .silu: silu(operands[0])
    case .logSoftmax(let rowLength): logSoftmax(operands[0], rowLength: rowLength)
    case .layerNormalization(let rowLength, let epsilon):
      layerNormalization(operands, rowLength: rowLength, epsilon: epsilon)
    case .normalization(let epsilon): normalization(operands, epsilon: epsilon)
    case .batchNormalization(let epsilon, let momentum):
      // The unbiased variance of a single pixel is 0 / 0.
      operands[0].count > operands[1].count ? normalization(operands, epsilon: epsilon, momentum: momentum) : nil
    case .attention(let batch, let heads, let width, let scale):
      attention(operands.map { self.heads($0, [batch, heads, $0.count / (batch * heads * width), width]) }, scale)
    }
  }

  /// Returns the results that were requested from an operator. The others are undefined tensors.
  func buffers(_ handles: [TensorHandle?], sizes: [[Int]], where isRequested: [Bool]) -> [Buffer?] {
    handles.indices.map { index in
      if isRequested[index] { return buffer(tensor(handles[index], sizes[index])) }
      delete(handles[index])
      return nil
    }
  }

  /// The kernels of attention read the channels of a head as vectors of 8 elements.
  private func heads(_ x: Buffer, _ sizes: [Int]) -> TorchTensor {
    let x = reshaped(tensor(of: x), sizes)
    let isAligned =
      x.strides[3] == 1 && (0..<3).allSatisfy { sizes[$0] == 1 || x.strides[$0] > 0 && x.strides[$0] % 8 == 0 }
    return isAligned ? x : contiguous(x)
  }

  private func attention(_ operands: [TorchTensor], _ factor: Float) -> FusedResult? {
    let sizes = operands.map(\.sizes)
    let operands = promoted(operands[0], operands[1], operands[2]).map(Argument.tensor)
    let query = operands[0]
    let key = operands[1]
    let value = operands[2]
    let scale = Argument.some(.double(Double(factor)))
    guard type != .xpu, sizes[0][3].isMultiple(of: 8) else { return nil }
    // PyTorch knows for which GPUs it has kernels. The result is an integer, of which 0 stands for none.
    let choice = call(
      "aten::_fused_sdp_choice", query, key, value, .none, .double(0), .bool(false), scale, .bool(false), results: 1)
    guard choice[0] != nil else { return nil }
    let results =
      type == .cpu
      ? call(
        "aten::_scaled_dot_product_flash_attention_for_cpu", query, key, value, .double(0), .bool(false), .none, scale,
        results: 2)
      : call(
        "aten::_scaled_dot_product_efficient_attention", query, key, value, .none, .bool(true), .double(0),
        .bool(false), scale, results: 4)
    let output = tensor(results[0], sizes[0])
    let saved = results[1...].map(opaque)
    return FusedResult(buffer(output)) { [self] cotangent, _ in
      let cotangent = Argument.tensor(converted(heads(cotangent, sizes[0]), to: output.elementType))
      var noBias: TensorHandle?
      _ = library.undefinedTensor(&noBias)
      let bias = opaque(noBias)
      let isRequested = [true, true, true, false]
      let gradients =
        type == .cpu
        ? call(
          "aten::_scaled_dot_product_flash_attention_for_cpu_backward", cotangent, query, key, value, .tensor(output),
          saved[0], .double(0), .bool(false), .none, scale, results: 3)
        : call(
          "aten::_scaled_dot_product_efficient_attention_backward", cotangent, query, key, value, bias,
          .tensor(output), saved[0], saved[1], saved[2], .double(0), .bools(isRequested), .bool(false), scale,
          results: 4)
      return buffers(gradients, sizes: sizes, where: isRequested)
    }
  }
}
