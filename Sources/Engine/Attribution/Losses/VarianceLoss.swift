import Autodiff
import Kernels
import Networks

/// The variance of the class activation maps over all background cells of a batch, as a mean over the classes.
///
/// If all backgrounds get the same map, the network has dropped the features in which they differ. It then cannot read
/// these from the cells on the object either. A variance within each image would let each kind of background keep a
/// value of its own.
///
/// Maps are multiplied by their number of cells, which gives them the scale of logits, and their mean over the classes
/// is subtracted, which no prediction depends on. For two classes, the loss is thus a quarter of the variance of the
/// difference between their maps.
package struct VarianceLoss: ExplanationLoss {
  /// The maximum number of backward passes. With more classes, the loss is estimated from random contrasts.
  private static let maxContrastCount = 8

  private let method: any ClassActivationMap

  /// The layers whose losses are averaged; `Network.attributionLayers` if empty.
  package let layers: [String]

  package var needsInputGradients: Bool { false }

  package init(method: any ClassActivationMap, layers: [String]) {
    self.method = method
    self.layers = layers
  }

  package func callAsFunction(_ batch: TrainingBatch, _: any ClassificationLoss, _: Tensor) -> Tensor {
    let outputs = batch.outputs
    let classCount = outputs.logits.shape[1]
    let layers = layers.isEmpty ? outputs.attributionLayers : layers
    let activations = layers.map(outputs.activations)
    let backgrounds = layers.map { batch.backgroundCells(outputs.mapGeometry(of: $0)) }
    let variances = Self.contrasts(classCount: classCount, seed: batch.seed).flatMap { contrast in
      let gradients = outputs.gradients(of: outputs.logits * contrast, wrt: activations, isDifferentiable: true)
      return layers.indices.map { Self.variance(of: map(activations[$0], gradients[$0]), over: backgrounds[$0]) }
    }
    let mean = variances.total / Float(variances.count)
    // The centered maps of the classes have the same sum of squares as those of `classCount - 1` orthonormal contrasts.
    return mean * (Float(classCount - 1) / Float(classCount))
  }

  /// Returns the map for the gradient of a score, in the scale of that score: batch x rows x columns.
  package func map(_ activations: Tensor, _ gradient: Tensor) -> Tensor {
    method.map(activations: activations, gradient: gradient) * Float(activations.shape[1] * activations.shape[2])
  }

  /// Returns 1 for each cell that is wholly outside the mask, and 0 for the others.
  package static func backgroundCells(outside fractions: Tensor) -> Tensor {
    fractions.isBetween(0.99, .infinity)
  }

  /// Returns the sum of the population variances of some maps over their background cells; 0 without such cells.
  /// - Parameters:
  ///   - maps: one or more values for each cell.
  ///   - background: 1 or 0 for each cell.
  package static func variance(of maps: Tensor, over background: Tensor) -> Tensor {
    let cellCount = background.shape.count
    let weights = background.reshaped([cellCount, 1]) / clip(background.sum(), from: 1, to: .infinity)
    let values = maps.reshaped([cellCount, maps.shape.count / cellCount])
    let deviations = values - (values * weights).sum(axes: [0], keepingAxes: true)
    return (deviations * deviations * weights).sum()
  }

  /// Returns weights of the logits, 1 x classes each, with the sum 0 and the norm 1: Helmert's basis, or a sample.
  private static func contrasts(classCount: Int, seed: UInt64) -> [Tensor] {
    guard classCount - 1 <= maxContrastCount else {
      let sample = ContrastiveLoss.randomContrasts(batchSize: maxContrastCount, classCount: classCount, seed: seed)
      return (0..<maxContrastCount).map { sample.sliced($0..<$0 + 1, axis: 0) }
    }
    return (1..<classCount).map { last in
      let weight = 1 / Float(last * (last + 1)).squareRoot()
      var weights = (0..<classCount).map { $0 < last ? weight : 0 }
      weights[last] = -Float(last) * weight
      return Tensor([1, classCount], weights)
    }
  }
}

extension TrainingBatch {
  /// Returns `VarianceLoss.backgroundCells`, of which images without a mask have none: batch x rows x columns.
  package func backgroundCells(_ geometry: MapGeometry) -> Tensor {
    zeroingSamplesWithoutMask(VarianceLoss.backgroundCells(outside: fractionOutsideMask(geometry)))
  }
}
