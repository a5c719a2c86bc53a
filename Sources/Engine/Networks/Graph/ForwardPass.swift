import Autodiff
import Kernels

extension Network {
  /// Receives the name of each layer that the current task computes, and the number of images. A layer that is fused
  /// with an earlier one is not named. It shows which work a cache has saved.
  @TaskLocal package static var layerObserver: (@Sendable (_ layer: String, _ imageCount: Int) -> Void)?

  package struct Outputs {
    /// The logits, batch x classes.
    package let logits: Tensor

    /// The input images, batch x height x width x channels, which require a gradient; `nil` unless input gradients were
    /// requested.
    package let images: Tensor?

    /// The names of the target layers; see `Network.attributionLayers`.
    package let attributionLayers: [String]

    /// The activations of each attribution layer, batch x rows x columns x channels, requiring a gradient.
    package var attributionActivations: [Tensor] { attributionLayers.compactMap { activationsByLayer[$0] } }

    /// The updated running statistics of batch normalization, by parameter name.
    package let runningStatistics: [(name: String, value: Tensor)]

    /// The means and variances that batch normalization computed from the batch. Attribution methods treat them as
    /// constants, so that a sample's gradient does not depend on the other samples.
    package let batchStatistics: [Tensor]

    fileprivate let activationsByLayer: [String: Tensor]
    fileprivate let network: Network

    /// - Parameter layer: an attribution layer, or one of the `layers` that the forward pass was called with.
    package func activations(of layer: String) -> Tensor {
      guard let activations = activationsByLayer[layer] else {
        preconditionFailure("the forward pass did not return the activations of \(layer)")
      }
      return activations
    }

    /// Returns where the rows and columns of `activations(of:)` lie in the images.
    package func mapGeometry(of layer: String) -> MapGeometry {
      guard let geometry = network.mapGeometry(ofLayer: layer) else {
        preconditionFailure("\(network.name) has no layer \(layer) with pixels")
      }
      return geometry
    }
  }

  /// - Parameter layers: layers whose activations are needed, in addition to the attribution layers.
  package func callAsFunction(
    _ images: Tensor, _ parameters: Parameters, layers: [String] = [], needsInputGradients: Bool = false,
    training: TrainingMode? = nil
  ) -> Outputs {
    let images = needsInputGradients ? images.requiringGradient : images
    return outputs(
      images, after: Self.imagesIndex, parameters, layers, images: needsInputGradients ? images : nil, training)
  }

  /// Returns the output of the last layer of a network that need not be a classifier.
  package func lastOutput(_ images: Tensor, _ parameters: Parameters) -> Tensor {
    output(of: layers.count - 1, images, parameters)
  }

  /// Runs the layers from the one after `start`, whose output is x, to the given one.
  package func output(
    of layer: Int, _ x: Tensor, after start: Int = Network.imagesIndex, _ parameters: Parameters
  ) -> Tensor {
    let count = x.shape[0]
    // Rounded products are so fast that the other layers matter, whose outputs should stay in the CPU cache. An image's
    // result then cannot depend on its batch either.
    guard start + 1 < rounding.layerCount, count > 1, x.buffer.device == nil else {
      return run(x, after: start, to: layer, parameters, exposing: [], ForwardContext())[layer] ?? x
    }
    let parts = Threads.map(count) { output(of: layer, x.sliced($0..<$0 + 1, axis: 0), after: start, parameters) }
    return concatenated(parts.map { $0.reshaped([1, $0.shape.count]) }).reshaped(
      Shape([count] + parts[0].shape.sizes.dropFirst()))
  }

  /// Runs the layers up to `featureLayerIndex`. If none of them is trained, their output can be cached.
  package func forwardFeatures(_ images: Tensor, _ parameters: Parameters) -> Tensor {
    featureLayerIndex < 0 ? images : output(of: featureLayerIndex, images, parameters)
  }

  /// Runs the remaining layers on the output of `forwardFeatures`.
  /// - Parameter layers: the later layers whose activations are needed, in addition to the attribution layers.
  package func forwardFromFeatures(
    _ features: Tensor, _ parameters: Parameters, layers: [String] = [], training: TrainingMode? = nil
  ) -> Outputs {
    outputs(features, after: featureLayerIndex, parameters, layers, images: nil, training)
  }

  /// Runs the layers between the output of `forwardFeatures` and the head, whose input is much smaller.
  package func headInput(fromFeatures features: Tensor, _ parameters: Parameters) -> Tensor {
    output(of: headInputIndex, features, after: featureLayerIndex, parameters)
  }

  /// Returns the input of the head as a function of a layer's activations, batch x rows x columns x channels.
  /// - Parameter x: the output of the layer `start`, which is not after `layer`.
  package func headInput(
    _ x: Tensor, after start: Int, _ parameters: Parameters, exposing layer: Int
  ) -> (input: Tensor, activations: Tensor) {
    let end = headInputIndex
    let results = run(x, after: start, to: end, parameters, exposing: [layer], ForwardContext())
    guard let input = results[end], let activations = results[layer] else {
      preconditionFailure("`\(layers[layer].name)` is not between the input and the head")
    }
    return (input, activations)
  }

  /// Runs the head. No class activation map can be computed from the result.
  package func forwardFromHeadInput(_ input: Tensor, _ parameters: Parameters, training: TrainingMode? = nil) -> Outputs
  {
    outputs(input, after: headInputIndex, parameters, [], images: nil, training)
  }

