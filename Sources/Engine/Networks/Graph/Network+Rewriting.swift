import Autodiff
import Kernels

/// Networks that are derived from another one.
extension Network {
  /// The shape of the feature map that is flattened, in channels-last order, to the input of a layer, if any.
  package func flattenedMapShape(beforeLayer index: Int) -> Shape? {
    var index = index
    while let input = layers[index].inputs.first, input >= 0, layers[input].shape.rank == 1 {
      let layer = layers[input]
      if let reshaping = layer.operation as? Reshaping {
        let shape = layer.inputShapes[0]
        return !reshaping.isChannelsFirst && shape.rank == 3 && shape[0] * shape[1] > 1 ? shape : nil
      }
      guard layer.operation is Activation || layer.operation is Dropout || layer.operation is BatchNormalization else {
        return nil
      }
      index = input
    }
    return nil
  }

  /// Returns the same network, except that feature maps that only dense layers use are flattened in channels-last
  /// order, which needs no copy. `StoredTensor` converts the dense layers' kernels from PyTorch's order.
  package func flatteningChannelsLast() throws -> Network {
    // Consumers come later, so that a pass from the end needs no recursion.
    var feedsOnlyDenseLayers = layers.map { _ in false }
    for index in layers.indices.reversed() where !consumers[index].isEmpty {
      feedsOnlyDenseLayers[index] = consumers[index].allSatisfy { consumer in
        let operation = layers[consumer].operation
        let isElementWise = operation is Activation || operation is Dropout || operation is BatchNormalization
        return operation is Dense || (isElementWise && feedsOnlyDenseLayers[consumer])
      }
    }
    return try replacingOperations { index, layer in
      guard var reshaping = layer.operation as? Reshaping, reshaping.sizes.count == 1 else { return layer.operation }
      let shape = layer.inputShapes[0]
      if shape.count == shape.sizes.last || feedsOnlyDenseLayers[index] { reshaping.isChannelsFirst = false }
      return reshaping
    }
  }

  /// Whether multiplying the weights of the classifier by a number multiplies the outputs by it.
  package var isLinearInClassifier: Bool {
    let (classifiers, following) = classifiersAndFollowing
    guard !classifiers.isEmpty else { return false }
    return following.allSatisfy { index in
      let operation = layers[index].operation
      guard let arithmetic = operation as? Arithmetic else { return !(operation is Activation) }
      return switch arithmetic.function {
      case .add, .subtract: arithmetic.constant == nil
      case .multiply: arithmetic.constant != nil
      case .divide: arithmetic.constant != nil && !arithmetic.isConstantFirst
      case .maximum, .minimum: false
      }
    }
  }

  package func replacingClassifier(classCount count: Int) throws -> Network {
    guard count != classCount else { return self }
    let (classifiers, following) = classifiersAndFollowing
    guard !classifiers.isEmpty else {
      let lastLayer = layers.last.map { "`\($0.name)` (\($0.operation.summary))" } ?? "no layer"
      throw NetworkError("\(name) ends in \(lastLayer), expected a dense layer or a convolution for \(count) classes")
    }
    return try replacingOperations { index, layer in
      switch layer.operation {
      case var dense as Dense where classifiers.contains(index):
        dense.units = count
        dense.initializer = .nearZero
        return dense
      case var convolution as Convolution where classifiers.contains(index):
        convolution.filters = count
        convolution.initializer = .nearZero
        return convolution
      case var reshaping as Reshaping where following.contains(index):
        reshaping.sizes = reshaping.sizes.dropLast() + [reshaping.sizes.reduce(1, *) / classCount * count]
        return reshaping
      default: return layer.operation
      }
    }
  }

  private func replacingOperations(
    _ replacement: (_ index: Int, _ layer: Layer) -> any LayerOperation
  ) throws -> Network {
    var network = Network(name: name, inputShape: inputShape)
    for (index, layer) in layers.enumerated() {
      try network.add(layer.name, replacement(index, layer), layer.inputs, aliases: layer.aliases)
    }
    return network
  }
}
