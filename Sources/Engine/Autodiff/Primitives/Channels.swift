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

  /// Computes batch normalization on a device, optionally plus a residual and followed by ReLU. With `channelAffine`,
  /// both passes would need dozens of operations on a few numbers, for each of which the CPU has to call the device.
  /// - Parameter moments: `channelMoments`.
  package func normalized(
    on device: any Device, by moments: (mean: Tensor, variance: Tensor), scale: Tensor, shift: Tensor, epsilon: Float,
    adding residual: Tensor?, appliesRelu: Bool
  ) -> Tensor {
    var values = device.normalize(
      buffer, mean: moments.mean.buffer, variance: moments.variance.buffer, scale: scale.buffer, shift: shift.buffer,
      epsilon: epsilon)
    if let residual { values = device.apply(.add, to: values, residual.buffer) }
    if appliesRelu { values = device.apply(.relu, to: values) }
    let rule = Normalization(device: device, epsilon: epsilon, appliesRelu: appliesRelu)
    let inputs = [self, scale, shift, moments.mean, moments.variance, residual].compactMap(\.self)
    return rule.record(shape, values, from: inputs)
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
    let pixels = Float(shape.count / channels)
    let mean = result(values.mean, [channels]) { cotangent, x, _ in (cotangent / pixels).broadcast(to: x.shape) }
    // The derivative with respect to the mean is 0. It is an input since second derivatives flow through it.
    let variance = recorded([channels], values.variance, from: [self, mean]) { cotangent, inputs, _, _ in
      let scale = cotangent * (2 / pixels)
      return [inputs[0].channelAffine(scale: scale, offset: -(scale * inputs[1])), nil]
    }
    return (mean, variance)
  }
}

/// The cotangents of x, scale and offset for x * scale + offset; the offset is optional.
private func channelAffineCotangents(_ cotangent: Tensor, inputs: [Tensor], needsGradient: [Bool]) -> [Tensor?] {
  [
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

/// The derivative of batch normalization. The inputs are x, scale, shift, mean, variance and optionally a residual.
private struct Normalization: DerivativeRule {
  let device: any Device
  let epsilon: Float
  let appliesRelu: Bool

  func pullback(_ cotangent: Tensor, inputs: [Tensor], output: Tensor, needsGradient: [Bool]) -> [Tensor?] {
    let passed = appliesRelu ? gated(cotangent, by: output.buffer) : cotangent
    let hasResidual = inputs.count > 5
    return cotangents(passed, inputs, needsGradient) + (hasResidual ? [passed] : [])
  }

  private func cotangents(_ cotangent: Tensor, _ inputs: [Tensor], _ needsGradient: [Bool]) -> [Tensor?] {
    let x = inputs[0]
    let scale = inputs[1]
    let mean = inputs[3]
    let variance = inputs[4]
    let isDifferentiatedAgain = cotangent.requiresGradient || inputs.contains(where: \.requiresGradient)
    if !isDifferentiatedAgain, !needsGradient[..<5].contains(false) {
      // The gradient with respect to x includes what flows through its mean and variance.
      let gradients = device.normalizationGradient(
        cotangent.buffer, x: x.buffer, mean: mean.buffer, variance: variance.buffer, scale: scale.buffer,
        epsilon: epsilon)
      let scaleGradient = gradients.scale
      let shiftGradient = gradients.shift
      return [
        Tensor(x.shape, gradients.x), Tensor(scale.shape, scaleGradient), Tensor(scale.shape, shiftGradient), nil, nil,
      ]
    }
    let inverseDeviation = inverseSquareRoot(variance + epsilon)
    let factor = scale * inverseDeviation
    let xCotangent = needsGradient[0] ? cotangent.channelAffine(scale: factor) : nil
    guard needsGradient[1..<5].contains(true) else { return [xCotangent, nil, nil, nil, nil] }
    let sum = channelSum(cotangent)
    // The sum of cotangent * (x - mean).
    let product = channelDotProduct(cotangent, x) - sum * mean
    let scaleCotangent = product * inverseDeviation
    let varianceCotangent = scaleCotangent * factor * inverseDeviation
    return [xCotangent, scaleCotangent, sum, -(sum * factor), varianceCotangent * -0.5]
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
