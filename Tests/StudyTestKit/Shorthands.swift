import Attribution
import DatasetSources
import Datasets
import Demos
import Documents
import Foundation
import Images
import Mitigations
import Studies
import TrialResults

// Shorter forms of what many tests of studies write.

extension StudyFile {
  /// Returns the study of a text.
  /// - Parameter directory: the base of relative paths; `nil` for one that has only `StandInWeights`.
  package static func parse(text: String, name: String, directory: URL? = nil) throws -> Study {
    guard let directory else { return try parse(text: text, name: name, withStandInsIn: StandInWeights.directory) }
    return try StudyFile(text: text, name: name, directory: directory).resolved(with: DatasetStore())
  }

  package static func parse(text: String, name: String, withStandInsIn directory: URL) throws -> Study {
    let file = try StudyFile(text: text, name: name, directory: directory)
    try StandInWeights.write(for: file)
    return try file.resolved(with: DatasetStore())
  }

  /// Returns the resolved study of a file, or a subset of it, and its text.
  package static func load(path: String, trials: Int? = nil, images: Int? = nil) throws -> (study: Study, text: String)
  {
    let file = try StudyFile(path: path).subset(trials: trials, images: images)
    return (try file.resolved(with: DatasetStore()), file.text)
  }

  package static func subsetText(of text: String, trials: Int?, images: Int?, name: String) throws -> String {
    try StudyFile(text: text, name: name).subset(trials: trials, images: images).text
  }
}

extension ImageSets {
  /// Reads or generates images without a cache.
  package init(_ source: Source) throws {
    try self.init(source, from: DatasetStore())
  }

  package init(generating dataset: SyntheticDataset, shortcutStrength: Double?, counts: ImageCounts, seed: UInt64) {
    self = CardiacImages(dataset, shortcutStrength: shortcutStrength)
      .generate(training: counts.training, validation: counts.validation, test: counts.test, seed: seed)
  }
}

extension ImageSource {
  /// Creates a dataset without images from the field `data` of a study file.
  package init(data: String, format: ImageFormat) throws {
    let settings = try DatasetSettings(
      DocumentField(document: data, file: "study.yaml", expected: "data"), directory: nil)
    let count = ImageCounts.maxCount
    let counts = ImageCounts(training: count, validation: count, test: count)
    self = .custom(CustomDataset(settings: settings, seed: 1, format: format, counts: counts, digest: ""))
  }

  package static func synthetic(_ dataset: SyntheticDataset, shortcutStrength: Double?) -> ImageSource {
    .generated(.cardiac(CardiacImages(dataset, shortcutStrength: shortcutStrength)))
  }

  package var syntheticDataset: SyntheticDataset? { generator?.dataset }

  package var shortcutStrength: Double? { generator?.shortcutStrength }
}

extension Quantity {
  package static let onMarker = onRegion("marker")
  package static let accuracyMarkerSwapped = accuracy(on: .swapped)
  package static let flipRateMarkerSwapped = flipRate(on: .swapped)
}

extension Metric {
  package static let hirescamOnMarker = Metric(.hirescam, .onMarker)
  package static let gradcamOnMarker = Metric(.gradcam, .onMarker)
}

extension Arm {
  /// Returns the names of the settings in which two arms differ.
  package func differingSettings(from other: Arm) -> [String] {
    ArmSetting.all.filter { !hasSame($0, as: other) }.map(\.name)
  }

  /// The first of the `alternatives`.
  package var settings: TrainingSettings {
    get { alternatives[0] }
    set { alternatives[0] = newValue }
  }

  package init(
    name: String, classificationLoss: ClassificationLossKind = .crossEntropy, mitigations: [MitigationSettings] = [],
    trainableLayers: TrainableLayers = .all, optimizer: OptimizerKind = .adam, learningRate: Double,
    learningRateSchedule: LearningRateSchedule = .constant, epochs: Int, batchSize: Int
  ) {
    let settings = TrainingSettings(
      classificationLoss: classificationLoss, mitigations: mitigations, trainableLayers: trainableLayers,
      optimizer: optimizer, learningRate: learningRate, learningRateSchedule: learningRateSchedule, epochs: epochs,
      batchSize: batchSize)
    self.init(name: name, alternatives: [settings])
  }
}

extension Trial {
  /// An arm of which this is the only trial.
  package var arm: Arm {
    get { Arm(name: armName, search: search, alternatives: [settings]) }
    set { (armName, search, settings) = (newValue.name, newValue.search, newValue.settings) }
  }
}

extension TrainingSettings {
  /// The mitigation, if there is at most one.
  package var mitigation: MitigationSettings? {
    get {
      precondition(mitigations.count <= 1, "there are several mitigations")
      return mitigations.first
    }
    set { mitigations = newValue.map { [$0] } ?? [] }
  }
}

extension Metric {
  package static let gradcamInside = Metric(.gradcam, .inside)
}

extension ModelKind {
  package static let vgg16 = ModelKind.named("vgg16")
}

extension EpochResult {
  /// Creates a made-up epoch of a trained model, whose score is the mean of its accuracy and its robust accuracy.
  package init(
    trainingLoss: Double, trainingAccuracy: Double, validationLoss: Double, validationAccuracy: Double,
    robustAccuracy: Double? = nil, gradientNorms: GradientNorms? = nil
  ) {
    let value = (validationAccuracy + (robustAccuracy ?? validationAccuracy)) / 2
    self.init(
      trainingLoss: trainingLoss, trainingAccuracy: trainingAccuracy, validationLoss: validationLoss,
      validationAccuracy: validationAccuracy, robustAccuracy: robustAccuracy,
      score: ValidationScore(robustAccuracy == nil ? .balancedAccuracy : .score, value: value),
      gradientNorms: gradientNorms)
  }

  /// Changes the accuracy of a made-up epoch, and its score with it.
  package mutating func setValidationAccuracy(_ accuracy: Double) {
    self = EpochResult(
      trainingLoss: trainingLoss, trainingAccuracy: trainingAccuracy, validationLoss: validationLoss,
      validationAccuracy: accuracy, robustAccuracy: robustAccuracy, gradientNorms: gradientNorms)
  }
}

extension MitigationSettings {
  /// Creates settings whose weight is not adapted to the dataset.
  package init(
    type: MitigationKind, method: AttributionMethodKind, targetClass: TargetClass, mask: MaskKind = .inside,
    weight: Double, fill: RegionFill? = nil
  ) {
    self.init(type)
    self.method = method
    self.targetClass = targetClass
    self.mask = mask
    self.weight = weight
    self.fill = fill
    scalesWeight = false
  }
}
