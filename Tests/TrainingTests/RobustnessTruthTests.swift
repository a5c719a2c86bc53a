import Attribution
import DatasetSources
import Evaluation
import Foundation
import Images
import Mitigations
import Models
import Networks
import Statistics
import Studies
import StudyTestKit
import TestKit
import Testing
import Training
import TrialResults
import TrialTestKit

/// Robust accuracy against the truth: images on which a shortcut is painted, so that it can be painted on the wrong
/// class as well, annotated in the ways in which people annotate. Serialized, so that scenarios with the same images
/// share a model.
@Suite(.serialized) struct RobustnessTruthTests {
  /// The maximum difference between the reported accuracy and the truth.
  private static let tolerance = 0.05

  /// Twice the standard error of the difference of two accuracies near 0.1 on 360 images. The models depend on the
  /// rounding of the CPU.
  private static let samplingError = 0.045

  struct Scenario: CustomTestStringConvertible, Sendable {
    var testDescription: String
    var shortcut = PaintedShortcut.Shortcut.ruler
    var annotation = PaintedShortcut.Annotation.exact

    /// The fraction of images with the shortcut in each class.
    var frequencies = [0.05, 0.95]

    /// The fraction of each class.
    var shares = [0.5, 0.5]

    var epochs = 8

    /// Whether the masks suffice to report an accuracy for a plain and for a mitigated model.
    var isTold = true

    /// Whether a mitigated model is always tested, and not only with `--thorough`.
    var isMitigated = false

    var hidesObjects: Bool { [.coveringRuler, .largeRuler, .rulerAcross].contains(shortcut) }
  }

  static let scenarios = [
    Scenario(
      testDescription: "a background, boxes around objects", shortcut: .background, annotation: .loose, isTold: false),
    Scenario(testDescription: "exact masks", isMitigated: true),
    Scenario(testDescription: "the same region marked in every image", annotation: .everywhere),
    Scenario(testDescription: "the upper half marked", annotation: .upperHalf, isTold: false),
    Scenario(testDescription: "one artifact of ten marked", annotation: .few, isTold: false),
    Scenario(testDescription: "masks in the wrong place", annotation: .shifted, isTold: false),
    Scenario(testDescription: "object masks", annotation: .object),
    Scenario(
      testDescription: "three classes, an artifact in one", frequencies: [0.05, 0.05, 0.95], shares: [1, 1, 1]),
    Scenario(testDescription: "artifacts that hide objects", shortcut: .coveringRuler, isTold: false),
    Scenario(testDescription: "a background, object masks", shortcut: .background),
  ]

  /// Variants of the other scenarios, tested with `--thorough`.
  static let variants = [
    Scenario(testDescription: "loose boxes", annotation: .loose),
    Scenario(testDescription: "the left half marked", annotation: .leftHalf, isTold: false),
    Scenario(testDescription: "unbalanced classes", shares: [0.8, 0.2]),
    Scenario(testDescription: "artifacts that move and differ in size", shortcut: .movingRuler, epochs: 12),
    Scenario(testDescription: "an artifact in one class alone", frequencies: [0, 1]),
    Scenario(
      testDescription: "an artifact in one class alone, half marked", annotation: .upperHalf, frequencies: [0, 1],
      isTold: false),
    Scenario(testDescription: "large artifacts at random places", shortcut: .largeRuler, epochs: 12, isTold: false),
    Scenario(testDescription: "artifacts across objects", shortcut: .rulerAcross, epochs: 12, isTold: false),
    Scenario(testDescription: "a small artifact", shortcut: .dot),
    Scenario(testDescription: "an artifact that covers most of the image", shortcut: .frame),
    Scenario(testDescription: "a weak shortcut", frequencies: [0.3, 0.9]),
    Scenario(
      testDescription: "a weak shortcut, the region marked in every image", annotation: .everywhere,
      frequencies: [0.3, 0.9]),
  ]

