import Images
import Mitigations
import Models
import Networks
import Studies

/// A branch of a model in training, and the loop that trains it.
struct TrainingRun {
  let preparation: ModelPreparation
  let loop: TrainingLoop
  var state: TrainingState
  let warn: (String) -> Void

  /// Trains the branch for its remaining epochs, and lets the mitigations change it.
  mutating func train() throws {
    try loop.run(&state)
    for mitigation in loop.trial.arm.mitigations {
      try mitigation.implementation.didEndTraining(&self)
    }
  }

  /// The branch with the weights that the training has kept.
  var branch: Branch { preparation.branch(with: state.bestParameters ?? state.evaluatedParameters) }

  /// Returns the branch with a new head, which is trained on other images of the dataset.
  mutating func branch(refittedTo sets: ImageSets) throws -> Branch {
    let images = preparation.images(of: sets.withoutUnselectedSlices)
    return preparation.branch(with: try parameters(withHeadBy: loop.with(loop.trial, images: images)))
  }

  /// Trains a head from its initial weights. That takes seconds, so an interrupted trial begins it again.
  private mutating func parameters(withHeadBy headLoop: TrainingLoop) throws -> Parameters {
    var headState = TrainingState(of: headLoop.trial, pretrained: preparation.weights)
    let initialHead = loop.network.headParameterNames.map { ($0, headState.parameters[$0]) }
    let trained = state.bestParameters ?? state.evaluatedParameters
    headState.parameters = trained.replacing(Dictionary(uniqueKeysWithValues: initialHead))
    try headLoop.run(&headState)
    state.trainingSeconds += headState.trainingSeconds
    return headState.evaluatedParameters
  }
}

extension TrainingRun: RetrainableModel {
  var counterexamples: ImageSets? { loop.images.counterexamples }

  mutating func retrainHead(on images: ImageSets, with settings: HeadTraining) throws {
    let trial = loop.trial
    // Other trials have the same features only if no layer before the head was trained.
    let sharesFeatures = trial.featurePlan != .recomputed && trial.arm.trainableLayers == .head
    var arm = Arm(
      name: trial.arm.name, mitigations: trial.arm.mitigations.map(\.headOnly), trainableLayers: .head,
      optimizer: .adamw, learningRate: settings.learningRate, learningRateSchedule: .warmupLinearDecay,
      epochs: settings.steps, batchSize: images.training.count)
    arm.model = trial.arm.model
    arm.targetLayers = trial.arm.targetLayers
    arm.weights = sharesFeatures ? trial.arm.weights : nil
    arm.inputNormalization = trial.arm.inputNormalization
    arm.weightDecay = settings.weightDecay
    arm.classWeights = .balanced
    var headTrial = trial
    headTrial.arm = arm
    // Shared features are computed for the whole dataset, others only for these images.
    let training = images.training
    let sets = sharesFeatures ? images : ImageSets(training: training, validation: training, test: training)
    state.parameters = try parameters(withHeadBy: loop.with(headTrial, images: sets))
    state.average = nil
    state.bestParameters = nil
  }
}

extension MitigationSettings {
  /// A mitigation that gives the network the same head, and does nothing else.
  fileprivate var headOnly: MitigationSettings {
    let kind = MitigationKind(
      name: type.name, title: type.title, mechanism: .headCorrection, definition: type.definition
    ) { _ in
      HeadOnly(base: implementation)
    }
    return MitigationSettings(kind)
  }
}

private struct HeadOnly: Mitigation {
  let base: any Mitigation

  var requirement: MitigationRequirement? { nil }

  func replacingHead(of network: Network, for format: ImageFormat) -> Network {
    base.replacingHead(of: network, for: format)
  }
}
