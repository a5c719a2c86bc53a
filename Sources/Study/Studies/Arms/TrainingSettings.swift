import Images
import Mitigations
import Networks

/// The plain values with which one model is trained, with all defaults filled in.
///
/// Each setting of a study file has an entry in `ArmSetting.all`, which parses it and shows it in tables, and one in
/// `Trial.identity`.
package struct TrainingSettings: Codable, Sendable, Equatable {
  /// The mitigations that `mitigation: recommended` resolves to, if all of them are used; otherwise empty.
  /// It does not matter whether the study file says `recommended` or lists the mitigations by name.
  package var recommendation: [MitigationKind] = []

  /// The labels that train one network, with a sigmoid for each; `nil` if the model has a network of its own.
  package var sharedLabels: [SharedLabel]?

  // MARK: Model

  package var model = ModelKind.compact

  /// The layers whose class activation maps are used; empty for the network's default.
  package var targetLayers: [String] = []

  /// The pretrained weights; `nil` if the network is initialized randomly.
  package var weights: WeightsFile?

  /// The input normalization that the pretrained weights expect. If it is `nil`, pixels are scaled to -1...1.
  package var inputNormalization: InputNormalization?

  /// The tokens that the head of a transformer reads: the class token, the mean of the patch tokens, or both. Ignored
  /// for other networks and for ONNX files.
  package var globalPool = GlobalPool.tokenAndAverage

  package var trainableLayers: TrainableLayers
  package var lastLayerInit = LastLayerInit.nearZero
  package var batchNorm = BatchNormMode.batch

  package var patientInput = PatientInput.logits

  // MARK: Images and loss

  package var augmentation = Augmentation()
  package var classificationLoss: ClassificationLossKind
  package var classWeights = ClassWeights.equal

  /// The label smoothing, 0...1: the fraction of the target probability that is spread evenly over all classes.
  package var labelSmoothing = 0.0

  /// The methods against shortcut learning, applied together; empty to train with the classification loss alone.
  package var mitigations: [MitigationSettings]

  // MARK: Optimization

  package var optimizer: OptimizerKind
  package var weightDecay = 0.0
  package var learningRate: Double

  /// The learning-rate multipliers of ranges of layers. Layers outside all ranges have the multiplier 1.
  package var learningRateMultipliers: [LearningRateMultiplier] = []

  package var learningRateSchedule: LearningRateSchedule

  /// The maximum norm for gradient clipping; 0 for no clipping.
  package var maxGradientNorm = 0.0

  /// The decay of an exponential moving average (EMA) of the weights; 0 for no averaging. With an EMA, the averaged
  /// weights are evaluated and saved.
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

  // MARK: Pruning

  package var pruner = PrunerKind.none

  /// The number of epochs that each trial is trained for before the pruner can stop it.
  package var gracePeriod = 1

  package init(
    classificationLoss: ClassificationLossKind = .crossEntropy, mitigations: [MitigationSettings] = [],
    trainableLayers: TrainableLayers = .all, optimizer: OptimizerKind = .adam, learningRate: Double,
    learningRateSchedule: LearningRateSchedule = .constant, epochs: Int, batchSize: Int
  ) {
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

extension TrainingSettings {
  package var isPretrained: Bool { weights != nil }

  package var trainsPretrainedHead: Bool { isPretrained && trainableLayers == .head }

  /// Whether the model is a linear probe: a logistic regression on frozen features that L-BFGS fits to convergence. A
  /// linear probe ignores the learning rate and the number of epochs, and also the seed if `isDeterministic`.
  package var isLinearProbe: Bool { optimizer == .lbfgs }

  /// Whether all seeds give the same model, as for a linear probe whose mitigations need nothing but the logits.
  package var isDeterministic: Bool { isLinearProbe && mitigationInput == .nothing && !retrainsLastLayer }

  package var seesOnlyCenter: Bool { mitigations.contains { $0.centerBox != nil } }

  /// The number of epochs of the learning-rate warm-up, rounded up.
  package var warmupEpochs: Int {
    // The epsilon absorbs floating-point error, which would otherwise add an epoch.
    Int((learningRateSchedule.warmupRatio * Double(epochs) - 1e-9).rounded(.up))
  }

  /// Whether the `ValidationScore` is needed after each epoch, to keep the best checkpoint or to stop early.
  package var comparesEpochs: Bool { keep == .best || patience != nil }
}
