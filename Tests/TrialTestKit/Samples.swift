import Attribution
import Autodiff
import Demos
import Foundation
import Images
import Kernels
import Mitigations
import Networks
import Studies
import StudyTestKit
import TestKit
import Training
import TrialResults

/// Minimal study files.
package enum StudySamples {
  package static let valid = """
    name: sample
    seed: 7
    images: {training: 16, validation: 8, test: 4}
    epochs: 2
    batch_size: 8
    trials_per_arm: 3
    learning_rate: {low: 1e-4, high: 1e-2}
    experiments:
      - name: one
        scenario: size
        arms:
          - name: a
          - name: b
            mitigation: {type: energy, weight: 0.5}
      - name: two
        scenario: tag
        arms:
          - name: a

    """

  /// The valid study with a replaced text.
  package static func valid(replacing old: String, by new: String) -> String {
    guard let range = valid.firstRange(of: old) else { return "the sample has no '\(old)'" }
    return valid.replacingCharacters(in: range, with: new)
  }

  /// The error for a study file; `nil` if it is valid.
  package static func failure(_ text: String) -> String? {
    do {
      _ = try StudyFile.parse(text: text, name: "study.yaml")
      return nil
    } catch {
      return "\(error)"
    }
  }
}

extension String {
  fileprivate func replacingCharacters(in range: Range<String.Index>, with text: String) -> String {
    String(self[..<range.lowerBound]) + text + String(self[range.upperBound...])
  }
}

/// Minimal records with distinct values.
package enum RecordSamples {
  package static let heatmapArm = Arm(
    name: "heatmap", classificationLoss: .meanSquaredError,
    mitigations: [MitigationSettings(type: .paper, method: .hirescam, targetClass: .trueClass, weight: 1)],
    trainableLayers: .all, optimizer: .adam, learningRate: 1e-5, epochs: 1, batchSize: 16)

  package static func experiment(arm: Arm = heatmapArm) -> Experiment {
    Experiment(
      name: "size", source: .synthetic(.size, shortcutStrength: nil),
      images: ImageCounts(training: 16, validation: 8, test: 8), trialsPerArm: 4,
      minValidationAccuracy: 0.95, arms: [arm])
  }

  package static func trial(number: Int) -> Trial {
    Trial(
      number: number, id: "size-heatmap-0\(number)", replicate: number, seed: .max, imageSeed: 1,
      experiment: experiment(), arm: heatmapArm)
  }

  package static var test: TestResult {
    var test = TestResult(accuracy: 1, loss: 0.1 + 0.2)
    test.setHeatmaps(.hirescam, [.inside: 0.75, .onRegion("fat"): 0.125], imageCount: 8, emptyCount: 1)
    test.setHeatmaps(.gradcam, [.inside: 0.5, .onRegion("fat"): 0.25], imageCount: 8, emptyCount: 2)
    return test
  }

  package static func result(validationAccuracy: Double, divergence: String? = nil) -> TrialResult {
    TrialResult(
      divergence: divergence,
      epochs: [
        EpochResult(
          trainingLoss: 1, trainingAccuracy: 0.5, validationLoss: 0.25, validationAccuracy: validationAccuracy)
      ],
      test: divergence == nil ? test : nil,
      imageDigest: "abc", trainingSeconds: 1.5, evaluationSeconds: 0.5)
  }

  package static func done(number: Int, validationAccuracy: Double = 1) -> TrialRecord {
    TrialRecord(
      trial: trial(number: number), state: .done, result: result(validationAccuracy: validationAccuracy), failure: nil,
      worker: "worker-0", attempts: 1)
  }

  package static func diverged(number: Int, where location: String = "the loss became NaN in epoch 2") -> TrialRecord {
    TrialRecord(
      trial: trial(number: number), state: .diverged,
      result: result(validationAccuracy: 1, divergence: location), failure: nil,
      worker: "worker-1", attempts: 2)
  }

  package static func failed(number: Int, failure: String) -> TrialRecord {
    TrialRecord(
      trial: trial(number: number), state: .failed, result: nil, failure: failure, worker: nil, attempts: 3)
  }

  package static func pending(number: Int) -> TrialRecord {
    TrialRecord(trial: trial(number: number), state: .pending, result: nil, failure: nil, worker: nil, attempts: 0)
  }
}

