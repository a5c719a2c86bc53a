import Kernels

// Each pixel is a row of a matrix, as in `BatchNorm1d`. If the pixels were an image, CUDA would return the gradient of
// `channelAffine` with the channels first, and it would have to be copied.

extension TorchDevice {
  /// Batch normalization with a mean of 0 and a variance of 1, since it needs a single pass over memory.
  package func channelAffine(_ x: Buffer, scale: Buffer, offset: Buffer) -> Buffer {
    let zeros = buffer(constant(0, [scale.count]))
    let ones = buffer(constant(1, [scale.count]))
    return normalize(x, mean: zeros, variance: ones, scale: scale, shift: offset, epsilon: 0)
  }

  package func normalize(
    _ x: Buffer, mean: Buffer, variance: Buffer, scale: Buffer, shift: Buffer, epsilon: Float
  ) -> Buffer {
    let channels = scale.count
    let results = call(
      "aten::native_batch_norm", .tensor(rows(x, channels)), perChannel(scale), perChannel(shift), perChannel(mean),
      perChannel(variance), .bool(false), .double(0), .double(Double(epsilon)), results: 3)
    for statistic in results[1...] {
      delete(statistic)
    }
    return rows(results[0], x.count, channels)
  }

  package func normalizationGradient(
    _ cotangent: Buffer, x: Buffer, mean: Buffer, variance: Buffer, scale: Buffer, epsilon: Float
  ) -> (x: Buffer, scale: Buffer, shift: Buffer) {
    let channels = scale.count
    let inverseDeviation = apply(.inverseSquareRoot, to: apply(.affine(scale: 1, offset: epsilon), to: variance))
    let results = call(
      "aten::native_batch_norm_backward", .tensor(rows(cotangent, channels)), .tensor(rows(x, channels)),
      perChannel(scale), .none, .none, perChannel(mean), perChannel(inverseDeviation), .bool(true),
      .double(Double(epsilon)), .bools([true, true, true]), results: 3)
    let sums = results[1...].map { buffer(TorchTensor($0, on: self, sizes: [channels])) }
    return (rows(results[0], x.count, channels), sums[0], sums[1])
  }

  /// Returns one value per channel as a tensor with a single axis, which PyTorch requires.
  func perChannel(_ x: Buffer) -> Argument {
    .some(.tensor(view(contiguous(tensor(of: x)), [x.count])))
  }

  package func channelAffineGradient(
    _ cotangent: Buffer, x: Buffer, scale: Buffer?, channels: Int
  ) -> (x: Buffer?, scale: Buffer, offset: Buffer) {
    let zeros = Argument.some(.tensor(constant(0, [channels])))
    let ones = Argument.some(.tensor(constant(1, [channels])))
    // The CPU reads the running statistics, and CUDA requires the saved ones, so both are passed, as autograd does.
    let results = call(
      "aten::native_batch_norm_backward", .tensor(rows(cotangent, channels)), .tensor(rows(x, channels)),
      scale.map(perChannel) ?? ones, zeros, ones, zeros, ones, .bool(false), .double(0),
      .bools([scale != nil, true, true]), results: 3)
    if scale == nil { delete(results[0]) }
    let sums = results[1...].map { buffer(TorchTensor($0, on: self, sizes: [channels])) }
    return (scale == nil ? nil : rows(results[0], x.count, channels), sums[0], sums[1])
  }

  package func channelMoments(_ x: Buffer, channels: Int) -> (mean: Buffer, variance: Buffer) {
    let results = call(
      "aten::batch_norm_update_stats", .tensor(rows(x, channels)), .none, .none, .double(0), results: 2)
    let moments = results.map { buffer(TorchTensor($0, on: self, sizes: [channels])) }
    return (moments[0], moments[1])
  }
}
