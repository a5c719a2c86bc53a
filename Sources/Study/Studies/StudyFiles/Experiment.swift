/// A dataset, and the arms that are compared on it.
package struct Experiment: Codable, Sendable, Equatable {
  package var name: String
  package var source: ImageSource

  /// The numbers of images. All trials of the experiment share these images.
  package var images: ImageCounts

  /// The precision that the study file requests for frozen layers; see `usesBFloat16` for the resolved one.
  package var precision = Precision.auto

  /// Whether frozen layers compute in bfloat16, on every host. Fixed when the study begins.
  package var usesBFloat16 = false

  /// The number of trials (replicates) per arm. Trial k has the same seed in every arm.
  package var trialsPerArm: Int

  /// The study file's `trials_per_arm` if it was rounded up to a multiple of the number of folds; otherwise `nil`.
  package var requestedTrialsPerArm: Int?

  /// The number of seeds with which the winner of each search is trained again; `nil` if a search is represented by
  /// the trial that has won it.
  package var finalTrials: Int?

  /// The validation accuracy below which models are excluded from comparisons; 0 excludes none.
  package var minValidationAccuracy: Double

  /// A second minimum, for the model-selection metric (`EpochResult.selectionAccuracy`); `nil` for none.
  package var minSelectionAccuracy: Double?

  /// The tests of each model; by default, its class activation maps are scored.
  package var evaluation = EvaluationPlan.activationMaps

  package var arms: [Arm]

  /// The names of the arms that are left out, since the experiment's label has too few masks.
  package var omittedArms: [String] = []

  package init(
    name: String, source: ImageSource, images: ImageCounts, trialsPerArm: Int, minValidationAccuracy: Double,
    arms: [Arm]
  ) {
    self.name = name
    self.source = source
    self.images = images
    self.trialsPerArm = trialsPerArm
    self.minValidationAccuracy = minValidationAccuracy
    self.arms = arms
  }

  /// The number of training images; in a cross-validation, that of the smallest fold.
  var minTrainingImageCount: Int { source.foldCounts?.map(\.training).min() ?? images.training }
}
