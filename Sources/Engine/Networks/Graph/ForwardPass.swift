import Autodiff
import Kernels

extension Network {
  /// Receives the name of each layer that the current task computes, and the number of images. A layer that is fused
  /// with an earlier one is not named. It shows which work a cache has saved.
  @TaskLocal package static var layerObserver: (@Sendable (_ layer: String, _ imageCount: Int) -> Void)?

  package struct Outputs {
    /// The logits, batch x classes.
    package var logits: Tensor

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
      guard exposed.contains(index) || index == end else { return }
      let whole = output.converted(to: .float32).repeated(x.shape[0])
      if exposed.contains(index) {
        (returned[index], results[index]) = exposingPixels(of: whole, index)
      } else {
        returned[index] = whole
      }
    }

    let isOnDevice = x.buffer.device != nil
    let mixedEnd = isOnDevice && context.training?.usesMixedPrecision == true ? headStartIndex : nil
    let parameters = isOnDevice ? prepared(parameters, for: layers[start + 1..<end + 1], context, mixedEnd) : parameters
    store(start == Self.imagesIndex ? normalized(x) : x, of: start)
    let observer = Self.layerObserver
    var computed: Set<Int> = []
    for index in layers.indices where index > start && index <= end {
      if !computed.contains(index) {
        observer?(layers[index].name, x.shape[0])
        context.layerName = layers[index].name
        var fusion = Fusion(
          layerIndices: [index], network: self, parameters: parameters, context: context, end: end, keptLayers: exposed,
          batchSize: x.shape[0], mixedEnd: mixedEnd)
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
