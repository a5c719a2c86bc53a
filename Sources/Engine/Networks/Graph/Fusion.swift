import Autodiff
import Kernels

/// Layers that run in one pass over memory: a convolution, dense layer or normalization, and the layers after it if
/// nothing else uses the outputs in between. Any other layer is computed alone.
struct Fusion {
  var layerIndices: [Int]
  let network: Network
  let parameters: Parameters
  let context: ForwardContext
  let end: Int
  let keptLayers: Set<Int>

  let batchSize: Int

  /// The first layer that does not compute in mixed precision; `nil` if none does.
  let mixedEnd: Int?

  var lastLayerIndex: Int { layerIndices[layerIndices.count - 1] }

  private func parameters(of index: Int) -> [Tensor] {
    network.layers[index].parameterDeclarations.map { operand(parameters[$0.name], of: index) }
  }

  /// Adds the next layer if it has the given type, `fits` accepts it, and it is the only consumer of the last one.
  mutating func fuse<Kind: LayerOperation>(_: Kind.Type, where fits: (Kind, Int) -> Bool) -> Kind? {
    guard lastLayerIndex < end, !keptLayers.contains(lastLayerIndex), network.consumers[lastLayerIndex].count == 1
    else { return nil }
    let next = network.consumers[lastLayerIndex][0]
    guard next <= end, let operation = network.layers[next].operation as? Kind, fits(operation, next) else {
      return nil
    }
    layerIndices.append(next)
    return operation
  }

  private mutating func fuseRelu() -> Bool {
    fuse(Activation.self) { relu, _ in relu == .relu } != nil
  }

  /// Fuses the following layers as far as possible, and computes the output of the last one.
  mutating func compute(_ results: [Int: Tensor]) -> Tensor {
    let layer = network.layers[lastLayerIndex]
    let inputs = layer.inputs.map { input -> Tensor in
      guard let result = results[input] else { preconditionFailure("`\(layer.name)` precedes its input") }
      return operand(layer.keepsBatchSize ? result : result.repeated(batchSize), of: lastLayerIndex)
    }
    let isOnDevice = inputs[0].buffer.device != nil
    let weights = parameters(of: lastLayerIndex)
    let isRounded =
      lastLayerIndex < network.rounding.layerCount && mixedEnd == nil
      && !(inputs + weights).contains(where: \.requiresGradient)
    let format = isRounded ? network.rounding.format : .float32
    if format == .int16, (inputs + weights).allSatisfy({ $0.buffer.device == nil }),
      let result = (layer.operation as? any Int16Operation)?.int16Output(inputs, weights, shape: layer.shape)
    {
      return result
    }
    switch layer.operation {
    case is Dense where format == .bfloat16 && inputs[0].shape.rank > 2:
      return computeDenseInBFloat16(inputs[0])
    case let product as MatrixMultiplication where format == .bfloat16 && !product.transposesLeft:
      // The left operand is usually much smaller than the result.
      let left = product.scale.map { inputs[0] * $0 } ?? inputs[0]
      return bfloat16Product(left, inputs[1], transposesRight: product.transposesRight)
    case is LearnedTensor where isOnDevice: return weights[0].reshaped(Shape([1] + weights[0].shape.sizes))
    case let scores as MatrixMultiplication where isOnDevice:
      return computeAttention(scores, inputs, results) ?? scores(inputs, weights, context)
    case let scale as Arithmetic
    where (isRounded || isOnDevice) && scale.isPerChannel(.multiply)
      && weights[0].shape.count == inputs[0].shape.sizes.last:
      return inputs[0].channelAffine(scale: weights[0].reshaped([weights[0].shape.count]))
    case let convolution as Convolution: return compute(convolution, inputs[0], weights)
    case let dense as Dense where dense.hasBias && !isOnDevice && fuseRelu():
      return biasRelu(dense.product(inputs[0], weights[0]), weights[1])
    case let normalization as BatchNormalization:
      let x = inputs[0]
      // The other operand of a sum that follows the normalization.
      var residual: Tensor?
      let sum = fuse(Arithmetic.self) { [lastLayerIndex, network] sum, index in
        residual = network.layers[index].inputs.first { $0 != lastLayerIndex }.flatMap { results[$0] }
        return sum == .add && residual?.shape == x.shape
      }
      // The closure sets it even if it rejects the layer.
      if sum == nil { residual = nil }
      let appliesRelu = fuseRelu()
      if let output = normalization.outputOnDevice(x, weights, context, adding: residual, appliesRelu: appliesRelu) {
        return output
      }
      let (factor, offset) = normalization.affine(x, weights, context)
      guard appliesRelu else {
        let scaled = x.channelAffine(scale: factor, offset: offset)
        return residual.map { scaled + $0 } ?? scaled
      }
      if residual == nil, x.shape.rank == 4, let pool = fuse(MaxPool.self, where: { _, _ in true }) {
        return x.channelAffineReluMaxPool(scale: factor, offset: offset, window: pool.window)
      }
      return x.channelAffineRelu(scale: factor, offset: offset, residual: residual)
    case let shift as Arithmetic where shift.isPerChannel(.subtract) && inputs[0].shape.rank == 4:
      return computeStandardizedConvolution(inputs[0], mean: weights[0]) ?? shift(inputs, weights, context)
    default: return layer.operation(inputs, weights, context)
    }
  }

