import Kernels

// Each pixel is a row of a matrix, as in `BatchNorm1d`. If the pixels were an image, CUDA would return the gradient of
// `channelAffine` with the channels first, and it would have to be copied.

extension TorchDevice {
  /// Batch normalization with a mean of 0 and a variance of 1, since it needs a single pass over memory.
  package func channelAffine(_ x: Buffer, scale: Buffer, offset: Buffer) -> Buffer {
    let statistics = [0, 1].map { buffer(constant($0, [scale.count])) }
    return normalization([x, scale, offset] + statistics, epsilon: 0).values
  }

  package func channelAffineGradient(
    _ cotangent: Buffer, x: Buffer, scale: Buffer?, channels: Int
  ) -> (x: Buffer?, scale: Buffer, offset: Buffer) {
    let zeros = Argument.some(.tensor(constant(0, [channels])))
    let ones = Argument.some(.tensor(constant(1, [channels])))
    // The CPU reads the running statistics, and CUDA requires the saved ones, so both are passed, as autograd does.
    let gradients = normalizationGradients(
      cotangent, x: rows(x, channels), scale: scale.map(perChannel) ?? ones, statistics: [zeros, ones, zeros, ones],
      isTraining: false, epsilon: 0, isNeeded: [scale != nil, true, true])
    // Both were requested.
    return (gradients[0], gradients[1]!, gradients[2]!)
  }

  /// - Parameter momentum: `nil` to normalize by the running statistics.
  func normalization(_ operands: [Buffer], epsilon: Float, momentum: Float? = nil) -> FusedResult {
    let channels = operands[1].count
    let x = rows(operands[0], channels)
    let parameters = operands[1...].map(perChannel)
    let isTraining = momentum != nil
    let results = call(
      "aten::native_batch_norm", .tensor(x), parameters[0], parameters[1], parameters[2], parameters[3],
      .bool(isTraining), .double(1 - Double(momentum ?? 1)), .double(Double(epsilon)), results: 3)
    // Outside of training, they are empty on the CPU, and CUDA still requires them for the gradient.
    let saved = results[1...].map { TorchTensor($0, on: self, sizes: [channels]) }
    let statistics = parameters[2...] + saved.map { .some(.tensor($0)) }
    let values = buffer(tensor(results[0], x.sizes))
    return FusedResult(values, statistics: isTraining ? saved.map(buffer) : []) { [self] cotangent, needsGradient in
      normalizationGradients(
        cotangent, x: x, scale: parameters[0], statistics: Array(statistics), isTraining: isTraining, epsilon: epsilon,
        isNeeded: Array(needsGradient[..<3]))
    }
  }

  /// - Parameter statistics: the running mean and variance, and the saved mean and inverse standard deviation.
  private func normalizationGradients(
    _ cotangent: Buffer, x: TorchTensor, scale: Argument, statistics: [Argument], isTraining: Bool, epsilon: Float,
    isNeeded: [Bool]
  ) -> [Buffer?] {
    let channels = x.sizes[1]
    let operands = promoted(rows(cotangent, channels), x)
    let gradients = call(
      "aten::native_batch_norm_backward", .tensor(operands[0]), .tensor(operands[1]), scale, statistics[0],
      statistics[1], statistics[2], statistics[3], .bool(isTraining), .double(Double(epsilon)), .bools(isNeeded),
      results: 3)
    return buffers(gradients, sizes: [x.sizes, [channels], [channels]], where: isNeeded)
  }

  /// Returns one value per channel as Float32 with a single axis, which PyTorch requires.
  func perChannel(_ x: Buffer) -> Argument {
    .some(.tensor(reshaped(contiguous(converted(tensor(of: x))), [x.count])))
  }

  package func channelMoments(_ x: Buffer, channels: Int) -> (mean: Buffer, variance: Buffer) {
    let results = call(
      "aten::batch_norm_update_stats", .tensor(converted(rows(x, channels))), .none, .none, .double(0), results: 2)
    let moments = results.map { buffer(tensor($0, [channels])) }
    return (moments[0], moments[1])
  }
}
