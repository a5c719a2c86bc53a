import Images
import Mitigations
import Networks
import Search

/// A group of models that are trained with the same settings. An experiment compares its arms with each other.
///
/// Each property from `model` on is a setting, with its default resolved. Its entry in `ArmSetting.all` parses it,
/// shows it in tables, and makes it a part of `Trial.identity`.
///
/// The settings always form one trainable configuration. A hyperparameter search is stored beside them:
/// `optimizer: {choice: [adam, sgd]}` gives an arm with `optimizer == .adam`, whose `alternatives` have one optimizer
/// each. `applying(_:)` returns the configuration of a trial.
package struct Arm: Codable, Sendable, Equatable {
  /// The name, which is unique within the experiment.
  package var name: String

  /// The point of a grid search that the arm was expanded from; `nil` if its settings have no lists of values.
  package var sweep: GridPoint?

  /// The distributions of the settings that trials sample; empty without a search. A setting that has not been sampled
  /// yet has the first value of its `choice`, or the upper bound of its range.
  package var searchSpace = SearchSpace()

  /// The storage of `alternatives`, except the first, which is this arm. Empty in an alternative and in `Trial.arm`.
  var otherAlternatives: [Arm] = []

  /// The stages of the search before it was last refined; empty if it never was.
  package var earlierStages: [SearchStage] = []

  /// The mitigations that `recommended` resolves to; empty unless the arm has them all, by that name or by their own.
  package var recommendation: [MitigationKind] = []

  // MARK: Model

  package var model = ModelKind.compact

  /// The layers whose class activation maps are used; empty for the network's default.
  package var targetLayers: [String] = []

  /// The pretrained weights; `nil` if the network starts from random ones.
  package var weights: WeightsFile?

  /// The normalization of the images that the weights were trained with; `nil` if it is unknown, in which case images
  /// range from -1 to 1.
  package var inputNormalization: InputNormalization?

  /// What the head reads, if the model is a transformer other than an ONNX file.
  package var globalPool = GlobalPool.tokenAndAverage

  package var trainableLayers: TrainableLayers
  package var lastLayerInit = LastLayerInit.nearZero
  package var batchNorm = BatchNormMode.batch

  package var patientInput = PatientInput.logits

  // MARK: Images and loss

  package var augmentation = Augmentation()
  package var classificationLoss: ClassificationLossKind
  package var classWeights = ClassWeights.equal

  /// The fraction of each label that is distributed over all classes, 0...1.
  package var labelSmoothing = 0.0

  /// The methods against shortcut learning, applied together; empty to train with the classification loss alone.
  package var mitigations: [MitigationSettings]

  // MARK: Optimization

  package var optimizer: OptimizerKind
  package var weightDecay = 0.0
  package var learningRate: Double

  /// The factors of the learning rate for some layers. The other layers have the factor 1.
  package var learningRateMultipliers: [LearningRateMultiplier] = []

  package var learningRateSchedule: LearningRateSchedule

  /// The norm to which larger gradients are scaled down; 0 for no limit.
  package var maxGradientNorm = 0.0

  /// The decay of an exponential moving average (EMA) of the weights, which is evaluated and saved; 0 for none.
  package var averageDecay = 0.0

  /// The number of epochs, unless `patience` ends the training earlier.
  package var epochs: Int

  /// The number of epochs without a higher `ValidationScore` before stopping early; `nil` to never stop.
  package var patience: Int?

  /// The rule that selects the checkpoint that is tested and saved.
  package var keep = CheckpointSelection.last
  package var batchSize: Int

  /// Whether the head is trained again before the test, on the training and validation images together.
  package var refit = false

  // MARK: Search

  package var sampler = SamplerKind.random
  package var pruner = PrunerKind.none

  /// The number of epochs that each trial is trained for before the pruner can stop it.
  package var gracePeriod = 1

  package init(
    name: String, classificationLoss: ClassificationLossKind = .crossEntropy, mitigations: [MitigationSettings] = [],
    trainableLayers: TrainableLayers = .all, optimizer: OptimizerKind = .adam, learningRate: Double,
    learningRateSchedule: LearningRateSchedule = .constant, epochs: Int, batchSize: Int
  ) {
    self.name = name
    self.classificationLoss = classificationLoss
    self.mitigations = mitigations
    self.trainableLayers = trainableLayers
    self.optimizer = optimizer
    self.learningRate = learningRate
    self.learningRateSchedule = learningRateSchedule
    self.epochs = epochs
    self.batchSize = batchSize
  }
}

extension Arm {
  package var isPretrained: Bool { weights != nil }

  var trainsPretrainedHead: Bool { isPretrained && trainableLayers == .head }

  /// Whether the model is a linear probe: a logistic regression on frozen features that L-BFGS fits to convergence.
  /// Learning rates and epochs then have no effect; for seeds, see `isDeterministic`.
  package var isLinearProbe: Bool { optimizer == .lbfgs }

  /// Whether all seeds give the same model: it is a linear probe whose mitigations need nothing but the logits.
  package var isDeterministic: Bool { isLinearProbe && mitigationInput == .nothing && !retrainsLastLayer }

  /// The number of epochs in which the learning rate still rises.
  package var warmupEpochs: Int {
    // The epsilon absorbs floating-point error, which would otherwise add an epoch.
    Int((learningRateSchedule.warmupRatio * Double(epochs) - 1e-9).rounded(.up))
  }

  /// Whether epochs are compared with each other, so that the `ValidationScore` is needed after each.
  package var comparesEpochs: Bool { keep == .best || patience != nil }
}
