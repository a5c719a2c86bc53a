import Images
import Mitigations
import Networks
import Studies

/// A model in training, and the loop that trains it.
struct TrainingRun {
  let loop: TrainingLoop
  let pretrained: PretrainedWeights?
  var state: TrainingState
  let reportWarning: (String) -> Void

  /// Trains the model for its remaining epochs. Then, if the validation results choose nothing, trains a new head on
  /// the training and validation images, as scikit-learn does after a cross-validation.
  mutating func train() throws {
    try loop.run(&state)
    guard loop.trial.refitsHead else { return }
    try replaceHead(by: loop.with(loop.trial, images: loop.images.sets.trainingWithValidation))
  }

  /// Returns a classifier of the patients of the training and validation images; `nil` if the trial needs none.
  mutating func trainPatientClassifier() throws -> PatientClassifier? {
    guard loop.trial.hasMitigatedHeadInputs, PatientClassifier.isNeeded(for: loop.images.training) else { return nil }
    let patientLoop = loop.with(loop.trial, images: loop.images.sets.trainingWithValidation)
    let input = try patientLoop.input(.training, &state, needsHeatmaps: false)
    let rows = try loop.evaluator.headInputs(input, state.bestParameters ?? state.evaluatedParameters)
    return PatientClassifier(trainedOn: input.images, headInputs: rows, classWeights: loop.trial.arm.classWeights)
  }

  /// Trains a head from its initial weights. That takes seconds, so an interrupted trial begins it again.
  private mutating func replaceHead(by headLoop: TrainingLoop) throws {
    var headState = TrainingState(of: headLoop.trial, pretrained: pretrained)
    let initialHead = loop.network.headParameterNames.map { ($0, headState.parameters[$0]) }
    let trained = state.bestParameters ?? state.evaluatedParameters
    headState.parameters = trained.replacing(Dictionary(uniqueKeysWithValues: initialHead))
    try headLoop.run(&headState)
    state.parameters = headState.evaluatedParameters
    state.average = nil
    state.bestParameters = nil
    state.trainingSeconds += headState.trainingSeconds
  }
}

extension TrainingRun: RetrainableModel {
  var counterexamples: ImageSets? { loop.images.counterexamples }

  mutating func retrainHead(on images: ImageSets, with settings: HeadTraining) throws {
    let trial = loop.trial
    // Other trials have the same features only if no layer before the head was trained.
    let sharesFeatures = trial.hasConstantFeatures && trial.arm.trainableLayers == .head
    var headTrial = trial
    headTrial.experiment.weights = sharesFeatures ? trial.weights : nil
    headTrial.experiment.augmentation = nil
    headTrial.learningRate = settings.learningRate
    headTrial.arm = Arm(
      name: trial.arm.name, mitigations: trial.arm.mitigations.map(\.headOnly), trainableLayers: .head,
      optimizer: .adamw, learningRateSchedule: LearningRateSchedule(warmupRatio: 0.1, decay: .linear),
      epochs: settings.steps, batchSize: images.training.count)
    headTrial.arm.weightDecay = settings.weightDecay
    headTrial.arm.classWeights = .balanced
    // Shared features are computed for the whole dataset, others only for these images.
    let training = images.training
    let sets = sharesFeatures ? images : ImageSets(training: training, validation: training, test: training)
    try replaceHead(by: loop.with(headTrial, images: sets))
  }

  func warn(_ message: String) {
    reportWarning(message)
  }
}

extension MitigationSettings {
  /// A mitigation that gives the network the same head, and does nothing else.
  fileprivate var headOnly: MitigationSettings {
    let kind = MitigationKind(name: type.name, title: type.title, definition: type.definition) { _ in
      HeadOnly(base: implementation)
    }
    return MitigationSettings(kind)
  }
}

private struct HeadOnly: Mitigation {
  let base: any Mitigation

  var input: MitigationInput { .nothing }

  var requirement: MitigationRequirement? { nil }

  func replacingHead(of network: Network, for format: ImageFormat) -> Network {
    base.replacingHead(of: network, for: format)
  }
}
