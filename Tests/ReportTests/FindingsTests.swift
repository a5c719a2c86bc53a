import Attribution
import Conclusions
import Foundation
import Mitigations
import Networks
import Report
import Studies
import StudyTestKit
import Testing

/// Verdicts and references, derived from known numbers.
@Suite struct FindingsTests {
  /// A model by its heatmap fraction in the heart and the number of its 300 heatmaps that are empty.
  struct Model {
    var fraction: Double
    var empty = 0
  }

  /// An experiment with two matched arms; `nil` stands for a diverged trial.
  static func study(_ reference: [Model?], _ arm: [Model?]) -> SyntheticStudy {
    var study = SyntheticStudy(trials: [reference.count], armNames: ["control", "guided"])
    study.study.comparisons = [PlannedComparison(metric: .hirescamInside, reference: "control", arm: "guided")]
    for (index, model) in (reference + arm).enumerated() {
      study.records[index].state = model == nil ? .diverged : .done
      study.records[index].failure = nil
      study.records[index].result = SyntheticStudy.result(inside: model?.fraction, empty: model?.empty ?? 0)
    }
    return study
  }

  private static func study(_ reference: [Double?], _ arm: [Double?]) -> SyntheticStudy {
    study(reference.map { $0.map { Model(fraction: $0) } }, arm.map { $0.map { Model(fraction: $0) } })
  }

  /// Deterministic normally distributed fractions.
  static func fractions(_ count: Int, around mean: Double, spread: Double = 0.03, seed: UInt64) -> [Double] {
    var noise = SyntheticStudy.Noise(state: seed)
    return (0..<count).map { _ in mean + spread * noise.normal() }
  }

  @Test func `better heatmaps are a finding, but no reason to use an arm`() throws {
    let control = Self.fractions(12, around: 0.37, seed: 1)
    let study = Self.study(control, control.enumerated().map { $1 + 0.46 + 0.001 * Double($0) })
    let report = study.report()
    let difference = report.differences[0]
    #expect(report.conclusions[0].findings == [.comparison(difference: difference)] && difference.verdict == .better)
    #expect(abs(try #require(difference.difference) - 0.4655) < 1e-9 && report.advisedArms.isEmpty)
    // 2 of the 2^12 assignments of signs.
    let p = try #require(difference.p)
    #expect(abs(p - 2 / 4096) < 1e-12)
  }

  /// The accuracies of the default study, in which the interval of the Hodges–Lehmann estimate contains 0. The expected
  /// values are those of `scipy.stats.ttest_1samp`.
  @Test func `interval agrees with the verdict if half of the pairs are tied`() throws {
    let values = [0, 0.17, 0.25, 0.25, 0, 0.25, 0, 0, 0, 0, 0.2667, 0, 0.25, 0.25]
    let study = Self.study(values.map { _ in 0.0 }, values)
    let difference = study.report().differences[0]
    #expect(abs(try #require(difference.p) - 0.003539) < 1e-6 && difference.verdict == .better)
    #expect(abs(try #require(difference.differenceLower) - 0.047) < 5e-4)
    #expect(abs(try #require(difference.differenceUpper) - 0.194) < 5e-4)
  }

  @Test func `row says so if only the correction leaves it undecided`() throws {
    let values = [0.45, 0.41, 0.49, 0.39, 0.47, 0.38, 0.46, 0.44]
    var study = Self.study(values.map { _ in 0.4 }, values)
    #expect(study.report().verdicts == [.better])
    study.study.comparisons.append(PlannedComparison(metric: .testAccuracy, reference: "control", arm: "guided"))
    let report = study.report()
    #expect(report.verdicts == [.undecided(.fewModels)] && report.firstScreen.table.caption.contains("correction"))
  }

  @Test func `underpowered study is followed by more models`() throws {
    let study = Self.study([0.31, 0.36, 0.33, 0.4], [0.79, 0.86, 0.8, 0.9])
    let report = study.report()
    #expect(report.verdicts == [.undecided(.fewModels)])
    #expect(report.nextStep == .trainMoreModels(field: "trials_per_arm", count: 10))
  }

  @Test func `underpowered subset is followed by the full study`() {
    var study = Self.study([0.31, 0.36, 0.33, 0.4], [0.79, 0.86, 0.8, 0.9])
    study.study.subset = StudySubset(trialsPerArm: 4, imagesPerSplit: nil, fullExperiments: study.study.experiments)
    #expect(study.report().firstScreen.nextStep.contains("without --trials"))
  }

  @Test func `small difference is equivalent within the margin`() throws {
    let control = Self.fractions(24, around: 0.31, seed: 3)
    let noise = Self.fractions(24, around: 0, spread: 0.02, seed: 4)
    let study = Self.study(control, zip(control, noise).map { $0 + $1 })
    #expect(study.report().verdicts == [.equivalent])
    var strict = study
    strict.study.equivalenceMargin = 0.002
    #expect(strict.report().verdicts == [.undecided(.fewModels)])
  }