  /// Runs all layers after `start`, whose output is x.
  private func outputs(
    _ x: Tensor, after start: Int, _ parameters: Parameters, _ additionalLayers: [String], images: Tensor?,
    _ training: TrainingMode?
  ) -> Outputs {
    let context = ForwardContext(training)
    let requested = (attributionLayers + additionalLayers).map { name in
      guard let index = index(ofLayer: name) else {
        preconditionFailure("\(self.name) has no layer \(name) with pixels")
      }
      return (name: name, index: index)
    }
    let end = layers.count - 1
    let results = run(x, after: start, to: end, parameters, exposing: Set(requested.map(\.index)), context)
    guard let logits = results[end] else { preconditionFailure("\(name) has no layers") }
    let activations = requested.compactMap { name, index in results[index].map { (name, $0) } }
    return Outputs(
      logits: logits, images: images, attributionLayers: attributionLayers,
      runningStatistics: context.runningStatistics, batchStatistics: context.batchStatistics,
      activationsByLayer: Dictionary(activations) { first, _ in first }, network: self)
  }

  /// Runs the layers after `start` up to `end` in order, several of them in one pass over memory if possible
  /// (`Fusion`).
  /// - Returns: the output of the last layer and, for the layers in `exposed`, the pixels of the output as an image
  ///   that requires a gradient.
  func run(
    _ x: Tensor, after start: Int, to end: Int, _ parameters: Parameters, exposing exposed: Set<Int>,
    _ context: ForwardContext
  ) -> [Int: Tensor] {
    var results: [Int: Tensor] = [:]
    var returned: [Int: Tensor] = [:]

    func store(_ output: Tensor, of index: Int) {
      results[index] = output
      if exposed.contains(index) {
        (returned[index], results[index]) = exposingPixels(of: output, index)
      } else if index == end {
        returned[index] = output
      }
    }

    store(start == Self.imagesIndex ? normalized(x) : x, of: start)
    let observer = Self.layerObserver
    var computed: Set<Int> = []
    for index in layers.indices where index > start && index <= end {
      if !computed.contains(index) {
        observer?(layers[index].name, x.shape[0])
        context.layerName = layers[index].name
        var fusion = Fusion(
          layerIndices: [index], network: self, parameters: parameters, context: context, end: end, keptLayers: exposed)
        let result = fusion.compute(results)
        computed.formUnion(fusion.layerIndices)
        store(result, of: fusion.lastLayerIndex)
      }
      // Outputs without remaining consumers are released for reuse.
      for input in layers[index].inputs where input >= 0 && consumers[input].last == index {
        results[input] = nil
      }
    }
    return returned
  }

  /// Returns the pixels of an output as an image that requires a gradient, and the output with these pixels.
  private func exposingPixels(of output: Tensor, _ index: Int) -> (pixels: Tensor, output: Tensor) {
    guard index >= 0, let grid = layers[index].grid, output.shape.rank == 3 else {
      let image = output.requiringGradient
      return (image, image)
    }
    let batch = output.shape[0]
    let tokens = output.shape[1]
    let channels = output.shape[2]
    let pixels = output.sliced(grid.leadingTokens..<tokens, axis: 1)
      .reshaped([batch, grid.rows, grid.columns, channels]).requiringGradient
    let leading = output.sliced(0..<grid.leadingTokens, axis: 1)
    let all = concatenated([leading, pixels].map { $0.reshaped([batch, $0.shape.count / batch]) })
    return (pixels, all.reshaped(output.shape))
  }
}

/// Layers that run in one pass over memory: a convolution, dense layer or normalization, and the layers after it if
/// nothing else uses the outputs in between. Any other layer is computed alone.
private struct Fusion {
  var layerIndices: [Int]
  let network: Network
  let parameters: Parameters
  let context: ForwardContext
  let end: Int
  let keptLayers: Set<Int>

  var lastLayerIndex: Int { layerIndices[layerIndices.count - 1] }

  private func parameters(of index: Int) -> [Tensor] {
    network.layers[index].parameterDeclarations.map { parameters[$0.name] }
  }

  /// Adds the next layer if it has the given type, `fits` accepts it, and it is the only consumer of the last one.
  private mutating func fuse<Kind: LayerOperation>(_: Kind.Type, where fits: (Kind, Int) -> Bool) -> Kind? {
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
      return result
    }
    let weights = parameters(of: lastLayerIndex)
    let isRounded =
      lastLayerIndex < network.rounding.layerCount && !(inputs + weights).contains(where: \.requiresGradient)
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
    case let scale as Arithmetic
    where isRounded && scale.isPerChannel(.multiply) && weights[0].shape.count == inputs[0].shape.sizes.last:
      return inputs[0].channelAffine(scale: weights[0].reshaped([weights[0].shape.count]))
    case let convolution as Convolution: return compute(convolution, inputs[0], weights)
    case let dense as Dense where dense.hasBias && fuseRelu():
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
      if let device = x.buffer.device, normalization.usesBatchStatistics(weights, context) {
        return x.normalized(
          on: device, by: normalization.batchStatistics(of: x, weights, context), scale: weights[0], shift: weights[1],
          epsilon: normalization.epsilon, adding: residual, appliesRelu: appliesRelu)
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
    let normalization = fuse(BatchNormalization.self) { [self] normalization, index in
      !normalization.usesBatchStatistics(parameters(of: index), context)
    }
    if let normalization {
      let (factor, offset) = normalization.affine(from: parameters(of: lastLayerIndex))
      kernel = kernel.channelAffine(scale: factor)
      bias = bias.map { $0 * factor + offset } ?? offset
    }
    let window = convolution.window
    let groups = convolution.groups
    guard let bias, fuseRelu() else {
      let sums = Autodiff.convolution(x, kernel, window: window, groups: groups)
      return bias.map(sums.addingBias) ?? sums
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
