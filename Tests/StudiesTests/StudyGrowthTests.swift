import Foundation
import Studies
import StudyTestKit
import Testing
import TrialTestKit

/// Which edits of a study file are allowed, and how the others are named.
@Suite struct StudyGrowthTests {
  private static let comparison = "{reference: a, arms: [b], metrics: [test_accuracy]}"
  private static let published = """
    published: [{experiment: one, metric: hirescam_inside, p: 0.1,
      reference: {arm: a, models: 2, mean: 0.1}, treatment: {arm: b, models: 2, mean: 0.2}}]
    """

  /// For each field of a study or an experiment that must stay, a text of the sample and its replacement.
  private static let forbiddenEdits: [String: [String]] = [
    "name": ["name: sample", "name: other"], "seed": ["seed: 7", "seed: 8"], "question": adding("question: Why?"),
    "experiments": ["name: two", "name: three"], "comparisons": adding("comparisons: [\(comparison)]"),
    "equivalence_margin": adding("equivalence_margin: 0.2"), "published": adding(published),
    "external": adding("external: {root: \(NSTemporaryDirectory()), patients: none}"),
    "subset": adding("subset: {trials_per_arm: 2}"),
    "instruction_set": adding("instruction_set: avx2"), "device": adding("device: cpu"),
    "precision": adding("precision: bfloat16"), "images": ["training: 16", "training: 32"],
    "trials_per_arm": ["trials_per_arm: 3", "trials_per_arm: 2"],
    "min_selection_accuracy": adding("min_selection_accuracy: 0"),
    "min_validation_accuracy": adding("min_validation_accuracy: 0.5"),
    "evaluation": adding("evaluation: {metric: auroc}"), "arms": ["name: b", "name: renamed"],
    "scenario": ["scenario: tag", "scenario: corner"],
    "shortcut_strength": ["scenario: tag", "scenario: tag\n    shortcut_strength: 0.5"],
  ]

  private static func adding(_ field: String) -> [String] {
    ["seed: 7", "seed: 7\n\(field)"]
  }

  private func violations(from old: String, to new: String) throws -> [StudyGrowth.Violation] {
    let studies = try [old, new].map { try StudyFile.parse(text: $0, name: "study.yaml") }
    return StudyGrowth(from: studies[0], to: studies[1]).violations
  }

  private func edits(from old: String, to new: String) throws -> [String] {
    try violations(from: old, to: new).flatMap { violation in
      if case .described(let text) = violation.kind { return ["\(violation.field): \(text)"] }
      return WrittenStudy(text: new).edits(of: violation, since: WrittenStudy(text: old))
    }.uniqued()
  }

  /// A new field fails here until `StudyGrowth` knows it. `final_trials` and `data` have tests of their own.
  @Test(
    arguments: Set((Study.fields + Experiment.fields + Experiment.sourceFields).map(\.name)).subtracting([
      "max_time", "final_trials", "data", "retired_arms",
    ]))
  func `edit of any other field is no growth`(field: String) throws {
    let edit = try #require(Self.forbiddenEdits[field])
    let found = try edits(from: StudySamples.valid, to: StudySamples.valid(replacing: edit[0], by: edit[1]))
    #expect(!found.isEmpty && found.allSatisfy { $0.hasPrefix(field) }, "\(found)")
  }