  @Test(arguments: [(20, Verdict.undecided(.fewPatients)), (100, .equivalent)])
  func `seeds that agree show equivalence only on enough test images`(imageCount: Int, verdict: Verdict) throws {
    let values = Self.fractions(6, around: 0.3, seed: 1)
    var study = Self.study(values, values)
    study.study.experiments[0].images.test = imageCount
    for index in study.records.indices {
      study.records[index].trial.experiment.images.test = imageCount
    }
    let difference = study.report().differences[0]
    #expect(difference.verdict == verdict && difference.differenceLower == nil && difference.differenceUpper == nil)
  }

  @Test func `effect that depends on exclusions is undecided`() throws {
    // The remaining models of the guided arm are far better, but half of its trials diverged.
    let control = Self.fractions(16, around: 0.37, seed: 5)
    let study = Self.study(control, control.enumerated().map { $0 % 2 == 0 ? nil : $1 + 0.45 })
    let report = study.report()
    #expect(report.verdicts == [.undecided(.lostModels)] && report.warningKinds == [.incomplete, .untested])
  }

  @Test func `lost models count only against the arm that leads`() {
    let full = Self.fractions(16, around: 0.5, seed: 5)
    func halved(adding gain: Double) -> [Double?] { full.enumerated().map { $0 % 2 == 0 ? nil : $1 + gain } }
    #expect(Self.study(halved(adding: 0.3), full).report().verdicts == [.undecided(.lostModels)])
    #expect(Self.study(halved(adding: -0.3), full).report().verdicts == [.better])
    #expect(Self.study(full, halved(adding: -0.3)).report().verdicts == [.worse])
  }

  @Test func `decrease due to empty heatmaps is explained`() throws {
    let control = Self.fractions(20, around: 0.24, spread: 0.01, seed: 6)
    let noise = Self.fractions(20, around: 0, spread: 0.004, seed: 7)
    let study = Self.study(
      control.map { Model(fraction: $0 * 0.95, empty: 15) },
      zip(control, noise).map { Model(fraction: ($0 + $1) * 0.4, empty: 180) })
    #expect(study.report().verdicts == [.undecided(.emptyHeatmaps)])
  }

  @Test(arguments: [(15, []), (141, [Warning.Kind.heatmaps])])
  func `arm with many empty heatmaps has a warning`(emptyCount: Int, warnings: [Warning.Kind]) {
    let fractions = Self.fractions(8, around: 0.3, seed: 6)
    let models = [6, emptyCount].map { count in fractions.map { Model(fraction: $0, empty: count) } }
    #expect(Self.study(models[0], models[1]).report().warningKinds == [.untested] + warnings)
  }

  @Test func `cost of an improvement is a warning`() throws {
    var study = SyntheticStudy(trials: [12])
    for index in study.records.indices where study.records[index].trial.armName == "heatmap" {
      study.records[index].result?.test?[total: .testAccuracy] = 0.9 - 0.001 * Double(index)
    }
    let report = study.report()
    #expect(report.verdicts == [.better] && report.warningKinds.contains(.harm))
  }

  @Test func `more accurate arm is advised`() throws {
    var study = SyntheticStudy(trials: [12], armNames: ["control", "guided"])
    study.study.comparisons = [PlannedComparison(metric: .testAccuracy, reference: "control", arm: "guided")]
    for index in study.records.indices {
      study.records[index].state = .done
      var result = SyntheticStudy.result(inside: 0.5)
      result.test?[total: .testAccuracy] = (index < 12 ? 0.1 : 0.9) + 0.001 * Double(index % 12)
      study.records[index].result = result
    }
    let report = study.report()
    #expect(report.verdicts == [.better] && report.advisedArms == ["guided"])
  }

  @Test func `training is only plotted if accuracies vary`() throws {
    var study = SyntheticStudy(trials: [12])
    study.study.experiments[0].minValidationAccuracy = 0
    #expect(try study.report().pageText().contains("one line per model"))
    #expect(try !study.report().pageText().contains("accuracy threshold for inclusion"))
    study.study.experiments[0].minValidationAccuracy = 0.9
    #expect(try study.report().pageText().contains("Dashed: accuracy threshold for inclusion."))
    for index in study.records.indices {
      for epoch in study.records[index].result?.epochs.indices ?? 0..<0 {
        study.records[index].result?.epochs[epoch].setValidationAccuracy(1)
      }
    }
    #expect(try !study.report().pageText().contains("one line per model"))
  }

  @Test func `arm with two references is labeled with each`() throws {
    var study = SyntheticStudy(trials: [12], armNames: ["cce", "mse", "heatmap"])
    study.study.comparisons = ["cce", "mse"].flatMap { reference in
      [Metric.hirescamInside, .testAccuracy].map {
        PlannedComparison(metric: $0, reference: reference, arm: "heatmap")
      }
    }
    #expect(try study.report().html().contains(">vs. "))

    func panels() throws -> Int {
      try study.report().html().components(separatedBy: "difference from reference</text>").count - 1
    }

    #expect(try panels() == 2)
    // Metrics without any difference are left out.
    for index in study.records.indices {
      study.records[index].result?.test?[total: .testAccuracy] = 1
    }
    #expect(try panels() == 1)
  }

