import Attribution
import Foundation
import Mitigations
import Networks
import Report
import Studies
import StudyTestKit
import Testing

/// ExecutiveSummary derived from known numbers.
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

  /// Returns the sentence of the verdict.
  private func title(_ study: SyntheticStudy) -> String {
    (study.report().findings.sentences.last ?? "").replacing("\u{A0}", with: " ")
  }

  private func comparison(_ study: SyntheticStudy) throws -> [String: Any] {
    let summary = try JSONSerialization.jsonObject(with: study.report().summaryJSON()) as? [String: Any]
    return try #require((summary?["comparisons"] as? [[String: Any]])?.first)
  }

  private func text(_ study: SyntheticStudy) throws -> String {
    try #require(ReportTests.Reader.read(study.report().html())).text.replacingOccurrences(of: "\u{A0}", with: " ")
  }

  @Test func `title states a significant effect`() throws {
    let control = Self.fractions(12, around: 0.37, seed: 1)
    let study = Self.study(control, control.enumerated().map { $1 + 0.46 + 0.001 * Double($0) })
    #expect(title(study) == "“guided” raises the fraction of the heatmap in the heart from 37 % to 84 %.")
    let comparison = try comparison(study)
    let rankTest = try #require(comparison["rank_test"] as? [String: Any])
    #expect(comparison["test"] as? String == "models")
    #expect(rankTest["test"] as? String == "wilcoxon_signed_rank" && rankTest["pairs"] as? Int == 12)
    #expect(comparison["is_significant"] as? Bool == true)
    // 2 of the 2^12 assignments of signs.
    let p = try #require(comparison["p"] as? Double)
    #expect(abs(p - 2 / 4096) < 1e-12)
    #expect(try text(study).contains("+46.6 points (+46.3 to +46.8)"))
  }

  /// The accuracies of the default study, in which the interval of the Hodges–Lehmann estimate contains 0. The expected
  /// values are those of `scipy.stats.ttest_1samp`.
  @Test func `interval agrees with the verdict if half of the pairs are tied`() throws {
    let values = [0, 0.17, 0.25, 0.25, 0, 0.25, 0, 0, 0, 0, 0.2667, 0, 0.25, 0.25]
    let study = Self.study(values.map { _ in 0.0 }, values)
    #expect(try study.report().mainVerdict().arms.map(\.outcome) == ["better"])
    #expect(try text(study).contains("+12.0 points (+4.7 to +19.4)"))
    #expect(abs(try #require(try comparison(study)["p"] as? Double) - 0.003539) < 1e-6)
  }

  @Test func `row says so if only the correction leaves it undecided`() throws {
    let values = [0.45, 0.41, 0.49, 0.39, 0.47, 0.38, 0.46, 0.44]
    var study = Self.study(values.map { _ in 0.4 }, values)
    #expect(try study.report().mainVerdict().arms.map(\.outcome) == ["better"])
    study.study.comparisons.append(PlannedComparison(metric: .testAccuracy, reference: "control", arm: "guided"))
    #expect(study.report().unwrappedSummary().contains { $0.contains("undecided after correction for 2 comparisons") })
  }

  @Test func `underpowered study states the effect and the models that it needs`() throws {
    let study = Self.study([0.31, 0.36, 0.33, 0.4], [0.79, 0.86, 0.8, 0.9])
    #expect(title(study).hasPrefix("Undecided: “guided” leads “control” by 49 points in "), "\(title(study))")
    #expect(try study.report().mainVerdict().arms.map(\.needs) == ["about 6 models per arm"])
    #expect(study.report().unwrappedSummary().last?.contains("`trials_per_arm: 6`") == true)
  }

  @Test func `underpowered subset is followed by the full study`() {
    var study = Self.study([0.31, 0.36, 0.33, 0.4], [0.79, 0.86, 0.8, 0.9])
    study.study.subset = StudySubset(trialsPerArm: 4, imagesPerSplit: nil, fullExperiments: study.study.experiments)
    #expect(study.report().unwrappedSummary().last?.contains("run the full study, without --trials") == true)
  }

  @Test func `small difference is equivalent within the margin`() throws {
    let control = Self.fractions(24, around: 0.31, seed: 3)
    let noise = Self.fractions(24, around: 0, spread: 0.02, seed: 4)
    let study = Self.study(control, zip(control, noise).map { $0 + $1 })
    #expect(title(study) == "Keep “control”: “guided” is equivalent in the fraction of the heatmap in the heart.")
    var strict = study
    strict.study.equivalenceMargin = 0.002
    #expect(try strict.report().mainVerdict().arms.map(\.outcome) == ["undecided"])
    #expect(try text(study).contains("points (−"))
  }

  @Test(arguments: [(20, "undecided"), (100, "equivalent")])
  func `seeds that agree show equivalence only on enough test images`(imageCount: Int, outcome: String) throws {
    let values = Self.fractions(6, around: 0.3, seed: 1)
    var study = Self.study(values, values)
    study.study.experiments[0].images.test = imageCount
    let row = try study.report().mainVerdict().arms[0]
    #expect(row.outcome == outcome && row.lower == nil && row.upper == nil)
    #expect(row.needs == (imageCount < 100 ? "a test set of about 100 images" : nil))
  }

  @Test func `effect that depends on exclusions is not significant`() throws {
    // The remaining models of the guided arm are far better, but half of its trials diverged.
    let control = Self.fractions(16, around: 0.37, seed: 5)
    let study = Self.study(control, control.enumerated().map { $0 % 2 == 0 ? nil : $1 + 0.45 })
    #expect(title(study).hasPrefix("Undecided: “guided” leads “control” by 45 points"))
    #expect(try study.report().mainVerdict().arms.map(\.needs) == ["fewer excluded models (now 8 of 16)"])
    let comparison = try comparison(study)
    let rankTest = try #require(comparison["rank_test"] as? [String: Any])
    #expect(rankTest["pairs"] as? Int == 8 && comparison["is_significant"] as? Bool == true)
    #expect(try #require(comparison["worst_rank_p_holm"] as? Double) > 0.05)
    #expect(try text(study).contains("8 of 16 trials of arm guided excluded (8 diverged)"))
  }

  @Test func `decrease due to empty heatmaps is explained`() throws {
    let control = Self.fractions(20, around: 0.24, spread: 0.01, seed: 6)
    let noise = Self.fractions(20, around: 0, spread: 0.004, seed: 7)
    let study = Self.study(
      control.map { Model(fraction: $0 * 0.95, empty: 15) },
      zip(control, noise).map { Model(fraction: ($0 + $1) * 0.4, empty: 180) })
    let needs = try study.report().mainVerdict().arms.map(\.needs)
    #expect(needs == ["fewer empty heatmaps, which cause the difference"])
  }

  @Test func `arm with many empty heatmaps is named beside the finding`() {
    func caveats(emptyCount: Int) -> [String] {
      let fractions = Self.fractions(8, around: 0.3, seed: 6)
      let models = [6, emptyCount].map { count in fractions.map { Model(fraction: $0, empty: count) } }
      return Self.study(models[0], models[1]).report().caveats.filter { $0.contains("empty") }
    }

    #expect(caveats(emptyCount: 15).isEmpty)
    let start = "Many heatmaps are empty: 47.0\u{A0}% in arm guided (HiResCAM). "
    #expect(caveats(emptyCount: 141).map { $0.hasPrefix(start) } == [true])
  }

  @Test func `title names the cost of an improvement`() throws {
    var study = SyntheticStudy(trials: [12])
    for index in study.records.indices where study.records[index].trial.arm.name == "heatmap" {
      study.records[index].result?.test?.accuracy = 0.9 - 0.001 * Double(index)
    }
    let sentence =
      /Use “heatmap”: it raises accuracy with a misleading shortcut .*, but lowers test accuracy by \d+ points\./
    #expect(title(study).wholeMatch(of: sentence) != nil, "\(title(study))")
  }

  @Test func `title states accuracies`() throws {
    var study = SyntheticStudy(trials: [12], armNames: ["control", "guided"])
    study.study.comparisons = [PlannedComparison(metric: .testAccuracy, reference: "control", arm: "guided")]
    for index in study.records.indices {
      study.records[index].state = .done
      var result = SyntheticStudy.result(inside: 0.5)
      result.test?.accuracy = (index < 12 ? 0.1 : 0.9) + 0.001 * Double(index % 12)
      study.records[index].result = result
    }
    #expect(title(study) == "Use “guided”: it raises test accuracy from 11 % to 91 %.")
    // A single comparison needs no correction.
    #expect(try text(study).contains("Differences are called significant if p is below 0.05"))
  }

  @Test func `training is only plotted if accuracies vary`() throws {
    var study = SyntheticStudy(trials: [12])
    study.study.experiments[0].minValidationAccuracy = 0
    #expect(try text(study).contains("one line per model"))
    #expect(try !text(study).contains("accuracy threshold for inclusion"))
    study.study.experiments[0].minValidationAccuracy = 0.9
    #expect(try text(study).contains("Dashed: accuracy threshold for inclusion."))
    for index in study.records.indices {
      for epoch in study.records[index].result?.epochs.indices ?? 0..<0 {
        study.records[index].result?.epochs[epoch].setValidationAccuracy(1)
      }
    }
    #expect(try !text(study).contains("one line per model"))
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
      study.records[index].result?.test?.accuracy = 1
    }
    #expect(try panels() == 1)
  }

  @Test func `arms with different learning rates are compared as independent groups`() throws {
    var study = Self.study(Self.fractions(12, around: 0.3, seed: 8), Self.fractions(12, around: 0.7, seed: 9))
    study.study.experiments[0].arms[1] = study.study.experiments[0].arms[1].sampling(learningRates: 1e-5...1e-4)
    let rankTest = try #require(try comparison(study)["rank_test"] as? [String: Any])
    #expect(rankTest["test"] as? String == "mann_whitney" && rankTest["pairs"] is NSNull)
    #expect(try text(study).contains("guided and control are compared as independent groups"))
  }

  @Test func `p-values are corrected over all planned comparisons`() throws {
    var study = SyntheticStudy.evidence(trials: 8)
    let summary = try #require(
      JSONSerialization.jsonObject(with: study.report().summaryJSON()) as? [String: Any])
    let comparisons = try #require(summary["comparisons"] as? [[String: Any]])
    #expect(comparisons.count == study.study.plannedComparisons.count)
    let raw = comparisons.compactMap { $0["p"] as? Double }
    let adjusted = comparisons.compactMap { $0["p_holm"] as? Double }
    #expect(raw.count == comparisons.count && adjusted.count == raw.count)
    let smallest = try #require(raw.min())
    #expect(abs(try #require(adjusted.min()) - min(1, smallest * Double(raw.count))) < 1e-12)
    #expect(zip(raw, adjusted).allSatisfy { $0 <= $1 })
    // A single comparison is not corrected.
    study.study.comparisons = [
      PlannedComparison(experiment: "size", metric: .testAccuracy, reference: "mse", arm: "cce")
    ]
    let one = try comparison(study)
    #expect(one["p"] as? Double == one["p_holm"] as? Double)
  }

  @Test func `confounded settings are limitations`() throws {
    var study = Self.study([0.3, 0.31, 0.32, 0.33], [0.4, 0.41, 0.42, 0.43])
    study.study.experiments[0].arms[1].epochs = 2
    study.study.experiments[0].arms[1].batchNorm = .frozen
    let text = try text(study)
    #expect(
      text.contains(
        """
        guided and control differ in several settings, so an effect cannot be attributed to one of them: mitigation, \
        batch norm, epochs.
        """
      ))
  }

  private static var citation: Regex<(Substring, Substring)> {
    /[(;] ?([A-Z][A-Za-zöé-]+(?: and [A-Za-z]+| et al\.)?, (?:19|20)\d\d)/
  }

  @Test func `methods and table of arms have each formula`() throws {
    var study = SyntheticStudy.evidence(trials: 6)
    let formulas = ["mean(relu(map) * outside)", "ratio(sum(contrast^2 * outside), sum(contrast^2))"]
    for (index, formula) in formulas.enumerated() {
      study.study.experiments[0].arms[index + 1].mitigation?.type = MitigationKind(formula: try Formula(formula))
    }
    let text = try text(study)
    #expect(text.contains("In paper, the formula was \(formulas[0]) for each image, where “map” is the class"))
    #expect(text.contains("In energy-weak, the formula was \(formulas[1]) for each image, where “contrast” is"))
    #expect(text.components(separatedBy: formulas[1]).count > 2)
  }

  @Test func `methods claim the same initial weights only if the arms have them`() {
    var study = SyntheticStudy(trials: [2, 2])
    study.study.experiments[1].arms[1].lastLayerInit = .uniform
    let text = study.report().methodsParagraphs.joined(separator: " ")
    #expect(text.contains("Within experiment size, all arms used the same seeds, and so the same initial weights."))
    #expect(text.contains("Within experiment marker, all arms used the same seeds."))
    #expect(text.contains("“heatmap” of experiment marker, the initial weights of the last layer were uniform."))
  }

  @Test func `methods speak of empty maps only for a loss that has such a rule`() {
    var study = SyntheticStudy(trials: [2])
    #expect(study.report().methodsParagraphs.joined().contains("maximum loss"))
    study.study.experiments[0].arms[1].mitigation?.type = MitigationKind(RightReasonsLoss.self)
    #expect(!study.report().methodsParagraphs.joined().contains("maximum loss"))
  }

  @Test func `every method cites its source or is called heatsweep's own`() throws {
    var methods = MitigationKind.allCases.map { ($0.credit.appended(to: $0.name), $0.reference) }
    methods += AttributionMethodKind.allCases.map { ($0.credit.appended(to: $0.title), Optional($0.reference)) }
    for (text, source) in methods {
      let citation = Reference.all.first { $0.text == source }?.citation
      #expect(text.contains(citation ?? "heatsweep’s own"), "\(text)")
    }
    #expect(Set(Reference.all.map(\.citation)).count == Reference.all.count)
    #expect(try text(SyntheticStudy(trials: [2])).contains("Callanan, J., Garcia-Cabrera, C."))
  }

  @Test func `every citation has a reference`() throws {
    var study = SyntheticStudy.evidence(trials: 6)
    // All losses and metrics occur.
    let arms = study.study.experiments[0].arms
    let guided = try #require(arms.first { $0.mitigation != nil })
    let missing = MitigationKind.allCases.filter { kind in !arms.contains { $0.mitigation?.type == kind } }
    study.study.experiments[0].arms += missing.map { kind in
      var arm = guided
      arm.name = kind.rawValue
      arm.mitigation?.type = kind
      return arm
    }
    study.study.comparisons += Metric.all.map { PlannedComparison(metric: $0, reference: "mse", arm: "paper") }
    let text = try text(study)
    let methods = try #require(text.range(of: "Models were trained in"))
    let references = try #require(text.range(of: "References"))
    let citations = Set(
      text[methods.lowerBound..<references.lowerBound].matches(of: Self.citation).map { String($0.1) })
    #expect(citations.count > 20)
    for citation in citations {
      let reference = try #require(Reference.all.first { $0.citation == citation }, "\(citation)")
      #expect(text[references.upperBound...].contains(reference.text))
    }
    for setting in [
      "Adam", "batch size 16", "(log-uniform)", "included with validation accuracy of at least 95 %",
    ] {
      #expect(text.contains(setting), "\(setting)")
    }
  }

  @Test(arguments: Architecture.all.map(\.summary))
  func `every citation of an architecture has a reference`(summary: String) {
    for match in summary.matches(of: Self.citation) {
      #expect(Reference.all.contains { $0.citation == match.1 }, "\(match.1)")
    }
  }
}
