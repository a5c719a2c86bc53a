import Kernels
import Search

/// The training and test of one model, with everything that a worker needs to know about it.
package struct Trial: Codable, Sendable, Equatable {
  /// The index of the trial in the study, from 0.
  package var number: Int

  /// The unique ID, which is also the name of the trial's directory, such as `size-paper-07`.
  package var id: String

  /// The index of the trial in its arm, from 0. Trials of an experiment with the same replicate have the same seed, so
  /// that arms can be compared in pairs.
  package var replicate: Int

  /// The seed of the initial weights, the order of the images and their augmentation.
  package var seed: UInt64

  /// The seed from which images are generated, which is the same for all trials of an experiment.
  package var imageSeed: UInt64

  /// The experiment, without its arms. In a cross-validation, its split sizes are those of `fold`.
  package var experiment: Experiment

  package var armName: String

  /// The search of the arm, in the stage that this trial belongs to.
  package var search: ArmSearch

  /// The settings, with `sampledValues` applied. While `hasUnsampledValues` is `true`, the sampled ones hold
  /// placeholders, which serve only to estimate the trial's cost.
  package var settings: TrainingSettings

  /// The sampled hyperparameters. Conditional hyperparameters that are inactive for this trial are absent.
  package var sampledValues: SettingValues = [:]

  /// The values of the settings that only another `SearchStage` samples; `nil` without such stages.
  var fixedValues: SettingValues?

  /// Whether this is a final trial (see `Experiment.finalTrials`), which is trained with a seed that no search has
  /// used.
  package var isFinal = false

  /// For a final trial of a search, the `round` of the best configuration, which it trains again; otherwise `nil`.
  package var winnerRound: Int?

  /// The SIMD instruction set that the worker must use; `nil` for the widest one that its CPU has.
  package var instructionSet: InstructionSet?

  /// The device that the worker must use; `nil` if either a GPU or a CPU will do.
  package var requiredDevice: RequiredDevice?

  /// Whether the training steps use mixed precision on a device of PyTorch that has bfloat16 in hardware.
  package var allowsMixedPrecision = false

  /// The subset's limit on the images per split, for the other `sharedLabels`; `nil` without either.
  var maxImagesPerSplit: Int?

  /// Creates a trial with the first of an arm's alternatives.
  package init(
    number: Int, id: String, replicate: Int, seed: UInt64, imageSeed: UInt64, experiment: Experiment, arm: Arm
  ) {
    self.number = number
    self.id = id
    self.replicate = replicate
    self.seed = seed
    self.imageSeed = imageSeed
    self.experiment = experiment
    armName = arm.name
    search = arm.search
    settings = arm.alternatives[0]
  }

  /// See `Arm.baseName`.
  package var armBaseName: String { search.gridPoint?.baseName ?? armName }

  /// The fold of a cross-validation on which the model is tested; `nil` without folds.
  package var fold: Int? { experiment.source.foldCount.map { replicate % $0 } }

  /// The repetition of a repeated k-fold cross-validation, from 0; equal to `replicate` without folds. Samplers choose
  /// one hyperparameter configuration per round, so that each configuration is trained on all folds.
  package var round: Int { replicate / (experiment.source.foldCount ?? 1) }

  /// The number of training steps over all epochs. The last batch of an epoch may be smaller than the others.
  package var stepCount: Int {
    settings.epochs * ((experiment.images.training + settings.batchSize - 1) / settings.batchSize)
  }

  /// Whether this is a final trial that trains the best configuration of a search again.
  package var repeatsWinner: Bool { winnerRound != nil }

  /// Whether the model is evaluated on the test images. The trials of a search are not if final trials follow it.
  package var isTested: Bool { isFinal || experiment.finalTrials == nil }

  /// Whether a Bayesian sampler on the coordinator chooses the trial's values when it begins.
  package var hasDeferredValues: Bool { search.isAdaptive && !isFinal }

  /// Whether the trial's hyperparameters come from a Bayesian sampler that has not chosen them yet.
  package var hasUnsampledValues: Bool { hasDeferredValues && sampledValues.isEmpty }
}

package enum RequiredDevice: String, Codable, Sendable {
  case cpu, gpu
}