  /// Computes a dense layer, together with GELU and a second dense layer if these follow.
  private mutating func computeDenseInBFloat16(_ x: Tensor) -> Tensor {
    var indices = [lastLayerIndex]
    var fused = self
    let hasGELU = fused.fuse(Activation.self) { activation, _ in activation == Activation(.gelu) } != nil
    let second = fused.fuse(Dense.self) { [self] _, index in
      index < network.rounding.layerCount && !parameters(of: index).contains(where: \.requiresGradient)
    }
    if hasGELU, second != nil {
      self = fused
      indices.append(lastLayerIndex)
    }
    return bfloat16Dense(x, layers: indices.map(parameters(of:)).map { ($0[0], $0.dropFirst().first) })
  }

  /// Folds the subtraction of a mean and a scale into the weights of a 1 x 1 convolution; `nil` if none follows.
  private mutating func computeStandardizedConvolution(_ x: Tensor, mean: Tensor) -> Tensor? {
    var fused = self
    guard fused.fuse(Arithmetic.self, where: { scale, _ in scale.isPerChannel(.multiply) }) != nil else { return nil }
    let scale = parameters(of: fused.lastLayerIndex)[0]
    let convolution = fused.fuse(Convolution.self) { layer, _ in
      layer.window == Window(1) && layer.groups == 1 && layer.hasBias
    }
    let channels = x.shape[3]
    guard let convolution, mean.shape.count == channels, scale.shape.count == channels else { return nil }
    self = fused
    let weights = parameters(of: lastLayerIndex)
    let kernel = weights[0].reshaped([channels, convolution.filters]) * scale.reshaped([channels, 1])
    let bias = weights[1] - matrixProduct(mean.reshaped([1, channels]), kernel).reshaped(weights[1].shape)
    return compute(convolution, x, [kernel.reshaped(weights[0].shape), bias])
  }

  /// Folds normalization into the weights, and applies bias, ReLU and pooling while the output is in the CPU cache.
  private mutating func compute(_ convolution: Convolution, _ x: Tensor, _ weights: [Tensor]) -> Tensor {
    var kernel = weights[0]
    var bias = convolution.hasBias ? weights[1] : nil
    // On a device, folding would need more operators than it saves.
    let normalization = fuse(BatchNormalization.self) { [self] normalization, index in
      x.buffer.device == nil && !normalization.usesBatchStatistics(parameters(of: index), context)
    }
    if let normalization {
      let (factor, offset) = normalization.affine(from: parameters(of: lastLayerIndex))
      kernel = kernel.channelAffine(scale: factor)
      bias = bias.map { $0 * factor + offset } ?? offset
    }
    let window = convolution.window
    let groups = convolution.groups
    guard let bias, fuseRelu() else {
      return Autodiff.convolution(x, kernel, bias: bias, window: window, groups: groups)
    }
    let isPooled = fuse(MaxPool.self, where: { pool, _ in pool.window == Window(2, stride: 2) }) != nil
    return convolutionBiasRelu(x, kernel, bias, window: window, groups: groups, appliesMaxPool: isPooled)
  }
}

extension Arithmetic {
  /// Whether it applies a function to pixels or tokens and a number per channel, in this order.
  fileprivate func isPerChannel(_ function: Function) -> Bool {
    guard self.function == function, !isConstantFirst, let shape = constant?.shape else { return false }
    return shape.dropLast().allSatisfy { $0 == 1 }
  }
}
