import Kernels

// Operators on lists of tensors. Those of optimizers need the same order in memory for a parameter, its gradient and
// its state. PyTorch chose the gradient's order, so the others follow it.

extension TorchDevice {
  package func multiply(_ buffers: [Buffer], by factor: Buffer) -> [Buffer] {
    let products = copies(of: buffers.map(dense), as: .float32)
    let hasSucceeded = callInPlace(
      "aten::_foreach_mul_", overload: "Tensor", .tensors(products), .tensor(view(tensor(of: factor), [])))
    return results(products, if: hasSucceeded)
  }

  package func apply(_ step: AdamStep, to all: inout [AdamStep.Operands]) {
    let gradients = all.map { dense($0.gradient) }
    let parameters = copies(of: zip(all, gradients).map { laidOut($0.parameter, like: $1) }, as: .float32)
    let firstMoments = gradients.indices.map { unshared(&all[$0].firstMoment, like: gradients[$0]) }
    let secondMoments = gradients.indices.map { unshared(&all[$0].secondMoment, like: gradients[$0]) }
    // The corrections of the bias are part of the settings (Kingma and Ba, 2015, section 2), so that the number of the
    // step need not be written to the device. For this one, PyTorch corrects nothing.
    let numbers = [TorchTensor](repeating: constant(1e9), count: all.count)
    let correction = Double(step.inverseRootCorrection)
    let rate = Double(step.stepSize) / correction
    let decay = rate > 0 ? step.weightDecay * step.learningRate / rate : 0
    let hasSucceeded = callInPlace(
      "aten::_fused_adamw_", .tensors(parameters), .tensors(gradients), .tensors(firstMoments), .tensors(secondMoments),
      .tensors([]), .tensors(numbers), .double(rate), .double(Double(step.beta1)), .double(Double(step.beta2)),
      .double(decay), .double(Double(step.epsilon) / correction), .bool(false), .bool(false), .none, .none)
    let updated = [parameters, firstMoments, secondMoments].map { results($0, if: hasSucceeded) }
    for index in all.indices {
      all[index].parameter = updated[0][index]
      all[index].firstMoment = updated[1][index]
      all[index].secondMoment = updated[2][index]
    }
  }

  package func apply(_ step: SGDStep, to all: inout [SGDStep.Operands]) {
    let gradients = all.map { dense($0.gradient) }
    let parameters = copies(of: zip(all, gradients).map { laidOut($0.parameter, like: $1) }, as: .float32)
    let velocities = (step.momentum == 0 ? [] : Array(all.indices)).map { index in
      var velocity = all[index].velocity.take() ?? buffer(repeating: 0, count: gradients[index].count)
      return unshared(&velocity, like: gradients[index])
    }
    let hasSucceeded = callInPlace(
      "aten::_fused_sgd_", .tensors(parameters), .tensors(gradients), .tensors(velocities), .double(step.weightDecay),
      .double(step.momentum), .double(step.learningRate), .double(0), .bool(false), .bool(false), .bool(false), .none,
      .none)
    for (index, parameter) in results(parameters, if: hasSucceeded).enumerated() {
      all[index].parameter = parameter
    }
    for (index, velocity) in results(velocities, if: hasSucceeded).enumerated() {
      all[index].velocity = velocity
    }
  }

  /// The old values of tensors that an operator changes must not pass for its results.
  private func results(_ tensors: [TorchTensor], if hasSucceeded: Bool) -> [Buffer] {
    tensors.map { buffer(hasSucceeded ? $0 : $0.invalidated) }
  }

  func dense(_ buffer: Buffer) -> TorchTensor {
    let x = tensor(of: buffer)
    return x.isDense ? x : contiguous(x)
  }

  /// Returns the elements of a buffer with the sizes and strides of another tensor.
  private func laidOut(_ buffer: Buffer, like other: TorchTensor) -> TorchTensor {
    let x = reshaped(tensor(of: buffer), other.sizes)
    let isSame = x.sizes.indices.allSatisfy { x.sizes[$0] == 1 || x.strides[$0] == other.strides[$0] }
    return isSame ? x : copy(x, strides: other.strides)
  }

  /// Returns the same as `laidOut`, in memory that may be overwritten.
  private func unshared(_ buffer: inout Buffer, like other: TorchTensor) -> TorchTensor {
    let isShared = !isKnownUniquelyReferenced(&buffer)
    let x = laidOut(buffer, like: other)
    return isShared ? copy(x, strides: other.strides) : x
  }
}