  @Test(arguments: [
    ("trials_per_arm: 3", "trials_per_arm: 300"), ("seed: 7", "seed: 7\nfinal_trials: 2"),
    ("scenario: size", "scenario: size\n    retired_arms: [b]"),
    ("seed: 7", "seed: 7\nmax_time: {trial: 1 h}"), ("      - name: b", "      - name: c\n      - name: b"),
    ("experiments:", "experiments:\n  - {name: new, scenario: edge, arms: [{name: a}]}"),
    ("batch_size: 8", "batch_size: [4, 8]"), ("weight: 0.5", "weight: [0.5, 1]"),
    // The second experiment has no comparison yet, so that it may get another reference.
    ("scenario: tag\n    arms:", "scenario: tag\n    arms:\n      - name: baseline"),
    ("seed: 7", "seed: 7 # a comment\noptimizer: adamw\nequivalence_margin: 3e-2\nevaluation: {metric: score}"),
  ])
  func `study may grow, and keeps its trials`(old: String, new: String) throws {
    let grown = StudySamples.valid(replacing: old, by: new)
    #expect(
      try edits(from: StudySamples.valid, to: grown) == [] && violations(from: StudySamples.valid, to: grown).isEmpty)
    let identities = try [StudySamples.valid, grown].map {
      try StudyFile.parse(text: $0, name: "s").trials().map(\.identity)
    }
    #expect(Set(identities[0]).isSubset(of: identities[1]))
  }

  @Test(arguments: [
    ("weight: 0.5", "weight: 2", "mitigation.weight (0.5, now 2)"),
    ("high: 1e-2", "high: 2e-2", "learning_rate.high (1e-2, now 2e-2)"),
    ("seed: 7", "seed: 7\nsampler: sobol", "sampler (not set, now sobol)"),
    ("seed: 7", "seed: 7\nevaluation: {metric: auroc}", "evaluation.metric (not set, now auroc)"),
    ("seed: 7", "seed: 7\nstart_from: [{learning_rate: 1e-3}]", "start_from (not set, now [{learning_rate: 1e-3}])"),
    // The defaults of other settings change with the optimizer, and the number of alternatives with a choice.
    ("seed: 7", "seed: 7\noptimizer: {choice: [adamw, sgd]}", "optimizer.choice (not set, now [adamw, sgd])"),
    ("      - name: a", "      - name: first\n      - name: a", "arms: the arms would no longer be compared with `a`"),
    ("      - name: a\n", "", "arms: `a` is missing"),
  ])
  func `edit is named as it is written`(old: String, new: String, expected: String) throws {
    #expect(try edits(from: StudySamples.valid, to: StudySamples.valid(replacing: old, by: new)) == [expected])
  }

  @Test func `trials cannot be taken back`() throws {
    let counts = ["final_trials: 3\n", "final_trials: 2\n", ""].map { StudySamples.valid + $0 }
    #expect(try edits(from: counts[0], to: counts[1]) == ["final_trials (3, now 2)"])
    #expect(try edits(from: counts[1], to: counts[2]) == ["final_trials (2, now not set)"])
    let subsets = [1, 2, 5].map { StudySamples.valid + "subset: {trials_per_arm: \($0)}\n" }
    #expect(
      try violations(from: subsets[0], to: subsets[1]).isEmpty
        && violations(from: subsets[1], to: StudySamples.valid).isEmpty)
    #expect(try violations(from: StudySamples.valid, to: subsets[2]).isEmpty)
    #expect(try violations(from: subsets[1], to: subsets[0]).map(\.field) == ["subset"])
  }

  @Test(arguments: [
    ("{reference: a, arms: [b, c], metrics: [test_accuracy]}", true),
    ("{reference: a, arms: [c], metrics: [test_accuracy]}, \(comparison)", true),
    ("\(comparison), {reference: b, arms: [c], metrics: [test_accuracy]}", true),
    ("{reference: a, arms: [c], metrics: [test_accuracy]}", false),
    ("{reference: a, arms: [b, c], metrics: [test_accuracy, gradcam_inside]}", false),
    // The first comparison decides the metric and the reference of all verdicts.
    ("{reference: a, arms: [c], metrics: [gradcam_inside]}, \(comparison)", false),
    ("{reference: c, arms: [b], metrics: [test_accuracy]}, \(comparison)", false),
  ])
  func `new arm may join the comparisons, but changes none`(comparisons: String, isAllowed: Bool) throws {
    let old = StudySamples.valid + "comparisons: [\(Self.comparison)]"
    let new = StudySamples.valid(replacing: "      - name: b", by: "      - name: c\n      - name: b")
    let fields = try violations(from: old, to: new + "comparisons: [\(comparisons)]").map(\.field)
    #expect(fields == (isAllowed ? [] : ["comparisons"]))
  }

  @Test(arguments: [("[4, 8, 16]}", true), ("[2, 4, 8]}", false), ("[4, 8]}, {name: b}", false)])
  func `first point of the only grid stays the reference`(ending: String, isAllowed: Bool) throws {
    let start = "name: s\nimages: {training: 16, validation: 8, test: 8}"
    let texts = ["[4, 8]}", ending].map {
      "\(start)\nexperiments: [{name: e, scenario: size, arms: [{name: a, batch_size: \($0)]}]"
    }
    #expect(try violations(from: texts[0], to: texts[1]).map(\.field) == (isAllowed ? [] : ["arms"]))
  }

  @Test(arguments: ["group: side", "group: marks, not_shortcuts: [dx]", "group: marks, size: [40, 40]"])
  func `edit of the data is no growth`(data: String) throws {
    let folder = try NoiseFolder()
    let old = try folder.study(data: "group: marks")
    #expect(try StudyGrowth(from: old, to: folder.study(data: "group: marks")).violations.isEmpty)
    #expect(try StudyGrowth(from: old, to: folder.study(data: data)).violations.first?.field.hasPrefix("data") == true)
  }

  @Test func `plan keeps the sample size of the experiments that have results`() throws {
    let subset = try StudyFile.parse(text: StudySamples.valid + "subset: {trials_per_arm: 1}", name: "s")
    let grown = try StudyFile.parse(
      text: StudySamples.valid(replacing: "trials_per_arm: 3", by: "trials_per_arm: 9"), name: "s")
    let plan = AnalysisPlan(subset).updated(to: grown, experimentsWithResults: ["one"])
    #expect(["one", "two"].map { plan.sampleSize(of: $0)?.trialsPerArm } == [3, 9])
  }
}
