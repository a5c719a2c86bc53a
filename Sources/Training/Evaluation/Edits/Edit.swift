import Attribution
import Images
import Statistics

/// A change of test images that should keep their classes. A model that fails on the edited images relies on what has
/// changed.
///
/// An edit makes one or more versions of the images, such as a control with the same seams. Each of its quantities
/// names the version that it is measured on.
package struct Edit: Sendable {
  package static let all: [Edit] = [
    .exchange,
    .swap,
    .variants,
    .framing,
    .paste,
  ]

  /// The metrics of the edit. It runs if an experiment evaluates the first, whose version also names the edit.
  package let quantities: [Quantity]

  /// Whether the edit runs when all trials have ended, one `Stage` after the other.
  package var isStaged = false

  /// Returns the number of edited images, by which durations are estimated. The edits whose work
  /// depends on the model are estimated by `TrialWork`.
  package var imageCount: @Sendable (_ sampleSize: Int, _ testCount: Int) -> Int = { _, _ in 0 }

  /// Edits the images, and classifies them. Throws `CancellationError`, and the errors of the device.
  package let run: @Sendable (EditContext) throws -> EditResult

  package var name: String { quantities[0].version ?? "" }
}

/// What an edit may use.
package struct EditContext {
  /// The maximum number of a dataset's images that an edit samples. This many find a drop of 10 points.
  package static let maxSampleSize = 250

  package let classifier: EditedImageClassifier
  package let images: ImageDataset

  /// The class that the model predicts for each unedited image.
  package let predictedClasses: [Int]

  /// The seed is the same for all arms, so that they get the same edited images.
  package let seed: UInt64

  /// This model's share of `maxSampleSize`.
  package var sampleSize = maxSampleSize

  /// The part of its sample that a staged edit takes.
  package var stage = Edit.Stage.first

  /// The training images that lend their irrelevant regions; `nil` if they are unknown.
  package var donors: RegionDonors?

  /// The concept to paste, as the only one of these.
  package var concepts: Concepts?

  /// Finds the objects. Returns `nil` if nothing can.
  package var swapTest: () throws -> SwapTest? = { nil }

  /// Receives the images on which the evaluation continues, such as `zoomed test images`.
  package var willEvaluate: (_ images: String) -> Void = { _ in }

  package init(_ classifier: EditedImageClassifier, images: ImageDataset, predictedClasses: [Int], seed: UInt64) {
    self.classifier = classifier
    self.images = images
    self.predictedClasses = predictedClasses
    self.seed = seed
  }
}

/// What a model did with the images of an `Edit`.
package struct EditResult {
  package var versions: [String: EditedPredictions] = [:]
  package var obstacle: Edit.Obstacle?
  package var examples: [SwapExample] = []
}

/// A model's decisions on one version of some test images.
package struct EditedPredictions: Codable, Sendable, Equatable {
  /// The index of each image in its test set.
  package let images: [Int]

  /// The class that is predicted for each image, or -1 if it is only known to be wrong.
  package let classes: [Int]

  /// Whether the edit has changed the prediction for each image, or `nil` if it has left the image as it was.
  package var flips: [Bool?]?

  package init(images: [Int], classes: [Int], flips: [Bool?]? = nil) {
    self.images = images
    self.classes = classes
    self.flips = flips
  }

  /// Returns the predictions of two stages.
  package func followed(by rest: EditedPredictions) -> EditedPredictions {
    EditedPredictions(
      images: images + rest.images, classes: classes + rest.classes, flips: flips.map { $0 + (rest.flips ?? []) })
  }

  /// - Parameter unedited: the outcomes of all images of the test set.
  package func outcomes(among unedited: Outcomes) -> Outcomes {
    var outcomes = unedited.subset(images).deciding(classes)
    outcomes.values = flips?.map { isFlipped in isFlipped.map { $0 ? 1 : 0 } ?? .nan } ?? []
    return outcomes
  }
}

extension Outcomes {
  /// Creates the outcomes of at least one of a dataset's images.
  init(_ decisions: [Decision], on images: ImageDataset, at indices: [Int]) {
    self.init(decisions, trueClasses: images.classIndices(indices))
  }
}

extension ImageDataset {
  package func classIndices(_ indices: some Collection<Int>) -> [Int] {
    indices.map { classIndices[$0] }
  }
}