  @Test func `arms with different learning rates are compared as independent groups`() throws {
    var study = Self.study(Self.fractions(12, around: 0.3, seed: 8), Self.fractions(12, around: 0.7, seed: 9))
    study.study.experiments[0].arms[1] = study.study.experiments[0].arms[1].sampling(learningRates: 1e-5...1e-4)
    let comparison = study.report().comparisons[0]
    #expect(!comparison.isMatched && comparison.gain > 0)
  }

  @Test func `p-values are corrected over all planned comparisons`() throws {
    var study = SyntheticStudy.evidence(trials: 8)
    let comparisons = study.report().comparisons.filter { $0.role == .primary }
    #expect(comparisons.count == study.study.plannedComparisons.count)
    let raw = comparisons.compactMap(\.test?.p)
    let adjusted = comparisons.compactMap(\.adjustedP)
    #expect(raw.count == comparisons.count && adjusted.count == raw.count)
    let smallest = try #require(raw.min())
    #expect(abs(try #require(adjusted.min()) - min(1, smallest * Double(raw.count))) < 1e-12)
    #expect(zip(raw, adjusted).allSatisfy { $0 <= $1 })
    // A single comparison is not corrected.
    study.study.comparisons = [
      PlannedComparison(experiment: "size", metric: .testAccuracy, reference: "mse", arm: "cce")
    ]
    let one = try #require(study.report().differences.first { $0.arm == "cce" })
    #expect(one.p != nil && one.p == one.pHolm)
  }

  @Test func `confounded settings are limitations`() throws {
    var study = Self.study([0.3, 0.31, 0.32, 0.33], [0.4, 0.41, 0.42, 0.43])
    study.study.experiments[0].arms[1].settings.epochs = 2
    study.study.experiments[0].arms[1].settings.batchNorm = .frozen
    let text = try study.report().pageText()
    #expect(
      text.contains(
        """
        guided and control differ in several settings, so an effect cannot be attributed to one of them: mitigation, \
        batch norm, epochs.
        """
      ))
  }

  @Test func `table of arms has each formula`() throws {
    var study = SyntheticStudy.evidence(trials: 6)
    let formulas = ["mean(relu(map) * outside)", "ratio(sum(contrast^2 * outside), sum(contrast^2))"]
    for (index, formula) in formulas.enumerated() {
      study.study.experiments[0].arms[index + 1].settings.mitigation?.type = MitigationKind(
        formula: try Formula(formula))
    }
    let text = try study.report().pageText()
    #expect(formulas.allSatisfy(text.contains))
  }

  @Test func `every method cites its source or is called heatsweep's own`() {
    var methods = MitigationKind.allCases.map { ($0.reference, $0.origin) }
    methods += AttributionMethodKind.allCases.map { ($0.reference, $0.type.origin) }
    for (reference, origin) in methods {
      let source = reference.map { String($0.prefix { $0 != "," }) } ?? "heatsweep’s own"
      #expect(origin?.contains(source) ?? (reference != nil), "\(source): \(origin ?? "")")
    }
  }

  @Test func `references credit the methods that the study used, and no others`() throws {
    var study = SyntheticStudy(trials: [4])
    let text = try study.report().pageText()
    for source in ["Callanan, J.", "Kingma, D. P.", "Draelos, R. L.", "Holm, S.", "Alexandari, A.", "statistics.md"] {
      #expect(text.contains(source), "\(source)")
    }
    let others = ["Loshchilov, I.", "Szegedy, C.", "He, K.", "Li, L.", "Ross, A. S."]
    #expect(others.filter(text.contains) == [])
    study.study.experiments[0].arms[1].settings.optimizer = .adamw
    study.study.experiments[0].arms[1].settings.labelSmoothing = 0.1
    study.study.experiments[0].arms[1].settings.model = .named("resnet18")
    study.study.experiments[0].arms[1].settings.pruner = .asha
    study.study.experiments[0].arms[1].settings.mitigation?.type = MitigationKind(RightReasonsLoss.self)
    #expect(others.filter(try study.report().pageText().contains) == others)
  }

  @Test func `every mitigation is credited, and variants are marked`() throws {
    var study = SyntheticStudy.evidence(trials: 6)
    let arms = study.study.experiments[0].arms
    let guided = try #require(arms.first { $0.settings.mitigation != nil })
    let missing = MitigationKind.allCases.filter { kind in !arms.contains { $0.settings.mitigation?.type == kind } }
    study.study.experiments[0].arms += missing.map { kind in
      var arm = guided
      arm.name = kind.rawValue
      arm.settings.mitigation?.type = kind
      return arm
    }
    let text = try study.report().pageText()
    for reference in MitigationKind.allCases.compactMap(\.reference) + AttributionMethodKind.allCases.map(\.reference) {
      #expect(text.contains(reference), "\(reference)")
    }
    #expect(text.contains("Used for: right-reasons loss.") && text.contains("Used for: better-reasons loss (adapted)."))
    for setting in ["Adam", "batch size: 16", "(log-uniform)", "included with validation accuracy of at least 95 %"] {
      #expect(text.contains(setting), "\(setting)")
    }
  }
}
