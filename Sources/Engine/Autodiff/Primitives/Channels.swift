import Kernels

// Operations on channels (the last axis), the building blocks of normalization.

func requireValuePerChannel(_ valuesShape: Shape, of shape: Shape) {
  precondition(
    valuesShape.rank == 1 && valuesShape[0] == shape.sizes.last,
    "expected a value per channel of \(shape), found the shape \(valuesShape)")
}

/// Computes relu(x + bias) in one pass, with a bias per channel.
package func biasRelu(_ x: Tensor, _ bias: Tensor) -> Tensor {
  requireValuePerChannel(bias.shape, of: x.shape)
  let values = ElementWise.addBiasRelu(x.buffer, bias.buffer)
  return recorded(x.shape, values, from: [x, bias]) { cotangent, inputs, output, needsGradient in
    let passed = gated(cotangent, by: output.buffer)
    return [passed, needsGradient[1] ? passed.summed(to: inputs[1].shape) : nil]
  }
}

extension Tensor {
  /// Adds a bias per channel, without a broadcast copy of it.
  package func addingBias(_ bias: Tensor) -> Tensor {
    requireValuePerChannel(bias.shape, of: shape)
    let values = ElementWise.addBias(buffer, bias.buffer)
    return recorded(shape, values, from: [self, bias]) { cotangent, inputs, _, needsGradient in
      [cotangent, needsGradient[1] ? cotangent.summed(to: inputs[1].shape) : nil]
    }
  }

  package func channelAffine(scale: Tensor, offset: Tensor? = nil) -> Tensor {
    requireValuePerChannel(scale.shape, of: shape)
    if let offset { requireValuePerChannel(offset.shape, of: shape) }
    let values = PerChannel.affine(buffer, scale: scale.buffer, offset: offset?.buffer)
    let inputs = [self, scale, offset].compactMap(\.self)
    return recorded(shape, values, from: inputs) { cotangent, inputs, _, needsGradient in
      channelAffineCotangents(cotangent, inputs: inputs, needsGradient: needsGradient)
    }
  }

  /// Computes `relu(channelAffine(scale: scale, offset: offset) + residual)` in one pass.
  package func channelAffineRelu(scale: Tensor, offset: Tensor, residual: Tensor? = nil) -> Tensor {
    requireValuePerChannel(scale.shape, of: shape)
    requireValuePerChannel(offset.shape, of: shape)
    if let residual { precondition(residual.shape == shape, "\(residual.shape) cannot be added to \(shape)") }
    let values = PerChannel.affine(
      buffer, scale: scale.buffer, offset: offset.buffer, adding: residual?.buffer, appliesRelu: true)
    return ChannelAffineRelu().record(shape, values, from: [self, scale, offset, residual].compactMap(\.self))
  }

  /// The mean and the variance over all pixels, each of shape [channels].
  package var channelMoments: (mean: Tensor, variance: Tensor) {
    let channels = shape.sizes.last ?? 1
    if let device = buffer.device { return channelMoments(on: device, channels: channels) }
    let (center, values) = PerChannel.moments(buffer, channels: channels)
    let moments = ChannelMoments(center: center).record([values.count], values, from: [self])
    // The moments are those of the differences x - center, since squares of large values would lose a small variance to
    // rounding.
    let meanDifference = moments.sliced(0..<channels)
    let meanSquare = moments.sliced(channels..<2 * channels)
    return (meanDifference + Tensor([channels], center), meanSquare - meanDifference * meanDifference)
  }

  /// A device computes both moments with a single operator.
  private func channelMoments(on device: any Device, channels: Int) -> (mean: Tensor, variance: Tensor) {
    let values = device.channelMoments(buffer, channels: channels)
    let mean = channelMean(values.mean)
    let variance = recorded([channels], values.variance, from: [self, mean]) { cotangent, inputs, _, _ in
      [inputs[0].cotangent(ofVariance: cotangent, mean: inputs[1]), nil]
    }
    return (mean, variance)
  }

  /// Records the mean of each channel, which a device has computed, as a function of this tensor.
  func channelMean(_ values: Buffer) -> Tensor {
    result(values, [values.count]) { cotangent, x, _ in
      (cotangent / Float(x.shape.count / cotangent.shape.count)).broadcast(to: x.shape)
    }
  }

  /// Returns the cotangent of this tensor from that of its channels' variance. The derivative of the variance with
  /// respect to the mean is 0, but second derivatives flow through the mean.
  func cotangent(ofVariance cotangent: Tensor, mean: Tensor) -> Tensor {
    let scale = cotangent * (2 / Float(shape.count / mean.shape.count))
    return channelAffine(scale: scale, offset: -(scale * mean))
  }
}

