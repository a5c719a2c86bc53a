import Files
import Foundation
import Kernels
import Networks
import Studies
import StudyTestKit
import Testing
import TrialTestKit

/// Trials keep their identity if a study grows, and lose it if their training changes.
@Suite struct TrialIdentityTests {
  private func trials(_ text: String) throws -> [Trial] {
    try StudyFile.parse(text: text, name: "study.yaml").trials()
  }

  private func trials(replacing old: String, by new: String) throws -> [Trial] {
    try trials(StudySamples.valid(replacing: old, by: new))
  }

  /// Returns the identity of a trial whose file states every setting, so that no default of the program affects it.
  /// - Parameter changes: the values that differ from the frozen defaults.
  private func identity(_ changes: [String: String] = [:], adjust: (inout Trial) -> Void = { _ in }) throws -> String {
    let frozen = [
      "model": "compact", "target_layers": "conv5", "weights": "none", "augmentation": "none",
      "classification_loss": "cross_entropy", "class_weights": "none", "label_smoothing": "0", "mitigation": "none",
      "trainable_layers": "all", "last_layer_init": "near_zero", "batch_norm": "batch", "optimizer": "sgd",
      "weight_decay": "0", "learning_rate": "0.5", "lr_multipliers": "{}", "lr_schedule": "constant",
      "max_grad_norm": "0", "ema_decay": "0", "epochs": "2", "patience": "none", "keep": "last", "batch_size": "8",
      "refit": "false", "patient_input": "logits", "sampler": "random", "pruner": "none", "precision": "float32",
      "images": "{training: 16, validation: 8, test: 4}", "scenario": "size",
    ]
    let fields = frozen.merging(changes) { $1 }.map { "\($0): \($1)" }.joined(separator: ", ")
    let study = try StudyFile.parse(
      text: "{name: s, seed: 1, experiments: [{name: e, arms: [{name: a}], \(fields)}]}", name: "s.yaml")
    var trial = study.trials()[0]
    (trial.seed, trial.imageSeed) = (7, 9)
    adjust(&trial)
    return study.identity(of: trial)
  }

  /// Fails if a frozen default changes, or if a new setting has none. Change the program then, and not this text.
  @Test func `settings at their frozen defaults are not hashed`() throws {
    let text = """
      image_seed(1:9)images((16)(8)(4))seed(1:7)settings(batch_size(8)epochs(2)learning_rate(3fe0000000000000)\
      model(name(7:compact))optimizer(3:sgd))source(scenario(4:size))
      """
    #expect(try identity() == sha256(text.utf8))
  }

  /// Checkpoints and experiment trackers have these digests. If the test fails, change the program.
  @Test(arguments: [
    (
      "5d7a8d34124ac249",
      [
        "target_layers": "[conv3, conv4]", "classification_loss": "normalized_sigmoid_cross_entropy",
        "augmentation":
          "{flip: vertical, shift: 0.1, rotation: 5, noise: 0.2, crop: 0.3, brightness: 0.4, contrast: 1}",
        "class_weights": "[1, 2, 3, 4]", "trainable_layers": "conv2", "last_layer_init": "uniform",
        "batch_norm": "frozen",
        "weight_decay": "0.01", "lr_multipliers": "{head: 2}", "lr_schedule": "{warmup_ratio: 0.1, decay: linear}",
        "max_grad_norm": "1", "ema_decay": "0.9", "patience": "1", "keep": "best", "patient_input": "features",
        "preprocessing": "{mean: [0.4], std: [0.2]}",
      ]
    ),
    (
      "2ebe94176ca5a8ae",
      [
        "label_smoothing": "0.1", "class_weights": "balanced", "scenario": "tag",
        "mitigation": """
        [{type: energy, weight: 2, method: gradcam, target_layers: [conv4], target_class: predicted, mask: shifted, \
        mask_fraction: 0.5, delay_epochs: 1}, {type: background_exchange, weight: 0.5, fill: noise}]
        """,
      ]
    ),
  ])
  func `identity stays the same in all versions`(prefix: String, settings: [String: String]) throws {
    let found = try identity(settings)
    #expect(found.prefix(16) == prefix)
  }

  @Test func `identity of a Bayesian search stays the same in all versions`() throws {
    let search = [
      "sampler": "bayesian", "optimizer": "{choice: [adamw, sgd]}", "learning_rate": "{low: 0.001, high: 0.1}",
      "batch_size": "{low: 4, high: 8}", "pruner": "asha", "epochs": "9", "grace_period": "2",
    ]
    // The placeholders would depend on a sampler.
    let found = try identity(search) { trial in
      trial.settings.optimizer = .sgd
      trial.settings.learningRate = 0.5
      trial.settings.batchSize = 8
    }
    #expect(found.prefix(16) == "8974da5d8f628f16")
  }

