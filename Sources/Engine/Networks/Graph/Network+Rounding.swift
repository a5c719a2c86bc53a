import Autodiff
import Kernels

/// The first layers of a network may round the operands of their products, unless a gradient is needed.
extension Network {
  /// The format of the first `layerCount` layers.
  package var rounding: (format: ProductFormat, layerCount: Int) {
    if let count = settings.int16LayerCount { return (.int16, count) }
    return (settings.bfloat16LayerCount > 0 ? .bfloat16 : .float32, settings.bfloat16LayerCount)
  }

  /// Rounds the products before a layer, as far as that speeds them up.
  package mutating func round(to format: ProductFormat, before end: Int = .max) {
    settings.bfloat16LayerCount = format == .bfloat16 && isMostlyDense ? min(end, featureLayerIndex + 1) : 0
    // The count ends with a product, so that networks with different heads share their features.
    let last = layers.prefix(min(end, headStartIndex)).lastIndex { $0.multiplyAccumulates > 0 }
    settings.int16LayerCount = format == .int16 && !isMostlyWinograd ? last.map { $0 + 1 } : nil
  }

  /// Returns the parameters with the kernels as they are rounded to integers. That rounding is the same for all images,
  /// and so changes the logits more than that of the activations does.
  package func withIntegerKernels(_ parameters: Parameters) -> Parameters {
    let kernels = layers.prefix(settings.int16LayerCount ?? 0).filter { layer in
      layer.operation is Dense
        || (layer.operation as? Convolution)?.hasIntegerProducts(image: layer.inputShapes[0]) == true
    }.map { layer in
      let name = layer.parameterDeclarations[0].name
      let shape = parameters[name].shape
      let inner = shape.count / shape[shape.rank - 1]
      return (name, Tensor(shape, Int16Product.rounded(parameters[name].buffer.inMainMemory, inner: inner)))
    }
    return parameters.replacing(Dictionary(uniqueKeysWithValues: kernels))
  }

  /// Whether most of the computation is in dense layers and attention, as in transformers.
  package var isMostlyDense: Bool {
    isMostly { ($0.operation is Dense || $0.operation is MatrixMultiplication) && $0.shape.rank > 1 }
  }

  /// Whether it is in the convolutions that Winograd's algorithm computes faster in Float32, as in VGG and ResNet-18.
  private var isMostlyWinograd: Bool {
    isMostly { ($0.operation as? Convolution).map { $0.window == .same3x3 && $0.groups == 1 } == true }
  }

  private func isMostly(in isCounted: (Layer) -> Bool) -> Bool {
    layers.reduce(0) { $0 + Double($1.multiplyAccumulates) * (isCounted($1) ? 1 : -1) } > 0
  }
}
