import Foundation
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

  @Test func `renamed loss is stored as in version 3`() throws {
    let stored = Data(#"["cross_entropy","sigmoid_cross_entropy","mse"]"#.utf8)
    #expect(try JSONEncoder().encode(ClassificationLossKind.allCases) == stored)
    #expect(try JSONDecoder().decode([ClassificationLossKind].self, from: stored) == ClassificationLossKind.allCases)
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
        uniqueKeysWithValues: trials.map { ("\($0.experiment.name) \($0.arm.name) \($0.replicate)", $0.identity) })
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