  @Test func `identity of a transformer with weights stays the same in all versions`() throws {
    let json = """
      {"kind": "vit", "width": 8, "depth": 1, "headCount": 2, "mlpWidth": 16, "patchSize": 4, "imageSize": 16,
       "epsilon": 0.5, "hasQKVBias": true, "activation": {"gelu": {}}}
      """
    let configuration = try JSONDecoder().decode(TransformerConfiguration.self, from: Data(json.utf8))
    let found = try identity { trial in
      trial.settings.model = .transformer(name: "small", configuration)
      trial.settings.weights = WeightsFile(path: "/anywhere", digest: "00")
      trial.settings.globalPool = .token
      trial.settings.refit = true
      trial.experiment.usedPrecision = .int16
      trial.instructionSet = .avx2
    }
    #expect(found.prefix(16) == "2f078600eb9d2866")
  }

  @Test(
    arguments: [
      "{low: 1e-4, high: 1e-2}", "{low: 1e-4, high: 1e-2}\nsampler: sobol",
      "{choice: [1e-3, 1e-4]}", "{low: 1e-4, high: 1e-2}\nsampler: bayesian", "0.001",
    ], ["0.5", "{low: 0.1, high: 10}"])
  func `trial k is the same whatever comes after it`(sampler: String, weight: String) throws {
    func identities(_ count: Int) throws -> [String: String] {
      let text = StudySamples.valid(replacing: "trials_per_arm: 3", by: "trials_per_arm: \(count)")
        .replacing("{low: 1e-4, high: 1e-2}", with: sampler).replacing(
          "weight: 0.5", with: "weight: \(weight)")
      let trials = try trials(text)
      return Dictionary(
        uniqueKeysWithValues: trials.map { ("\($0.experiment.name) \($0.armName) \($0.replicate)", $0.identity) })
    }

    let few = try identities(3)
    let many = try identities(150)
    #expect(few.count == 9 && Set(few.values).count == 9 && many.count == 450)
    for (name, identity) in few {
      #expect(many[name] == identity, "\(name)")
    }
  }

  /// The defaults as the reference of the fields states them.
  @Test(arguments: [
    "model: compact", "precision: auto", "weights: auto", "augmentation: none",
    "evaluation: {methods: [hirescam, gradcam]}", "evaluation: {robustness: true}",
    "evaluation: {slow_method_images: 0}",
    "classification_loss: cross_entropy", "class_weights: none", "label_smoothing: 0", "mitigation: none",
    "trainable_layers: all", "batch_norm: batch", "optimizer: adamw", "weight_decay: 0.01",
    "lr_schedule: {warmup_ratio: 0.1, decay: linear}", "last_layer_init: near_zero", "target_layers: conv5",
    "max_grad_norm: 0", "ema_decay: 0", "patience: none", "keep: last", "instruction_set: native", "device: auto",
    "sampler: random", "pruner: none",
  ])
  func `field with its documented default changes no trial`(field: String) throws {
    let stated = try trials(replacing: "seed: 7", by: "seed: 7\n\(field)")
    let omitted = try trials(StudySamples.valid)
    #expect(stated.map(\.identity) == omitted.map(\.identity))
    #expect(stated.map(\.experiment.evaluation) == omitted.map(\.experiment.evaluation))
  }

  @Test(arguments: [
    ("name: b", "name: renamed"), ("seed: 7", "seed: 7\nmin_selection_accuracy: 0.7\nmin_validation_accuracy: 0.5"),
    ("seed: 7", "seed: 7\nquestion: Why?"), ("seed: 7", "seed: 7\nevaluation: {methods: [gradcam]}"),
    ("name: sample", "name: other"),
  ])
  func `edit that affects no training keeps all identities`(old: String, new: String) throws {
    #expect(try trials(replacing: old, by: new).map(\.identity) == trials(StudySamples.valid).map(\.identity))
  }

  @Test(arguments: [
    ("epochs: 2", "epochs: 4"), ("seed: 7", "seed: 8"), ("training: 16", "training: 32"),
    ("scenario: size", "scenario: corner"), ("epochs: 2", "epochs: 2\ninstruction_set: avx2"),
    ("high: 1e-2", "high: 2e-2"),
  ])
  func `edit that affects the training changes the identity`(old: String, new: String) throws {
    #expect(try trials(replacing: old, by: new)[0].identity != trials(StudySamples.valid)[0].identity)
  }
}
