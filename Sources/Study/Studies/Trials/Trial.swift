import Kernels
import Search

/// The training and test of one model, with everything that a worker needs to know about it.
package struct Trial: Codable, Sendable, Equatable {
  /// The position in the study, from 0.
  package var number: Int

  /// The unique ID, which is also the name of the trial's directory, such as `size-paper-07`.
  package var id: String

  /// The position in the arm, from 0. Trials of an experiment with the same replicate have the same seed, so that arms
  /// can be compared in pairs.
  package var replicate: Int

  /// The seed of the initial weights, the order of the images and their augmentation.
  package var seed: UInt64

  /// The seed from which images are generated, which is the same for all trials of an experiment.
  package var imageSeed: UInt64

  /// The experiment, without its arms. In a cross-validation, its split sizes are those of `fold`.
  package var experiment: Experiment

  /// The arm, with `sampledValues` applied. If `hasUnsampledValues`, it has placeholders, only to estimate the cost.
  package var arm: Arm

  /// The sampled hyperparameters, except conditional ones that do not apply to the sampled categorical values.
  package var sampledValues: SettingValues = [:]

  /// Whether the trial is one of `Experiment.finalTrials`, whose seeds no search has used.
  package var isFinal = false

  /// The `round` of the search whose settings this final trial repeats; `nil` for all other trials.
  package var winnerRound: Int?

  /// The index of the trial's search space in `Arm.stages`; `nil` unless the search was refined.
  package var searchStage: Int?

  /// The trial's values of the settings that only other stages sample; `nil` unless the search was refined.
  var fixedValues: SettingValues?

  /// The SHA-256 digest of the settings of all `Arm.alternatives` if `hasDeferredChoice`; otherwise `nil`.
  var alternativesDigest: String?

  /// The SIMD instruction set that the worker must use; `nil` for the widest one that its CPU has.
  package var instructionSet: InstructionSet?

  /// The device that the worker must use; `nil` if either a GPU or a CPU will do.
  package var requiredDevice: RequiredDevice?

  package init(
    number: Int, id: String, replicate: Int, seed: UInt64, imageSeed: UInt64, experiment: Experiment, arm: Arm
  ) {
    self.number = number
    self.id = id
    self.replicate = replicate
    self.seed = seed
    self.imageSeed = imageSeed
    self.experiment = experiment
    self.arm = arm
  }

  /// The fold of a cross-validation on which the model is tested; `nil` without folds.
  package var fold: Int? { experiment.source.foldCount.map { replicate % $0 } }

  /// The repetition of a repeated k-fold cross-validation, from 0; without folds, the replicate. Samplers choose one
  /// hyperparameter configuration per repetition, so that it is trained on all folds.
  package var round: Int { replicate / (experiment.source.foldCount ?? 1) }

  /// The number of training steps over all epochs. The last batch of an epoch may be smaller than the others.
  package var stepCount: Int { arm.epochs * ((experiment.images.training + arm.batchSize - 1) / arm.batchSize) }

  /// Whether the trial trains the winner of a search again.
  package var repeatsWinner: Bool { winnerRound != nil }

  /// Whether a Bayesian sampler on the coordinator chooses the trial's values when it begins.
  package var hasDeferredValues: Bool { arm.isAdaptive && !isFinal }

  /// Whether the sampler has yet to do so.
  package var hasUnsampledValues: Bool { hasDeferredValues && sampledValues.isEmpty }

  /// Whether a Bayesian sampler chooses among several `Arm.alternatives`, such as optimizers, when the trial begins.
  var hasDeferredChoice: Bool { alternativesDigest != nil }
}

package enum RequiredDevice: String, Codable, Sendable {
  case cpu, gpu
}
