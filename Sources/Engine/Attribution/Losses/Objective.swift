import Autodiff
import Kernels
import Networks

/// The training objective: a classification loss and any number of weighted explanation losses.
package struct Objective: Sendable {
  /// An explanation loss and its weight. The loss may be a `HeatmapLoss`, or a loss that uses no map.
  package struct WeightedLoss: Sendable {
    package let loss: any ExplanationLoss

    /// The factor of the loss, relative to the classification loss. With 0, the loss is not computed.
    package let weight: Double

    package init(_ loss: any ExplanationLoss, weight: Double) {
      self.loss = loss
      self.weight = weight
    }
  }

  package let classification: any ClassificationLoss

  /// The terms that are added to the classification loss.
  package let terms: [WeightedLoss]

  package init(classification: any ClassificationLoss, terms: [WeightedLoss]) {
    self.classification = classification
    self.terms = terms
  }

  private var computedTerms: [WeightedLoss] { terms.filter { $0.weight != 0 } }

  package var layers: [String] { computedTerms.flatMap(\.loss.layers) }

  package var needsInputGradients: Bool { computedTerms.contains(where: \.loss.needsInputGradients) }

  /// - Parameter batch: the result of a forward pass with this objective's `layers` and `needsInputGradients`.
  package func callAsFunction(_ batch: TrainingBatch) -> Tensor {
    self(logits: batch.outputs.logits, classes: batch.classes, batches: terms.map { _ in batch })
  }

  /// - Parameter batches: the same forward pass for each term, with that term's masks.
  package func callAsFunction(logits: Tensor, classes: [Int], batches: [TrainingBatch]) -> Tensor {
    let classificationLoss = classification(logits: logits, classes: classes)
    guard let heatmap = heatmapLoss(batches, classificationLoss) else { return classificationLoss }
    return classificationLoss + heatmap
  }

  /// The weighted sum of the terms; `nil` if none is computed.
  func heatmapLoss(_ batches: [TrainingBatch], _ classificationLoss: Tensor) -> Tensor? {
    precondition(batches.count == terms.count, "expected a batch per term")
    let losses = zip(terms, batches).filter { term, _ in term.weight != 0 }.map { term, batch in
      term.loss(batch, classification, classificationLoss) * Float(term.weight)
    }
    return losses.isEmpty ? nil : losses.total
  }
}

/// The inputs of a loss in a training step: the outputs of the network, the masks, and the network itself for further
/// passes.
package struct TrainingBatch {
  /// A network with the weights of the current step, of which the trained ones require gradients.
  package struct Model {
    let network: Network
    package let parameters: Parameters
    let trainedParameterNames: [String]
    let mode: TrainingMode?

    package init(
      _ network: Network, _ parameters: Parameters, trainedParameterNames: [String], mode: TrainingMode? = nil
    ) {
      self.network = network
      self.parameters = parameters
      self.trainedParameterNames = trainedParameterNames
      self.mode = mode
    }
  }

  package let outputs: Network.Outputs
  package let classes: [Int]

  /// Whether each sample has a mask; the heatmap loss skips samples without one. `nil` if all have one.
  package let hasMask: [Bool]?

  /// The seed for random numbers of the loss; different in every step.
  package let seed: UInt64

  /// Computes the fraction of each cell that is outside the mask. Only heatmap losses call it.
  package let fractionOutsideMask: FractionOutsideMask

  /// Returns the fractions of each cell of a map that show the background and each region of the masks: batch x rows x
  /// columns x (1 + regions). `nil` unless the trainer sets it.
  package var regionFractions: ((MapGeometry) -> Tensor)?

  /// The logits of some images of the batch, followed by those of their edited copies. `nil` unless the trainer sets
  /// it.
  package var pairedLogits: Tensor?

  private let optionalModel: Model?

  /// - Parameter model: the network that computed the outputs; may be `nil` if the loss makes no further passes.
  package init(
    _ outputs: Network.Outputs, classes: [Int], hasMask: [Bool]? = nil, model: Model? = nil, seed: UInt64 = 0,
    outside: @escaping FractionOutsideMask
  ) {
    self.outputs = outputs
    self.classes = classes
    self.hasMask = hasMask
    self.seed = seed
    self.fractionOutsideMask = outside
    optionalModel = model
  }

  package var model: Model {
    guard let optionalModel else { preconditionFailure("this loss requires a batch with a model") }
    return optionalModel
  }

  /// The images, for losses that set `needsInputGradients`: batch x height x width x channels.
  var images: Tensor {
    guard let images = outputs.images else {
      preconditionFailure("this loss requires a forward pass with input gradients")
    }
    return images
  }

  /// The irrelevance of each pixel: 1 for each pixel outside the mask, 0 for those inside and for samples without a
  /// mask, and in between for soft masks; batch x height x width x 1.
  var irrelevantPixels: Tensor {
    let shape = images.shape
    let geometry = MapGeometry(height: shape[1], width: shape[2])
    return zeroingSamplesWithoutMask(fractionOutsideMask(geometry).reshaped([shape[0], shape[1], shape[2], 1]))
  }

  /// - Parameter values: the first axis indexes the samples.
  func zeroingSamplesWithoutMask(_ values: Tensor) -> Tensor {
    guard let hasMask, hasMask.contains(false) else { return values }
    let shape = values.shape.withSizeOne(at: Array(1..<values.shape.rank))
    return values * Tensor(shape, hasMask.map { $0 ? 1 : 0 })
  }
}

/// A loss that penalizes models whose predictions depend on pixels outside the mask.
package protocol ExplanationLoss: Sendable {
  /// The layers whose activations the forward pass must return, in addition to the attribution layers.
  var layers: [String] { get }

  /// Whether the forward pass must support gradients with respect to the images. Default: `true`.
  var needsInputGradients: Bool { get }

  /// Computes the mean over the batch; `loss` is the classification loss. Without a mask, no pixel is irrelevant.
  func callAsFunction(_ batch: TrainingBatch, _ criterion: any ClassificationLoss, _ loss: Tensor) -> Tensor
}

extension ExplanationLoss {
  package var layers: [String] { [] }

  package var needsInputGradients: Bool { true }
}

/// Returns the fraction of each cell of a map that is outside the mask: batch x rows x columns, a constant.
package typealias FractionOutsideMask = (MapGeometry) -> Tensor

/// The Euclidean norms of the gradients of an objective's two losses with respect to all trained parameters.
package struct GradientNorms: Codable, Sendable, Equatable {
  /// The norm of the gradient of the classification loss.
  package let classification: Double

  /// The norm of the gradient of the weighted sum of the explanation losses; 0 if there is no such loss.
  package let heatmap: Double

  package init(classification: Double, heatmap: Double) {
    self.classification = classification
    self.heatmap = heatmap
  }

  package var ratio: Double? { classification > 0 ? heatmap / classification : nil }
}

extension Objective {
  /// - Parameters:
  ///   - batches: the same forward pass for each term, with that term's masks.
  ///   - parameters: the tensors from which the outputs were computed, not copies of them.
  package func gradientNorms(
    logits: Tensor, classes: [Int], batches: [TrainingBatch], parameters: [Tensor]
  ) -> GradientNorms {
    func gradientNorm(of loss: Tensor) -> Double {
      norm(of: gradient(of: loss, wrt: parameters, isDifferentiable: false))
    }

    let loss = classification(logits: logits, classes: classes)
    return GradientNorms(
      classification: gradientNorm(of: loss), heatmap: heatmapLoss(batches, loss).map(gradientNorm) ?? 0)
  }
}