/// Minimal trainings with two epochs of four steps.
package enum TrainingSamples {
  package static let stepsPerEpoch = 4

  package static func arm(
    _ name: String = "plain", optimizer: OptimizerKind = .adam, hasHeatmap: Bool = false,
    trainedLayers: TrainableLayers = .all, schedule: LearningRateSchedule = .constant, epochs: Int = 2, batch: Int = 8
  ) -> Arm {
    Arm(
      name: name, classificationLoss: hasHeatmap ? .meanSquaredError : .crossEntropy,
      mitigations: hasHeatmap
        ? [MitigationSettings(type: .paper, method: .hirescam, targetClass: .trueClass, weight: 1)] : [],
      trainableLayers: trainedLayers, optimizer: optimizer,
      learningRate: 1e-3, learningRateSchedule: schedule, epochs: epochs, batchSize: batch)
  }

  /// Returns an arm with `Network.light`.
  package static func light(_ arm: Arm = arm()) -> Arm {
    var arm = arm
    arm.settings.model = .described(Network.Description(.light))
    return arm
  }

  /// Both optimizers, with and without a mitigation, and with a schedule.
  package static let arms = [OptimizerKind.adam, .sgd].flatMap { optimizer in
    [false, true].map {
      arm(
        "\(optimizer)\($0 ? "-heatmap" : "")", optimizer: optimizer, hasHeatmap: $0,
        schedule: LearningRateSchedule(warmupRatio: 0.25, decay: .linear))
    }
  }

  /// All trials of a study with the experiments `one` and `two`.
  package static func trials(
    _ arms: [Arm], setting: SyntheticDataset = .size, weights: WeightsFile? = nil, trials: Int = 1
  ) -> [Trial] {
    var arms = arms
    for index in arms.indices {
      arms[index].settings.weights = weights
    }
    let experiments = ["one", "two"].map { name in
      Experiment(
        name: name, source: .synthetic(setting, shortcutStrength: nil),
        images: ImageCounts(training: 32, validation: 16, test: 8),
        trialsPerArm: trials, minValidationAccuracy: 0, arms: arms)
    }
    return Study(name: "sample", seed: 11, experiments: experiments).trials()
  }

  package static func trial(_ arm: Arm = arm(), weights: WeightsFile? = nil) -> Trial {
    trials([arm], weights: weights)[0]
  }

  package static func trial(_ arm: Arm, learningRate: Double) -> Trial {
    var arm = arm
    arm.settings.learningRate = learningRate
    return trial(arm)
  }

  /// The images of experiment `one`, shared by all tests.
  package static let images = drawn(trial())

  /// The images of a trial.
  package static func drawn(_ trial: Trial) -> TrialImages {
    let setting = trial.experiment.source.syntheticDataset ?? .size
    return TrialImages(
      ImageSets(generating: setting, shortcutStrength: nil, counts: trial.experiment.images, seed: trial.imageSeed))
  }
}

/// A temporary directory for a trial.
package final class TrialDirectory {
  package let url = FileManager.default.temporaryDirectory.appending(path: "trial-\(UUID().uuidString)")

  /// The latest checkpoint.
  package var checkpoint: URL { Checkpoints(directory: url).all.first?.url ?? url.appending(path: "none") }

  package init() throws {
    try FileManager.default.createDirectory(at: url, withIntermediateDirectories: true)
  }

  deinit {
    try? FileManager.default.removeItem(at: url)
  }

  /// Trains a trial, resuming from its checkpoint.
  /// - Parameter steps: the number of cancellation checks before the training is cancelled.
  /// - Returns: the result without timings.
  @discardableResult package func train(
    _ trial: Trial, pretrained weights: PretrainedWeights? = nil, cancelAfter steps: Int = .max,
    features: FeatureCache = FeatureCache(directory: nil), checkpointInterval: Duration = .seconds(30),
    warn: @escaping (String) -> Void = { _ in }
  ) throws -> TrialResult {
    var trainer = TrialTrainer(trial: trial, images: TrainingSamples.images, pretrained: weights, directory: url)
    trainer.featureCache = features
    trainer.checkpointInterval = checkpointInterval
    trainer.delegate = TestDelegate(cancellingAfter: steps, warn: warn)
    return try trainer.run().reproduciblePart
  }

  package func weights() throws -> Data {
    try Data(contentsOf: url.appending(path: "weights.safetensors"))
  }
}

extension MitigationKind {
  package static let paper = Self(PaperLoss.self)
  package static let energy = Self(EnergyLoss.self)
  package static let l1 = Self(L1Loss.self)
  package static let dice = Self(DiceLoss.self)
}

extension [String] {
  /// The names as errors list them: `a`, `b` or `c`.
  package var alternatives: String { dropLast().map { "`\($0)`" }.joined(separator: ", ") + " or `\(last ?? "")`" }
}

extension MitigationMasks {
  /// Creates the masks that a loss with some settings gets for the training images.
  package init(
    _ kind: MaskKind, of images: TrialImages, fraction: Double = 1, negatives: NegativeMask = .missing, seed: UInt64
  ) {
    var settings = MitigationSettings(.variance)
    settings.mask = kind
    settings.maskFraction = fraction
    settings.type.negativeMask = negatives
    self = images.masks(for: settings, seed: seed)
  }
}
