import Autodiff
import Kernels
import Networks

/// The mean of a `MapFunction` over samples and layers. Samples without a mask count as 0.
package struct MapFunctionLoss: ExplanationLoss {
  private let function: any MapFunction
  private let method: any ClassActivationMap
  private let explainsPredictedClass: Bool

  /// The layers to compute maps of; `Network.attributionLayers` if empty.
  package let layers: [String]

  package var needsInputGradients: Bool { function.maps.contains(.gradient) }

  /// - Parameter explainsPredictedClass: whether `LossMap.classMap` explains the predicted class, not the true one.
  package init(
    _ function: any MapFunction, method: any ClassActivationMap, explainsPredictedClass: Bool = false,
    layers: [String] = []
  ) {
    self.function = function
    self.method = method
    self.explainsPredictedClass = explainsPredictedClass
    self.layers = layers
  }

  package func callAsFunction(_ batch: TrainingBatch, _: any ClassificationLoss, _: Tensor) -> Tensor {
    let layerLosses = inputsByLayer(batch).map { inputs in
      batch.zeroingSamplesWithoutMask(function.perSample(inputs)).mean()
    }
    guard layerLosses.count > 1 else { return layerLosses[0] }
    return layerLosses.total / Float(layerLosses.count)
  }

  /// Computes the inputs of the function for each layer, or once if it uses no class activation map.
  private func inputsByLayer(_ batch: TrainingBatch) -> [[LossMap: MaskedMap]] {
    var sharedInputs: [LossMap: MaskedMap] = [:]
    if needsInputGradients {
      let gradient = batch.logProbabilityGradient
      let outside = batch.irrelevantPixels.broadcast(to: gradient.shape)
      sharedInputs[.gradient] = MaskedMap(.gradient, values: gradient, outside: outside)
    }
    guard function.usesActivationMaps else { return [sharedInputs] }

    let outputs = batch.outputs
    let layers = layers.isEmpty ? outputs.attributionLayers : layers
    let activations = layers.map(outputs.activations)
    let masks = layers.map { batch.fractionOutsideMask(outputs.mapGeometry(of: $0)) }
    var inputs = layers.map { _ in sharedInputs }
    // The order of the maps must be fixed, since it determines the order in which gradients are summed.
    for kind in LossMap.allCases where kind.isActivationMap && function.maps.contains(kind) {
      let gradients = outputs.gradients(of: scores(of: batch, for: kind), wrt: activations, isDifferentiable: true)
      for index in layers.indices {
        let map = method.map(activations: activations[index], gradient: gradients[index])
        inputs[index][kind] = MaskedMap(kind, values: map, outside: masks[index])
      }
    }
    return inputs
  }

  /// Returns the number that the map of each sample explains: shape [batch].
  private func scores(of batch: TrainingBatch, for kind: LossMap) -> Tensor {
    let logits = batch.outputs.logits
    guard kind == .contrast else {
      // The logit of the predicted class is the largest one.
      return explainsPredictedClass ? logits.maximumOfRows() : logits.gathered(columns: batch.classes)
    }
    let contrasts = ContrastiveLoss.randomContrasts(
      batchSize: logits.shape[0], classCount: logits.shape[1], seed: batch.seed)
    return (logits * contrasts).sum(axes: [1])
  }
}