/// The cotangents of x, scale and offset for x * scale + offset; the offset is optional.
private func channelAffineCotangents(_ cotangent: Tensor, inputs: [Tensor], needsGradient: [Bool]) -> [Tensor?] {
  if let device = cotangent.buffer.device, needsGradient[0], needsGradient[1],
    !(inputs + [cotangent]).contains(where: \.requiresGradient)
  {
    let shape = inputs[1].shape
    let (x, scale, offset) = device.channelAffineGradient(
      cotangent.buffer, x: inputs[0].buffer, scale: inputs[1].buffer, channels: shape.count)
    return [x.map { Tensor(inputs[0].shape, $0) }, Tensor(shape, scale), Tensor(shape, offset)]
  }
  return [
    needsGradient[0] ? cotangent.channelAffine(scale: inputs[1]) : nil,
    needsGradient[1] ? channelDotProduct(cotangent, inputs[0]) : nil,
    inputs.count > 2 && needsGradient[2] ? channelSum(cotangent) : nil,
  ]
}

/// The sum of x * y over all pixels, per channel.
private func channelDotProduct(_ x: Tensor, _ y: Tensor) -> Tensor {
  let channels = x.shape.sizes.last ?? 1
  let sums = PerChannel.sumOfProducts(x.buffer, y.buffer, channels: channels)
  return recorded([channels], sums, from: [x, y]) { cotangent, inputs, _, needsGradient in
    [
      needsGradient[0] ? inputs[1].channelAffine(scale: cotangent) : nil,
      needsGradient[1] ? inputs[0].channelAffine(scale: cotangent) : nil,
    ]
  }
}

/// The sum over all pixels, per channel.
private func channelSum(_ x: Tensor) -> Tensor {
  let channels = x.shape.sizes.last ?? 1
  return x.result(PerChannel.sum(x.buffer, channels: channels), [channels]) { cotangent, x, _ in
    cotangent.broadcast(to: x.shape)
  }
}

/// The derivative of the mean of x - center over all pixels for each channel, followed by the mean of (x - center)^2.
private struct ChannelMoments: DerivativeRule {
  /// A constant near the mean of each channel. Subtracting it avoids cancellation, and does not change the variance.
  let center: Buffer

  func pullback(_ cotangent: Tensor, inputs: [Tensor], output: Tensor, needsGradient: [Bool]) -> [Tensor?] {
    let (scale, offset) = affineCoefficients(of: cotangent, pixels: inputs[0].shape.count / center.count)
    return [inputs[0].channelAffine(scale: scale, offset: offset)]
  }

  func pullback(
    _ cotangent: consuming Tensor, inputs: [Tensor], output: Tensor, addingTo accumulated: consuming Tensor
  ) -> Tensor {
    let (scale, offset) = affineCoefficients(of: cotangent, pixels: inputs[0].shape.count / center.count)
    let values = PerChannel.affine(
      inputs[0].buffer, scale: scale.buffer, offset: offset.buffer, adding: takeBuffer(of: accumulated))
    return Tensor(inputs[0].shape, values)
  }

  /// Returns the scale and offset that turn x into its cotangent. If m and s are the cotangents of the two means, the
  /// cotangent of x is (m + 2 s (x - center)) / pixels, which is linear in x.
  private func affineCoefficients(of cotangent: Tensor, pixels: Int) -> (scale: Tensor, offset: Tensor) {
    let channels = center.count
    let perPixel = cotangent / Float(pixels)
    let scale = perPixel.sliced(channels..<2 * channels) * 2
    return (scale, perPixel.sliced(0..<channels) - scale * Tensor([channels], center))
  }
}

/// The derivative of max(x * scale + offset + residual, 0); the residual is optional.
private struct ChannelAffineRelu: DerivativeRule {
  func pullback(_ cotangent: consuming Tensor, inputs: [Tensor], output: Tensor, needsGradient: [Bool]) -> [Tensor?] {
    let hasResidual = inputs.count > 3
    // One pass over memory computes the gradients of x, scale and offset if they are not differentiated again.
    if !needsGradient[..<3].contains(false), !cotangent.requiresGradient, !inputs.contains(where: \.requiresGradient) {
      let (x, scale, offset, residual) = PerChannel.affineReluGradient(
        takeBuffer(of: cotangent), output: output.buffer, x: inputs[0].buffer, scale: inputs[1].buffer,
        needsAddendGradient: needsGradient.count > 3 && needsGradient[3])
      return [Tensor(inputs[0].shape, x), Tensor(inputs[1].shape, scale), Tensor(inputs[2].shape, offset)]
        + (hasResidual ? [residual.map { Tensor(output.shape, $0) }] : [])
    }
    let passed = gated(cotangent, by: output.buffer)
    return channelAffineCotangents(passed, inputs: inputs, needsGradient: needsGradient) + (hasResidual ? [passed] : [])
  }
}
