import Kernels

/// A dataset, and the arms that are compared on it.
package struct Experiment: Codable, Sendable, Equatable {
  package var name: String
  package var source: ImageSource

  /// The number of images in each split. All trials of the experiment use the same images.
  package var images: ImageCounts

  /// The precision that the study file requests for frozen layers; `nil` if it does not.
  package var precision: Precision?

  /// The format in which frozen layers compute. It is decided when the study begins, and applies to all workers.
  package var usedPrecision = ProductFormat.float32

  /// The number of trials (replicates) per arm. Trial k has the same seed in every arm.
  package var trialsPerArm: Int

  /// The study file's `trials_per_arm` if it was rounded up to a multiple of the number of folds; otherwise `nil`.
  package var requestedTrialsPerArm: Int?

  /// The number of new seeds with which the best configuration of each search is trained again. If it is `nil`, the
  /// best trial of each search is used for comparisons directly.
  package var finalTrials: Int?

  /// The validation accuracy below which models are excluded from comparisons; 0 excludes none.
  package var minValidationAccuracy: Double

  /// The minimum `EpochResult.selectionAccuracy` that a model needs to be included in comparisons; `nil` for no
  /// minimum.
  package var minSelectionAccuracy: Double?

  /// The tests that are run on each trained model. By default, its HiResCAM and Grad-CAM heatmaps are evaluated.
  package var evaluation = EvaluationPlan.activationMaps

  package var arms: [Arm]

  /// The names of the arms that are left out, because the experiment's label has too few masks or has no groups.
  package var omittedArms: [String] = []

  /// The names in the field `retired_arms`; `nil` without it.
  package var retiredArms: [String]?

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

  package func isRetired(_ arm: Arm) -> Bool { retiredArms?.contains { $0 == arm.name || $0 == arm.baseName } == true }

  /// The number of training images; in a cross-validation, the minimum over the folds.
  var minTrainingImageCount: Int { source.foldCounts?.map(\.training).min() ?? images.training }
}
