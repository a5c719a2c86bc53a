import Files
import Foundation
import Mitigations
import Networks

/// The configuration of several trainings, the arm's trials. The arms of an experiment are compared with each other.
package struct Arm: Codable, Sendable, Equatable {
  package var name: String
  package var classificationLoss: ClassificationLossKind

  /// The methods against shortcuts, all of which are applied; empty to train with the classification loss alone.
  package var mitigations: [MitigationSettings] {
    get { mitigation?.items ?? [] }
    set { mitigation = MitigationList(newValue) }
  }

  private var mitigation: MitigationList?

  /// The index of the mitigation that the study file calls `recommended`; `nil` if it names all.
  package var recommendedIndex: Int?

  package var trainableLayers: TrainableLayers

  /// The kind of head; `nil` for the network's own.
  package var head: HeadKind?

  package var optimizer: OptimizerKind

  /// Trial k has the same rate in all matched arms (see `Experiment.areMatched`).
  package var learningRate: LearningRateSampler

  package var learningRateSchedule: LearningRateSchedule

  /// The number of epochs; the maximum with `patience`.
  package var epochs: Int

  /// Training ends after this many epochs without a higher `EpochResult.selectionAccuracy`; `nil` for all epochs.
  package var patience: Int?

  package var keep = KeptEpoch.last
  package var batchSize: Int

  /// The statistics that batch normalization uses in training; `nil` means `.batch`.
  package var batchNorm: BatchNormMode?

  package var classWeights: ClassWeights?

  /// The fraction of each label that is distributed over all classes, 0...1; `nil` for none.
  package var labelSmoothing: Double?

  package var weightDecay: Double?

  /// The learning rates of layers, relative to the trial's learning rate; `nil` if all have the same.
  package var learningRateMultipliers: [LearningRateMultiplier]?

  /// The norm to which larger gradients of a step are scaled; `nil` for no maximum.
  package var maxGradientNorm: Double?

  /// The initial weights, if the arms of the experiment differ in them; `nil` to use the experiment's weights.
  package var initialWeights: InitialWeights?

  /// The initial weights of the last layer; `nil` means `.nearZero`.
  package var lastLayerInit: LastLayerInit?

  /// The decay of the `WeightAverage` that is evaluated and saved; `nil` for the weights of the last step.
  package var averageDecay: Double?

  /// Whether the tested head is trained on the validation images too.
  @OmittedIfFalse package var refit = false

  /// The arm's own model; `nil` if all arms have the model, the target layers and the augmentation of the experiment.
  package var model: ArmModel?

  /// Settings that are sampled for each replicate; `nil` for none. Their properties have the upper bounds, except in
  /// the arm of a trial.
  package var ranges: [SettingRange]?

  /// The swept settings that the arm was made from; `nil` if the arm has no lists of values in the study file.
  package var sweep: ArmSweep?

  package init(
    name: String, classificationLoss: ClassificationLossKind = .crossEntropy, mitigations: [MitigationSettings] = [],
    trainableLayers: TrainableLayers = .all, optimizer: OptimizerKind = .adam,
    learningRate: LearningRateSampler = .grid([]), learningRateSchedule: LearningRateSchedule = .constant,
    epochs: Int = 0, batchSize: Int = 0
  ) {
    self.name = name
    self.classificationLoss = classificationLoss
    mitigation = MitigationList(mitigations)
    self.trainableLayers = trainableLayers
    self.optimizer = optimizer
    self.learningRate = learningRate
    self.learningRateSchedule = learningRateSchedule
    self.epochs = epochs
    self.batchSize = batchSize
  }
}

/// The initial weights of an arm's models.
package struct InitialWeights: Codable, Sendable, Equatable {
  package var file: WeightsFile?
  package var inputNormalization: InputNormalization?
}

extension Arm {
  /// Whether the head is solved for, so that seeds, learning rates and epochs have no effect.
  package var isSolved: Bool { optimizer == .lbfgs }

  /// Whether all models that learn from the same images are identical.
  package var isDeterministic: Bool { isSolved && mitigationInput == .nothing && !usesCounterexamples }

  var usesCounterexamples: Bool { mitigations.contains { $0.implementation.requirement == .counterexamples } }

  /// The reason why two settings cannot be combined, and how to fix it; `nil` if all can.
  var invalidCombination: String? {
    if labelSmoothing != nil, classificationLoss != .crossEntropy {
      return
        """
        `label_smoothing` applies to `classification_loss: cross_entropy`, found `\(classificationLoss.rawValue)`; set \
        it to 0
        """
    }
    if weightDecay != nil, optimizer == .adam {
      return "`weight_decay` does not apply to `optimizer: adam`; set `optimizer: adamw`"
    }
    return nil
  }
}

