import Attribution
import Images
import Randomness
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
    .properties,
  ]

  package let name: String

  /// The metrics of the edit. If it has no `cues`, it runs in the trials of an experiment that evaluates the first.
  package var quantities: [Quantity] = []

  /// Returns the cues that the edit tests, each with its `Step`. These run when all trials have ended.
  package var cues: (@Sendable (FoundCues) -> [Cue])?

  /// Returns the control and the edited version of an image, if that needs no other image.
  package var versions: Versions?

  /// Edits the images, and classifies them. Throws `CancellationError`, and the errors of the device.
  package let run: @Sendable (EditContext) throws -> EditResult

  package typealias Versions =
    @Sendable (Step, _ pixels: [Float], ImageFormat, inout RandomGenerator) -> (control: [Float], edited: [Float])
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

  /// This model's share of the images on which a cue is tested.
  package var cueSampleSize: Int { max(sampleSize / 8, 2) }

  /// The step of a cue's edit.
  package var step: Edit.Step?

  /// The logits of the unedited images; `nil` if they are unknown.
  package var logits: ClassLogits?

  /// The training images that lend their irrelevant regions; `nil` if they are unknown.
  package var donors: RegionDonors?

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
package struct EditResult: Codable {
  package var versions: [String: EditedPredictions] = [:]
  package var obstacle: Edit.Obstacle?
  package var examples: [SwapExample] = []

  /// Workers send the examples in the compressed form of `TrialExamples`.
  private enum CodingKeys: CodingKey {
    case versions, obstacle
  }
}

/// A model's decisions on one version of some test images.
package struct EditedPredictions: Codable, Sendable, Equatable {
  /// The index of each image in its test set.
  package let images: [Int]

  /// The class that is predicted for each image, or -1 if it is only known to be wrong.
  package let classes: [Int]

  /// Whether the edit has changed the prediction for each image, or `nil` if it has left the image as it was.
  package var flips: [Bool?]?

  /// The calibrated logits; `nil` unless the edit tests a cue, and before version 6.
  package var logits: ClassLogits?

  package init(images: [Int], classes: [Int], flips: [Bool?]? = nil, logits: ClassLogits? = nil) {
    self.logits = logits
    self.images = images
    self.classes = classes
    self.flips = flips
  }

  init(_ decisions: [Decision], images: [Int]) {
    self.init(images: images, classes: decisions.map(\.classIndex), logits: ClassLogits(of: decisions))
  }

  /// Returns the predictions of two stages.
  package func followed(by rest: EditedPredictions) -> EditedPredictions {
    EditedPredictions(
      images: images + rest.images, classes: classes + rest.classes, flips: flips.map { $0 + (rest.flips ?? []) },
      logits: logits.flatMap { own in
        rest.logits.map { ClassLogits(own.values + $0.values, classCount: own.classCount) }
      })
  }

  /// - Parameter unedited: the outcomes of all images of the test set.
  package func outcomes(among unedited: Outcomes) -> Outcomes {
    var outcomes = unedited.subset(images).deciding(classes, logits: logits?.values ?? [])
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
