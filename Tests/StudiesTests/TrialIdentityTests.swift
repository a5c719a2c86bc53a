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
    ("epochs: 2", "epochs: 4", ["epochs (2, now 4)"]), ("batch_size: 8", "batch_size: 4", ["batch_size (8, now 4)"]),
    ("seed: 7", "seed: 8", ["seed"]), ("epochs: 2", "epochs: 2\nkeep: best", ["keep (last, now best)"]),
    ("epochs: 2", "epochs: 2\npatience: 1", ["patience"]),
    ("epochs: 2", "epochs: 2\nlr_schedule: {decay: linear}", ["lr_schedule.warmup_ratio (0.1, now 0)"]),
    ("training: 16", "training: 32", ["images.training (16, now 32)"]),
    ("scenario: size", "scenario: corner", ["scenario"]),
    ("epochs: 2", "epochs: 2\ninstruction_set: avx2", ["instruction_set"]),
    ("high: 1e-2", "high: 2e-2", ["learning_rate"]), ("epochs: 2", "epochs: 2\nmodel: resnet18", ["model"]),
  ])
  func `changed settings are named`(old: String, new: String, changes: [String]) throws {
    let before = try trials(StudySamples.valid)[0]
    let after = try trials(replacing: old, by: new)[0]
    #expect(after.identity != before.identity)
    let found = after.trainingChanges(since: before).map(\.description)
    #expect(found.count == changes.count && zip(found, changes).allSatisfy { $0.hasPrefix($1) }, "\(found)")
  }

  @Test func `changed mitigation is named by its field`() throws {
    let before = try trials(StudySamples.valid)[3]
    let after = try trials(replacing: "weight: 0.5", by: "weight: 0.25")[3]
    #expect(after.trainingChanges(since: before).map(\.description) == ["mitigation.weight (0.5, now 0.25)"])
  }
}

/// Comparisons that are added or removed when results are known.
@Suite struct AnalysisPlanTests {
  private func study(_ comparisons: String = "", replacing old: String = "seed: 7", by new: String = "seed: 7") throws
    -> Study
  {
    try StudyFile.parse(text: StudySamples.valid(replacing: old, by: new) + comparisons, name: "study.yaml")
  }

  private let accuracy = "comparisons: [{reference: a, arms: [b], metrics: [test_accuracy]}]\n"
  private let both = "comparisons: [{reference: a, arms: [b], metrics: [test_accuracy, gradcam_inside]}]\n"

  private func update(
    _ plan: inout AnalysisPlan, to study: Study, newNames: [String: String] = [:], armsWithResults: [String],
    time: Double = 5
  ) {
    plan.update(
      to: study, newName: { newNames[$1] ?? $1 }, hasResults: { armsWithResults.contains($1) && $0 == "one" },
      time: time)
  }

  @Test func `comparison is late only if both arms had results`() throws {
    let edited = try study(both)
    for arms in [[], ["a"], ["b"], ["a", "b"]] {
      var plan = AnalysisPlan(try study(accuracy))
      update(&plan, to: edited, armsWithResults: arms)
      #expect(edited.plannedComparisons.map(plan.lateAddition) == [nil, arms.count == 2 ? 5 : nil])
      // Later edits do not change that.
      update(&plan, to: edited, armsWithResults: ["a", "b"], time: 9)
      #expect(edited.plannedComparisons.map(plan.lateAddition) == [nil, arms.count == 2 ? 5 : nil])
    }
  }

  @Test func `removed comparison is remembered if its result was known`() throws {
    var plan = AnalysisPlan(try study(both))
    update(&plan, to: try study(accuracy), armsWithResults: ["a"])
    #expect(plan.removedComparisons(from: try study(accuracy)).isEmpty)
    plan = AnalysisPlan(try study(both))
    update(&plan, to: try study(accuracy), armsWithResults: ["a", "b"])
    #expect(plan.removedComparisons(from: try study(accuracy)).map(\.metric) == [.gradcamInside])
    // It was planned, so it may return.
    update(&plan, to: try study(both), armsWithResults: ["a", "b"])
    #expect(try study(both).plannedComparisons.allSatisfy { plan.lateAddition(of: $0) == nil })
    #expect(plan.removedComparisons(from: try study(both)).isEmpty)
  }

  @Test func `renamed arm keeps its planned comparisons`() throws {
    var plan = AnalysisPlan(try study(accuracy))
    let renamed = try study(accuracy.replacing("[b]", with: "[new]"), replacing: "name: b", by: "name: new")
    update(&plan, to: renamed, newNames: ["b": "new"], armsWithResults: ["a", "new"])
    #expect(renamed.plannedComparisons.map(plan.lateAddition) == [nil])
    #expect(plan.removedComparisons(from: renamed).isEmpty)
  }

  @Test func `changed criteria are remembered if there were results`() throws {
    let edited = try study(accuracy, replacing: "trials_per_arm: 3", by: "trials_per_arm: 9")
    var plan = AnalysisPlan(try study(accuracy))
    update(&plan, to: edited, armsWithResults: [])
    #expect(plan.earlierCriteria(of: "one", in: edited) == nil)
    plan = AnalysisPlan(try study(accuracy))
    update(&plan, to: edited, armsWithResults: ["a"])
    #expect(plan.earlierCriteria(of: "one", in: edited)?.trialsPerArm == 3)
    // This experiment had no results.
    #expect(plan.earlierCriteria(of: "two", in: edited) == nil)
  }

  @Test func `subset is no change of plans`() throws {
    let subset = try study("subset: {trials_per_arm: 1}\n")
    var plan = AnalysisPlan(subset)
    update(&plan, to: try study(), armsWithResults: ["a", "b"])
    #expect(plan.earlierCriteria(of: "one", in: try study()) == nil)
    #expect(try study().plannedComparisons.allSatisfy { plan.lateAddition(of: $0) == nil })
  }
}
