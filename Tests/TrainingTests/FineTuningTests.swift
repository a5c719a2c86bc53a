import Autodiff
import Foundation
import Images
import Mitigations
import Networks
import Studies
import StudyTestKit
import TestKit
import Testing
import Training
import TrialTestKit

/// Settings with which pretrained networks are fine-tuned.
@Suite struct FineTuningTests {
  /// An arm with all settings.
  private static let arm = {
    var arm = TrainingSamples.arm("tuned", optimizer: .adamw, trainedLayers: .from("conv4"))
    arm.settings.weightDecay = 0.05
    arm.settings.labelSmoothing = 0.1
    arm.settings.averageDecay = 0.9
    arm.settings.maxGradientNorm = 0.5
    arm.settings.learningRateMultipliers = [
      LearningRateMultiplier(layers: .head, factor: 1), LearningRateMultiplier(layers: .all, factor: 0.1),
    ]
    return arm
  }()

  private func arms(_ settings: String) throws -> [Arm] {
    try StudyFile.parse(text: settings + "\n" + StudySamples.valid, name: "study.yaml").experiments[0].arms
  }

  @Test func `settings are read`() throws {
    let arm = try arms(
      """
      trainable_layers: conv4
      optimizer: adamw
      weight_decay: 0.05
      label_smoothing: 0.1
      ema_decay: 0.9
      max_grad_norm: 0.5
      lr_multipliers: {head: 1, all: 0.1}
      """)[0]
    #expect(
      arm.settings.trainableLayers == .from("conv4") && arm.settings.optimizer == .adamw
        && arm.settings.weightDecay == 0.05)
    #expect(
      arm.settings.labelSmoothing == 0.1 && arm.settings.averageDecay == 0.9 && arm.settings.maxGradientNorm == 0.5)
    #expect(arm.settings.learningRateMultipliers == Self.arm.settings.learningRateMultipliers)
    let plain = try arms("optimizer: adamw\nlabel_smoothing: 0\nema_decay: 0\nmax_grad_norm: 0")[0]
    // PyTorch's default.
    #expect(plain.settings.weightDecay == 0.01)
    #expect(
      plain.settings.labelSmoothing == 0 && plain.settings.averageDecay == 0 && plain.settings.maxGradientNorm == 0)
    #expect(try arms("optimizer: sgd")[0].settings.weightDecay == 0)
  }

  @Test func `settings that a study leaves out have defaults`() throws {
    func arm(_ settings: String) throws -> Arm {
      let text = """
        name: short
        images: {training: 400, validation: 80, test: 80}
        \(settings)
        experiments: [{name: size, scenario: size, arms: [{name: a}]}]
        """
      let study = try StudyFile.parse(text: text, name: "study.yaml")
      #expect(study.experiments[0].trialsPerArm == 3)
      return study.experiments[0].arms[0]
    }

    let scratch = try arm("model: compact")
    #expect(scratch.settings.epochs == 20 && scratch.settings.batchSize == 8 && scratch.settings.learningRate == 1e-3)
    #expect(scratch.settings.learningRateSchedule.decay == .linear)
    let head = try arm("model: resnet18\nweights: timm/resnet18.a1_in1k\ntrainable_layers: head")
    let tuned = try arm("model: resnet18\nweights: timm/resnet18.a1_in1k")
    #expect(head.settings.optimizer == .lbfgs && tuned.settings.epochs < scratch.settings.epochs)
  }

  @Test(arguments: [
    ("trainable_layers: conf4", "trainable_layers: compact has no layer `conf4` with weights; did you mean `conv4`?"),
    (
      "lr_multipliers: {layer4: 2}",
      "lr_multipliers: compact has no layer `layer4` with weights; expected `all`, `head` or a layer, such as"
    ),
    ("lr_multipliers: 0.1", "expected multipliers by layer, such as `{all: 0.1, head: 1}`, found `0.1`"),
    (
      "optimizer: adam\nweight_decay: 0.1", "`weight_decay` does not apply to `optimizer: adam`; set `optimizer: adamw`"
    ),
    (
      "label_smoothing: 0.1\nclassification_loss: mse",
      "`label_smoothing` applies to `classification_loss: cross_entropy`"
    ),
    ("ema_decay: 1.5", "ema_decay: expected a number from 0.0 to 1.0, found `1.5`"),
  ])
  func `invalid settings are rejected`(settings: String, expected: String) {
    let message = StudySamples.failure(settings + "\n" + StudySamples.valid) ?? ""
    #expect(message.contains(expected), "\(message)")
  }

  /// Interrupted within an epoch and between epochs.
  @Test func `interrupted trial gives the same result as an uninterrupted one`() throws {
    let trial = TrainingSamples.trial(Self.arm)
    let undisturbed = try TrialDirectory()
    let disturbed = try TrialDirectory()
    let result = try undisturbed.train(trial)
    #expect(result.divergence == nil && result.epochs.count == 2)
    for steps in [9, 3, 2] {
      #expect(throws: CancellationError.self) { try disturbed.train(trial, cancelAfter: steps) }
    }
    #expect(try disturbed.train(trial) == result)
    #expect(try disturbed.weights() == undisturbed.weights())
  }

  @Test func `only the named layer and later ones change`() throws {
    let trial = TrainingSamples.trial(TrainingSamples.arm(trainedLayers: .from("conv4")))
    let initial = TrainingState(of: trial).parameters
    let directory = try TrialDirectory()
    try directory.train(trial)
    let trained = try Safetensors(data: directory.weights(), name: "weights")
    let changed = initial.names.filter { trained[$0]?.array != initial[$0].array }
    #expect(
      changed == ["conv4", "conv5", "dense1", "dense2"].flatMap { ["\($0)/kernel", "\($0)/bias"] })
  }

  @Test func `weights whose header begins like a pickle are read`() throws {
    var file = Network.compact.initialParameters(seed: 1).safetensors()
    let candidates = try (0..<32).map { length in
      file.metadata["padding"] = String(repeating: "x", count: 8 * length)
      return try file.encoded()
    }
    let data = try #require(candidates.first { $0.first == 0x80 })
    let weightsFile = WeightsFile(path: "w.safetensors", digest: "")
    #expect(try weightsFile.weights(for: .compact, in: data)["conv1/kernel"] != nil)
  }

  /// Frozen layers are computed once, unless the images change.
  @Test func `stored features give the same training as the whole network`() throws {
    let arm = TrainingSamples.arm(trainedLayers: .from("conv4"))
    let sandbox = FeatureSandbox()
    var stored = TrainingSamples.trial(arm, weights: WeightsFile(path: "shared", digest: ""))
    let weights = try PretrainedWeights(
      of: .compact, data: Network.compact.initialParameters(seed: 77).safetensors().encoded(), name: "shared")
    let result = try TrialDirectory().train(stored, pretrained: weights, features: sandbox.cache())
    #expect(sandbox.files().count == 2 && result.divergence == nil)
    // This noise is too weak to change a pixel.
    stored.settings.augmentation = Augmentation(noise: 1e-12)
    let other = FeatureSandbox()
    let whole = try TrialDirectory().train(stored, pretrained: weights, features: other.cache())
    // Validation and test images are not augmented, and so have stored features.
    #expect(other.files().count == 2)
    for (a, b) in zip(result.epochs, whole.epochs) {
      #expect(abs(a.trainingLoss - b.trainingLoss) < 1e-4)
    }
  }

  /// Counterexamples change the images, so that features cannot be stored.
  @Test func `head is trained with counterexamples`() throws {
    var arm = TrainingSamples.arm(trainedLayers: .head)
    arm.settings.mitigation = MitigationSettings(.backgroundExchange)
    let trial = TrainingSamples.trial(arm)
    #expect(trial.rejectionReason == nil)
    let sandbox = FeatureSandbox()
    let result = try TrialDirectory().train(trial, features: sandbox.cache())
    #expect(result.divergence == nil && result.featureSeconds == nil)
  }

  /// The first step of gradient descent is proportional to the learning rate. Biases are 0 before it.
  @Test func `learning rates are multiplied by layer`() throws {
    func biases(_ multipliers: [LearningRateMultiplier]) throws -> [String: [Float]] {
      var arm = TrainingSamples.arm(optimizer: .sgd, epochs: 1, batch: 32)
      arm.settings.learningRateMultipliers = multipliers
      let directory = try TrialDirectory()
      try directory.train(TrainingSamples.trial(arm))
      let trained = try Safetensors(data: directory.weights(), name: "weights")
      return Dictionary(uniqueKeysWithValues: trained.tensors.map { ($0.name, $0.tensor.array) })
    }

    let plain = try biases([])
    let multiplied = try biases([
      LearningRateMultiplier(layers: .head, factor: 3), LearningRateMultiplier(layers: .from("conv3"), factor: 100),
    ])
    for (name, factor) in [("conv1/bias", 1.0), ("conv3/bias", 100), ("conv5/bias", 100), ("dense2/bias", 3)] {
      let before = try #require(plain[name])
      let after = try #require(multiplied[name])
      let norms = [before, after].map { $0.reduce(0.0) { $0 + Double($1) * Double($1) }.squareRoot() }
      #expect(norms[0] > 0 && abs(norms[1] / norms[0] / factor - 1) < 1e-4, "\(name)")
    }
  }

  @Test func `averaged weights are evaluated and saved`() throws {
    var arm = TrainingSamples.arm()
    let last = try TrialDirectory()
    let result = try last.train(TrainingSamples.trial(arm))
    arm.settings.averageDecay = 0.9
    let averaged = try TrialDirectory()
    let averagedResult = try averaged.train(TrainingSamples.trial(arm))
    // The training is the same.
    #expect(averagedResult.epochs.map(\.trainingLoss) == result.epochs.map(\.trainingLoss))
    #expect(averagedResult.epochs.map(\.validationLoss) != result.epochs.map(\.validationLoss))
    #expect(try averaged.weights() != last.weights())
  }
}