  @Test(arguments: scenarios + (isThorough ? variants : []))
  func `robust accuracy is within 5 points of the truth, or undefined with a reason`(scenario: Scenario) throws {
    let painted = PaintedShortcut(
      scenario.shortcut, annotation: scenario.annotation, frequencies: scenario.frequencies, shares: scenario.shares)
    let (sets, truth) = painted.images()
    // As in a study, a check that fails for the plain model also holds for the mitigated one.
    var hasFailedCheck = false
    for mitigation in scenario.isMitigated || isThorough ? [nil, MitigationSettings(.backgroundExchange)] : [nil] {
      let name = mitigation == nil ? "plain" : "recommended"
      let model = try Self.model(of: scenario, sets, mitigation)
      let evaluator = Evaluator(network: model.network, classificationLoss: CrossEntropy())
      let logits = try evaluator.validate(model.parameters, ModelInput(truth)).logits
      let classCount = truth.format.classes.count
      let decisions = Decision.all(
        logits: logits, classCount: classCount, operatingPoint: OperatingPoint(classCount: classCount))
      let actual = try #require(Outcomes(decisions, trueClasses: truth.classIndices).balancedAccuracy).value
      let robustness = try #require(
        try RobustnessTest(
          of: model.network, model.parameters, on: sets.test, training: sets.training,
          selection: .init(for: sets.training), seed: 7)?.run())
      if let unreliability = robustness.obstacle {
        #expect(robustness.versions == [:])
        #expect(
          !scenario.isTold || scenario.shortcut == .frame, "\(name), truth \(actual): \(unreliability)")
        #expect((unreliability == .hiddenObjects) == scenario.hidesObjects, "\(name): \(unreliability)")
        hasFailedCheck = true
      } else if !hasFailedCheck {
        let told = try #require(robustness.value(of: .robustAccuracy, on: sets.test))
        #expect(told - actual <= Self.tolerance, "\(name): reported \(told), truth \(actual)")
        #expect(actual - told <= Self.tolerance + Self.samplingError, "\(name): reported \(told), truth \(actual)")
      }
      // A plain model follows a strong shortcut, and a mitigation with good masks ends that.
      if scenario.isTold, scenario.frequencies[0] < 0.1, scenario.shortcut != .background {
        #expect(mitigation == nil ? actual < 0.1 : actual > 0.3, "\(name): truth \(actual)")
      }
    }
  }

  @Test(arguments: [PaintedShortcut.Annotation.exact, .object, .everywhere], [0.5, 0.95])
  func `donors are chosen only if the regions reveal the class`(
    annotation: PaintedShortcut.Annotation, frequency: Double
  ) {
    let painted = PaintedShortcut(
      .ruler, annotation: annotation, frequencies: [1 - frequency, frequency], shares: [1, 1])
    #expect(RegionDonors.Selection(for: painted.images().0.training) == (frequency > 0.5 ? .typical : .all))
  }

  private struct Model {
    let network: Network
    let parameters: Parameters
  }

  /// Models without a mitigation, which do not depend on masks, by what was painted on their images. Safe, since the
  /// suite is serialized.
  nonisolated(unsafe) private static var plainModels: [String: Model] = [:]

  private static func model(of scenario: Scenario, _ sets: ImageSets, _ mitigation: MitigationSettings?) throws -> Model
  {
    guard mitigation == nil else { return try train(on: sets, mitigation, epochs: scenario.epochs) }
    let key = "\(scenario.shortcut) \(scenario.frequencies) \(scenario.shares)"
    let model = try plainModels[key] ?? train(on: sets, nil, epochs: scenario.epochs)
    plainModels[key] = model
    return model
  }

  /// Trains a small model as a study would.
  private static func train(on sets: ImageSets, _ mitigation: MitigationSettings?, epochs: Int) throws -> Model {
    var trial = TrainingSamples.trial()
    let counts = ImageCounts(training: sets.training.count, validation: sets.validation.count, test: sets.test.count)
    trial.experiment.source = .custom(
      CustomDataset(
        settings: DatasetSettings(source: .files(.table("painted.csv"))), seed: 1,
        format: sets.training.format, counts: counts, digest: sets.digest))
    trial.experiment.images = counts
    trial.experiment.evaluation = EvaluationPlan(methods: [], slowMethodImages: 0)
    trial.experiment.evaluation.skipsRobustness = true
    trial.settings.classificationLoss = .crossEntropy
    trial.settings.optimizer = .adam
    trial.settings.mitigation = mitigation
    trial.settings.epochs = epochs
    trial.settings.batchSize = 8
    trial.settings.learningRate = 1.5e-3
    trial.settings.learningRateSchedule = LearningRateSchedule(warmupRatio: 0.1, decay: .linear)
    let directory = try TrialDirectory()
    let network = trial.baseNetwork
    _ = try TrialTrainer(trial: trial, images: TrialImages(sets), directory: directory.url).run()
    let parameters = try network.parameters(contentsOf: directory.url.appending(path: TrialResult.weightsFileName))
    return Model(
      network: network, parameters: parameters.requiringGradients(for: []))
  }
}

extension RobustnessTest {
  /// - Parameter training: `nil` if the model has learned from `images`.
  init?(
    of network: Network, _ parameters: Parameters, on images: ImageDataset, training: ImageDataset? = nil,
    selection: RegionDonors.Selection = .typical, seed: UInt64
  ) throws {
    let donors = RegionDonors(BatchedImages(training ?? images), selection: selection)
    try self.init(
      EditedImageClassifier(models: [TrainedModel(network, parameters)]), on: images, donors: donors, seed: seed)
  }
}
