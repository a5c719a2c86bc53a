import Attribution
import Autodiff
import Kernels
import Mitigations
import Networks
import Randomness
import Studies

/// The update of a model's parameters for one batch.
struct TrainingStep {
  private let network: Network
  private let settings: TrainingSettings
  private let seed: UInt64
  private let trainableNames: [String]
  private let learningRateFactors: [String: Double]

  /// The weight of each class in the loss; `nil` if they are equal.
  private let classWeights: [Double]?

  /// See `DataLoader.reweighting`.
  private let reweighting: (any Reweighting)?

  /// The number of training steps over all epochs.
  private let stepCount: Int

  let usesMixedPrecision: Bool

  init(trial: Trial, network: Network, loader: DataLoader, usesMixedPrecision: Bool) {
    self.network = network
    self.usesMixedPrecision = usesMixedPrecision
    settings = trial.settings
    seed = trial.seed
    stepCount = settings.epochs * loader.batchCount
    trainableNames = settings.trainableLayers.parameterNames(of: network)
    learningRateFactors = settings.learningRateMultipliers.factors(for: network)
    let images = loader.trainingImages
    let weights = settings.classWeights.values(
      classIndices: images.classIndices, classCount: images.format.classes.count)
    classWeights = settings.classWeights == .equal ? nil : weights
    reweighting = loader.reweighting
  }

  /// The result of a training step, which a device may still be computing.
  struct Result {
    /// The loss as a constant scalar.
    fileprivate let loss: Tensor

    fileprivate let logitIndices: ElementIndices

    /// The class of each image.
    let classes: [Int]

    fileprivate let classCount: Int

    /// The labels and the constant logits of a shared network; otherwise `nil`.
    let labels: (batch: LabelBatch, logits: Tensor)?

    /// The mean loss before the update, and the number of correct predictions. Waits for the device.
    func read() -> (loss: Double, correctCount: Int) {
      let predictions = logitIndices.values.map { $0 % classCount }
      return (Double(loss.scalar), zip(predictions, classes).count { $0 == $1 })
    }
  }

  func run(_ state: inout TrainingState, on batch: DataLoader.Batch) -> Result {
    let parameters = state.parameters.requiringGradients(for: trainableNames)
    let step = state.optimizer.state.steps
    let classes = batch.classes
    let pass = forwardPass(parameters, batch, in: state)
    let loss = pass.objective(logits: pass.outputs.logits, classes: classes, batches: pass.batches)
    let gradients = namedGradients(of: loss, parameters)
    state.groupLogWeights = reweightedLoss(on: batch, in: state)?.updatedLogWeights(
      logits: pass.outputs.logits, classes: classes)
    let rate = settings.learningRate * settings.learningRateSchedule.factor(step: step, of: stepCount)
    state.optimizer.update(&state.parameters, gradients: consume gradients) { [learningRateFactors] name in
      rate * learningRateFactors[name, default: 1]
    }
    for (name, statistic) in pass.outputs.runningStatistics {
      state.parameters[name] = statistic
    }
    state.average?.add(state.parameters, step: step + 1)
    return Result(
      loss: loss.detached, logitIndices: pass.outputs.logits.indicesOfRowMaxima, classes: classes,
      classCount: network.classCount, labels: batch.labels.map { ($0, pass.outputs.logits.detached) })
  }

  private func namedGradients(of loss: Tensor, _ parameters: Parameters) -> [(name: String, gradient: Tensor)] {
    var gradients = gradient(of: loss, wrt: trainableNames.map { parameters[$0] }, isDifferentiable: false)
    if settings.maxGradientNorm > 0 { gradients = clipped(gradients, maxNorm: settings.maxGradientNorm) }
    return zip(trainableNames, gradients).map { (name: $0, gradient: $1) }
  }

  /// Returns the norms of the gradients of both terms of the loss; `nil` without a heatmap term, or if one overflows.
  func gradientNorms(_ state: TrainingState, on batch: DataLoader.Batch) -> GradientNorms? {
    guard batch.mitigations.contains(where: { $0.applied.lossTerm != nil }) else { return nil }
    let parameters = state.parameters.requiringGradients(for: trainableNames)
    let pass = forwardPass(parameters, batch, in: state)
    let norms = pass.objective.gradientNorms(
      logits: pass.outputs.logits, classes: batch.classes, batches: pass.batches,
      parameters: trainableNames.map { parameters[$0] })
    // Results are stored as JSON, which has only finite numbers.
    return (norms.classification + norms.heatmap).isFinite ? norms : nil
  }

  private struct ForwardPass {
    let objective: Objective
    let outputs: Network.Outputs

    /// The batches, one for each term of the objective.
    let batches: [TrainingBatch]
  }

  private func reweightedLoss(on batch: DataLoader.Batch, in state: TrainingState) -> (any ReweightedLoss)? {
    reweighting?.loss(on: batch.indices, logWeights: state.groupLogWeights, labelSmoothing: settings.labelSmoothing)
  }

  private func forwardPass(_ parameters: Parameters, _ batch: DataLoader.Batch, in state: TrainingState) -> ForwardPass
  {
    let step = state.optimizer.state.steps
    let loss: any ClassificationLoss =
      batch.labels ?? reweightedLoss(on: batch, in: state)
      ?? settings.classificationLoss.loss(
        classWeights: classWeights, labelSmoothing: settings.labelSmoothing, offsets: batch.logitOffsets)
    let objective = Objective(classification: loss, terms: batch.mitigations.compactMap(\.applied.lossTerm))
    let mode = TrainingMode(
      seed: RandomGenerator.derive(seed, "step", "\(step)"), freezesBatchNorm: settings.batchNorm == .frozen,
      usesMixedPrecision: usesMixedPrecision)
    let outputs = batch.input.outputs(
      of: network, parameters, layers: objective.layers, needsInputGradients: objective.needsInputGradients,
      training: mode)
    let model = TrainingBatch.Model(network, parameters, trainedParameterNames: trainableNames, mode: mode)
    let batches = batch.mitigations.filter { $0.applied.lossTerm != nil }.map { applied, masks in
      let explained = batch.labels?.guided(outputs) ?? (outputs: outputs, classes: batch.classes)
      var trainingBatch = TrainingBatch(
        explained.outputs, classes: explained.classes, hasMask: masks.hasMask, model: model, seed: mode.seed,
        outside: masks.penalties)
      trainingBatch.regionFractions = masks.regionFractions
      // Images and copies share a pass. Apart, batch normalization would remove what all copies have in common.
      if applied.settings.type.effects.contains(.pairsImages) {
        trainingBatch.pairedLogits = batch.pairs.map { network($0, parameters, training: mode).logits }
      }
      return trainingBatch
    }
    return ForwardPass(objective: objective, outputs: outputs, batches: batches)
  }
}
