import Datasets
import Documents
import Images
import Kernels

/// The contents of a study file: experiments whose arms are compared.
package struct Study: Codable, Sendable, Equatable {
  package var name: String

  /// The seed that determines all randomness of the study.
  package var seed: UInt64

  /// The experiments, of which there is at least one. Their names are unique.
  package var experiments: [Experiment]

  package var question: String?

  /// The comparisons in the study file; empty for the default ones (see `plannedComparisons`).
  package var comparisons: [PlannedComparison] = []

  /// Arms count as equivalent if their difference is shown to be smaller, in the unit of `results.csv`.
  package var equivalenceMargin = 0.03

  /// The published results that the study replicates.
  package var published: [PublishedComparison] = []

  /// Folders or tables of images on which all models are tested after the training.
  package var external: [ExternalDataset] = []

  package var subset: StudySubset?

  /// The instruction set that all workers use, for identical results on different CPUs; `nil` for the widest that each
  /// CPU has.
  package var instructionSet: InstructionSet?

  package var device = StudyDevice.auto

  package var maxTime: MaxTime?

  /// Creates a study. Unlike `StudyFile`, this initializer and the initializers of the study's parts do not validate
  /// values.
  package init(name: String, seed: UInt64, experiments: [Experiment]) {
    self.name = name
    self.seed = seed
    self.experiments = experiments
  }
}

/// The devices that train a study: the value of the field `device`.
package enum StudyDevice: String, Codable, Sendable, CaseIterable {
  /// Trials use the devices of the workers, but the same kind if they are compared with each other.
  case auto

  case cpu
  case gpu
  case any

  /// The device that every trial needs; `nil` if both will do.
  var requiredDevice: RequiredDevice? {
    switch self {
    case .gpu: return .gpu
    case .cpu: return .cpu
    case .auto, .any: return nil
    }
  }
}

/// A dataset, and the arms that are compared on it.
package struct Experiment: Codable, Sendable, Equatable {
  package var name: String
  package var source: ImageSource

  /// The numbers of images. All trials of the experiment share these images.
  package var images: ImageCounts

  /// The field `precision`.
  package var precision = Precision.auto

  /// Whether frozen layers compute in bfloat16, on every host. Fixed when the study begins.
  package var usesBFloat16 = false

  /// Replicate k has the same random initial weights and order of images in every arm.
  package var trialsPerArm: Int

  /// The number that was rounded up to `trialsPerArm` for a cross-validation; `nil` if there was no need.
  package var requestedTrialsPerArm: Int?

  /// Models below the minimum accuracies are excluded from comparisons.
  package var minValidationAccuracy: Double

  /// The minimum robust accuracy, or validation accuracy if the robust one is unknown; `nil` for no minimum.
  package var minSelectionAccuracy: Double?

  package var evaluation: EvaluationPlan
  package var arms: [Arm]

  package init(
    name: String, source: ImageSource, images: ImageCounts, trialsPerArm: Int, minValidationAccuracy: Double,
    evaluation: EvaluationPlan = .activationMaps, arms: [Arm]
  ) {
    self.name = name
    self.source = source
    self.images = images
    self.evaluation = evaluation
    self.trialsPerArm = trialsPerArm
    self.minValidationAccuracy = minValidationAccuracy
    self.arms = arms
  }
}

package struct ImageCounts: Codable, Sendable, Equatable {
  package var training: Int
  package var validation: Int
  package var test: Int

  package init(training: Int, validation: Int, test: Int) {
    self.training = training
    self.validation = validation
    self.test = test
  }

  package subscript(split: DatasetSplit) -> Int {
    switch split {
    case .training: training
    case .validation: validation
    case .test: test
    }
  }

  /// The numbers in words, as in `70 training, 15 validation and 15 test images`.
  package func title(in source: ImageSource) -> String {
    let title = "\(training) training, \(validation) validation and \(test) test images"
    return source.foldCounts.map { "\($0.count)-fold cross-validation: \(title) in the first fold" } ?? title
  }

  func limited(to count: Int) -> ImageCounts {
    ImageCounts(training: min(training, count), validation: min(validation, count), test: min(test, count))
  }

  /// The maximum number of images in a split. That many synthetic images and their masks take 3 GB.
  package static let maxCount = 100_000

  /// - Parameter divisor: see `ImageSource.imageCountDivisor`.
  package init(_ field: DocumentField, divisor: Int = 1) throws {
    let fields = try field.fields(known: ["training", "validation", "test"])

    func count(_ name: String) throws -> Int {
      let field = try fields.required(name)
      let count = try field.integer(in: 1...Self.maxCount)
      guard count.isMultiple(of: divisor) else { throw field.error(expected: Self.multiple(of: divisor)) }
      return count
    }

    self.init(training: try count("training"), validation: try count("validation"), test: try count("test"))
  }

  static func multiple(of divisor: Int) -> String {
    "a multiple of \(divisor), for balanced classes"
  }
}