/// The layers that turn features into logits.
package enum HeadKind: String, Codable, Sendable, CaseIterable {
  /// The network's own: usually a dense layer on pooled features.
  case linear

  /// A head whose logits are the mean of its cells' logits; see `Network.withAdditiveHead(standardizes:)`.
  case additive
}

/// The classification term of a loss.
package enum ClassificationLossKind: String, Codable, Sendable, CaseIterable {
  case crossEntropy = "cross_entropy"

  /// Cross-entropy of sigmoid(logits) divided by their sum: used in the paper (see `README.md`) without a heatmap term.
  case sigmoidCrossEntropy = "sigmoid_cross_entropy"

  /// Mean squared error between sigmoid(logits) and the one-hot label: used with a heatmap term in the paper.
  case meanSquaredError = "mse"
}

/// The initial weights of the layer that computes the logits. Both kinds are the same random numbers, on another scale.
package enum LastLayerInit: String, Codable, Sendable, CaseIterable {
  /// Weights within ±0.0001. A heatmap loss that ignores the scale of maps then has a far larger gradient than the
  /// classification loss at first, and moves the maps into position before the classes are learned.
  case nearZero = "near_zero"

  /// Weights within ±1 / sqrt(inputs), as in PyTorch.
  case uniform
}

/// The statistics that batch normalization uses in training.
package enum BatchNormMode: String, Codable, Sendable, CaseIterable {
  /// The statistics of each batch, which also update the running statistics.
  case batch

  /// The initial running statistics, which come from the weights file.
  case frozen
}

package enum OptimizerKind: String, Codable, Sendable, CaseIterable {
  /// Adam (Kingma and Ba, 2015) with the default decay rates.
  case adam

  /// Adam with decoupled weight decay (Loshchilov and Hutter, 2019).
  case adamw

  /// Stochastic gradient descent with momentum 0.9.
  case sgd

  /// A quasi-Newton method that solves for a linear head on frozen features: one "epoch" without steps.
  case lbfgs

  /// The weight decay if the study sets none: PyTorch's default; `nil` for none.
  var defaultWeightDecay: Double? { self == .adamw ? 0.01 : nil }
}

/// A linear warm-up, in which the moment estimates of Adam improve, then a constant learning rate or a decay to zero.
package struct LearningRateSchedule: Codable, Sendable, Equatable {
  package enum Decay: String, Codable, Sendable, CaseIterable {
    case none
    case linear

    /// A decay to zero along half a period of a cosine (Loshchilov and Hutter, 2017, without restarts).
    case cosine
  }

  /// The fraction of all steps, 0...1, over which the rate rises linearly to the trial's learning rate.
  package var warmupRatio: Double

  package var decay: Decay

  package init(warmupRatio: Double, decay: Decay) {
    self.warmupRatio = warmupRatio
    self.decay = decay
  }

  package static let constant = LearningRateSchedule(warmupRatio: 0, decay: .none)

  /// The factor of the trial's learning rate in a step, above 0 and at most 1. Steps are counted over all epochs.
  package func factor(step: Int, of stepCount: Int) -> Double {
    let warmupSteps = Int((warmupRatio * Double(stepCount)).rounded())
    if step < warmupSteps { return Double(step + 1) / Double(warmupSteps + 1) }
    // The progress is 0 in the first step after the warm-up, and below 1 in the last step.
    let progress = Double(step - warmupSteps) / Double(stepCount - warmupSteps)
    switch decay {
    case .none: return 1
    case .linear: return 1 - progress
    case .cosine: return (1 + cos(.pi * progress)) / 2
    }
  }

  init(_ field: StudyField) throws {
    if field.node.text == "constant" {
      self = .constant
      return
    }
    guard field.node.fields != nil else {
      let decay = field.node.text.flatMap { Decay(rawValue: $0) }
      let suggestion = decay.map { "; write `{decay: \($0.rawValue)}`" } ?? ""
      throw field.error(expected: "`constant` or the fields warmup_ratio and decay", suggestion: suggestion)
    }
    let fields = try field.fields(known: ["warmup_ratio", "decay"])
    self.init(
      warmupRatio: try fields["warmup_ratio"]?.number(in: StudyLimits.fraction) ?? 0,
      decay: try fields.required("decay").choice(Decay.self))
  }
}
