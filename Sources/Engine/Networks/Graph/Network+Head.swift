import Autodiff
import Kernels

/// The division of a network into the layers whose outputs can be stored, and the head that is trained.
extension Network {
  /// The first layer of the head: the classifier, and the layers before it whose outputs have a single position.
  var headStartIndex: Int {
    let first = (layers.lastIndex { $0.shape.rank > 1 } ?? -1) + 1
    return min(first, classifiersAndFollowing.classifiers.first ?? first)
  }

  /// The indices of the layers that compute the logits (dense layers or convolutions, followed only by pooling,
  /// activation functions, reshapes and arithmetic), and of those between them and the logits. Empty if another layer
  /// computes the logits. Transformers trained by distillation have two classifiers.
  var classifiersAndFollowing: (classifiers: [Int], following: Set<Int>) {
    var pending: Set<Int> = [layers.count - 1]
    var classifiers: [Int] = []
    var following: Set<Int> = []
    while let index = pending.popFirst() {
      guard index >= 0 else { return ([], []) }
      let layer = layers[index]
      switch layer.operation {
      case is Dense, is Convolution:
        guard layer.shape.sizes.last == classCount else { return ([], []) }
        classifiers.append(index)
        continue
      case is AveragePool, is Activation, is Dropout, is Reshaping: break
      case let arithmetic as Arithmetic where arithmetic.constant?.shape.allSatisfy { $0 == 1 } ?? true: break
      default: return ([], [])
      }
      following.insert(index)
      pending.formUnion(layer.inputs)
    }
    return (classifiers.sorted(), following)
  }

  /// The name of the first dense layer or convolution of the head; `nil` if it has none.
  package var firstHeadLayerName: String? {
    layers[headStartIndex...].first { $0.operation is Dense || $0.operation is Convolution }?.name
  }

  package var headParameterNames: [String] { trainableParameterNames(from: headStartIndex) }

  /// The index of the last layer that `forwardFeatures` computes, or `imagesIndex`: the last one that is neither
  /// trained, in the head nor after an attribution layer, and whose output is the only one that later layers need.
  package var featureLayerIndex: Int {
    let lastUntrained = min(headStartIndex, firstTrainedLayerIndex ?? .max) - 1
    let firstAttribution = attributionLayers.compactMap(index(ofLayer:)).min() ?? Int.max
    return lastLayerWithSoleOutput(upTo: min(lastUntrained, firstAttribution, settings.maxFeatureLayerIndex))
  }

  /// The index of the layer whose output is the input of the first trained layer of the head, such as the pooled
  /// features of a ResNet.
  package var headInputIndex: Int {
    let first = layers[headStartIndex...].firstIndex {
      !$0.localParameterDeclarations.isEmpty || $0.operation is Dropout
    }
    return lastLayerWithSoleOutput(upTo: (first ?? layers.count) - 1)
  }

  /// The shape of the head's input for one image.
  package var headInputShape: Shape { headInputIndex < 0 ? inputShape : layers[headInputIndex].shape }

  /// Whether the head is a dense layer with a bias, so that training it is a convex problem.
  package var hasLinearHead: Bool {
    guard let dense = layers.last?.operation as? Dense, dense.hasBias, headInputShape.rank == 1 else { return false }
    return layers[(headInputIndex + 1)...].dropLast().allSatisfy { $0.operation is Dropout }
  }

  /// The index of the layer whose output the last one maps to the logits; `nil` unless that map is affine.
  package var lastLayerInputIndex: Int? {
    if hasLinearHead { return headInputIndex }
    guard let dense = layers.last?.operation as? Dense, dense.hasBias, layers.dropLast().last?.shape.rank == 1 else {
      return nil
    }
    return layers.count - 2
  }

  /// Returns the index of the last layer up to `end` whose output is the only one that later layers need; `imagesIndex`
  /// if there is none.
  private func lastLayerWithSoleOutput(upTo end: Int) -> Int {
    // The lowest index of a layer whose output is used by the layers that the loop has passed.
    var earliest = Int.max
    for index in layers.indices.reversed() {
      if index <= end, earliest >= index { return index }
      earliest = min(earliest, layers[index].inputs.min() ?? index)
    }
    return Self.imagesIndex
  }

  package var featureShape: Shape { featureLayerIndex < 0 ? inputShape : layers[featureLayerIndex].shape }
}
