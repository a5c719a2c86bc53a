import Autodiff
import Kernels

// What a forward pass does differently on a device, for which each operator costs the CPU some microseconds.

extension Network {
  /// Whether mixed precision changes a pass that begins with the output of a layer.
  package func hasMixedLayers(after start: Int) -> Bool {
    layers.prefix(headStartIndex).dropFirst(start + 1).contains(where: \.isProduct)
  }

  /// Does for all layers at once what each would need operators for: converts weights to bfloat16, and copies the
  /// running statistics that batch normalization overwrites.
  /// - Parameter mixedEnd: see `Fusion.mixedEnd`.
  func prepared(
    _ parameters: Parameters, for layers: ArraySlice<Layer>, _ context: ForwardContext, _ mixedEnd: Int?
  ) -> Parameters {
    guard context.training != nil else { return parameters }
    let products = layers.prefix(max(0, (mixedEnd ?? 0) - layers.startIndex)).filter(\.isProduct)
    products.flatMap(\.parameterDeclarations).map { parameters[$0.name].buffer }.prepareConversions(to: .bfloat16)
    let names = layers.flatMap { layer -> ArraySlice<String> in
      guard let normalization = layer.operation as? BatchNormalization else { return [] }
      let names = layer.parameterDeclarations.map(\.name)
      return normalization.usesBatchStatistics(names.map { parameters[$0] }, context) ? names[2...] : []
    }
    let statistics = names.map { parameters[$0].buffer }
    let copies = statistics.device?.copies(of: statistics, as: .float32) ?? []
    return parameters.replacing(
      Dictionary(uniqueKeysWithValues: zip(names, copies).map { ($0, Tensor(parameters[$0].shape, $1)) }))
  }
}

extension Network.Layer {
  fileprivate var isProduct: Bool {
    operation is Convolution || operation is Dense || operation is MatrixMultiplication
  }

  /// Whether the layer only rearranges or resizes. A `LearnedTensor`, such as a position embedding, passes such layers
  /// once for all images.
  var keepsBatchSize: Bool { operation is Rearrangement || operation is Interpolation || operation is Reshaping }
}

extension Tensor {
  /// Returns the output of a layer for each image of a batch, also if it was computed once for all.
  func repeated(_ batchSize: Int) -> Tensor {
    shape[0] == batchSize ? self : broadcast(to: Shape([batchSize] + shape.sizes.dropFirst()))
  }
}

extension Fusion {
  /// Returns an input or a weight in the format of a layer. In mixed precision, products take bfloat16, the head takes
  /// Float32, and other layers what they get.
  func operand(_ x: Tensor, of index: Int) -> Tensor {
    guard let mixedEnd else { return x }
    guard index < mixedEnd else { return x.converted(to: .float32) }
    return network.layers[index].isProduct ? x.converted(to: .bfloat16) : x
  }

  /// Computes attention if a softmax and a product with values follow the scores; otherwise returns `nil`.
  mutating func computeAttention(
    _ scores: MatrixMultiplication, _ inputs: [Tensor], _ results: [Int: Tensor]
  ) -> Tensor? {
    let query = inputs[0]
    let rank = query.shape.rank
    let key = scores.transposesRight ? inputs[1] : inputs[1].permuted(Array(0..<rank - 2) + [rank - 1, rank - 2])
    var all = self
    guard !scores.transposesLeft, all.fuse(Softmax.self, where: { _, _ in true }) != nil else { return nil }
    let weightsIndex = all.lastLayerIndex
    guard all.fuse(MatrixMultiplication.self, where: { product, _ in product == MatrixMultiplication() }) != nil,
      case let sources = network.layers[all.lastLayerIndex].inputs, sources[0] == weightsIndex,
      let value = results[sources[1]], value.shape == key.shape
    else { return nil }
    self = all
    let function = FusedFunction.attention(
      batch: query.shape[0], heads: query.shape.sizes[1..<rank - 2].reduce(1, *), width: query.shape[rank - 1],
      scale: scores.scale ?? 1)
    return fused(function, [query, key, operand(value, of: lastLayerIndex)]) { operands in
      // The queries are smaller than the scores.
      let scaled = scores.scale.map { operands[0] * $0 } ?? operands[0]
      return matrixProduct(softmax(matrixProduct(scaled, operands[1], transposesRight: true)), operands[2])
    }
  }
}

extension BatchNormalization {
  /// Returns `nil` if no device has an operator for it.
  /// - Parameter parameters: from `Network.prepared`, since the running statistics may be overwritten.
  func outputOnDevice(
    _ x: Tensor, _ parameters: [Tensor], _ context: ForwardContext, adding residual: Tensor?, appliesRelu: Bool
  ) -> Tensor? {
    let isTrained = usesBatchStatistics(parameters, context)
    guard
      let (output, statistics) = normalized(
        [x] + parameters, epsilon: epsilon, momentum: isTrained ? momentum : nil, adding: residual,
        appliesRelu: appliesRelu)
    else { return nil }
    if isTrained { context.record(batchStatistics: statistics, runningStatistics: Array(parameters[2...])) }
    return output
  }
}
