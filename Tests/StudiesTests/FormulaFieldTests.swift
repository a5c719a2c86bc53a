import Attribution
import Foundation
import Mitigations
import Studies
import StudyTestKit
import TestKit
import Testing
import TrialResults
import TrialTestKit

/// Formulas in study files.
@Suite struct FormulaFieldTests {
  private static let energy = "ratio(sum(relu(map) * outside), sum(relu(map)))"

  private func text(_ mitigation: String) -> String {
    StudySamples.valid(replacing: "{type: energy, weight: 0.5}", by: mitigation)
  }

  private func trial(_ mitigation: String) throws -> Trial {
    let trials = try StudyFile.parse(text: text(mitigation), name: "study.yaml").trials()
    return try #require(trials.first { $0.armName == "b" })
  }

  private static let mistakes: [(String, Int, String)] = [
    ("sum(abs(contast))", 9, "unknown name `contast`; did you mean `contrast`?"),
    ("system(map)", 1, "unknown name `system`; known are \(Formula.names.joined(separator: ", "))"),
    ("sum(abs(map)", 13, "expected an operator, or `)` for the `(` in column 4, found the end"),
    ("sum(map))", 9, "expected an operator or the end, found `)`"),
    ("sum(map * )", 11, "expected a map, a number or a function, found `)`"),
    ("", 1, "expected a map, a number or a function, found the end"),
    ("sum map", 5, "expected `(` after the function `sum`, found `map`"),
    ("sum(map**2)", 8, "unknown operator `**`; write a power as `map^2`"),
    ("sum(2^map)", 7, "expected a number as the exponent, found `map`"),
    ("sum(map^2^2)", 10, "a power of a power; add parentheses"),
    ("sum(map > 0)", 9, "unexpected character `>`; use names, numbers, parentheses, commas and + - * / ^"),
    ("1e99 * sum(map)", 1, "expected a number up to 3e38, such as 0.5 or 1e-6, found `1e99`"),
    ("ratio(sum(map))", 1, "expected 2 arguments of `ratio`, found 1"),
    ("map * outside", 5, "the result is a map, not a number; put it into `sum` or `mean`"),
    ("mean(sum(map))", 1, "the argument of `mean` is a number, not a map; remove the call"),
    ("sum(ratio(map, map))", 5, "the divisor of `ratio` is a map; put it into `sum`, `mean` or `max`"),
    ("sum(map * gradient)", 9, "`map` and `gradient` differ in resolution; put each into its own `sum` or `mean`"),
    (
      "sum(detach(map) * outside)", 1,
      "the formula has no gradient; use `map`, `contrast` or `gradient`, outside of `detach`"
    ),
    (
      "sum(map * outside) / sum(map)", 20,
      "`/` has no finite result for a map of zeros; use `ratio`, or add a small number to the divisor"
    ),
    (
      "sum(sqrt(map))", 5,
      "`sqrt` has no finite result for a map with positive and negative values; apply `abs` or `relu` to its argument"
    ),
    (
      String(repeating: "(", count: 5000), 151,
      "too long; the limit is 150 names, numbers, operators and parentheses"
    ),
  ]

  @Test(arguments: mistakes) func `error names file, line, field and column`(
    formula: String, column: Int, problem: String
  ) {
    let expected =
      "study.yaml:14: experiments[0].arms[1].mitigation.formula: column \(column) of the formula: "
    #expect(StudySamples.failure(text("{formula: '\(formula)'}")) == expected + problem)
  }

  private static let lastFields = "`ignore`, `mask`, `weight`, `mask_fraction` and `delay_epochs`; remove it"

  @Test(arguments: [
    ("{formula: ratio(sum(map), max(map))}", "found the end; put the formula in quotes"),
    ("{formula: 'sum(map)', type: energy}", "type: cannot be combined with `formula`; remove one of them"),
    ("{formula: 'sum(contrast^2)', target_class: true}", "`target_layers`, \(lastFields)"),
    ("{formula: 'sum(gradient^2)', method: gradcam}", "which takes only \(lastFields)"),
    ("{formula: 'sum(gradient^2)', scale: none}", "which takes only \(lastFields)"),
    ("[{formula: 'sum(map)'}, {formula: 'sum( map )'}]", "to compare its settings, add an arm for each"),
  ])
  func `other fields that do not fit a formula are rejected`(mitigation: String, ending: String) throws {
    let error = try #require(StudySamples.failure(text(mitigation)))
    #expect(error.hasSuffix(ending), "\(error)")
  }

  @Test func `identity of a trial depends on the formula, except for its spaces`() throws {
    let original = try trial("{formula: 'sum(-map * outside) - 1'}")
    #expect(try trial("{formula: ' sum( - map*outside )-1'}").identity == original.identity)
    #expect(try trial("{formula: 'sum(-map * inside) - 1'}").identity != original.identity)
    let decoded = try JSONDecoder().decode(Trial.self, from: JSONEncoder().encode(original))
    #expect(decoded.settings.mitigation?.type.formula?.text == "sum(-map * outside) - 1")
    #expect(decoded.rejectionReason == nil)
  }

  @Test func `list of formulas makes an arm of each`() throws {
    let study = try StudyFile.parse(text: text("{formula: ['sum(map^2)', 'sum(contrast^2)']}"), name: "study.yaml")
    let formulas = study.experiments[0].arms.map { $0.settings.mitigation?.type.formula?.text }
    #expect(formulas == [nil, "sum(map^2)", "sum(contrast^2)"])
  }

  @Test func `training with the formula of a built-in loss gives its results`() throws {
    func firstEpoch(_ kind: MitigationKind) throws -> EpochResult {
      var arm = TrainingSamples.arm(epochs: 1)
      arm.settings.mitigations = [MitigationSettings(type: kind, method: .hirescam, targetClass: .trueClass, weight: 2)]
      return try #require(try TrialDirectory().train(TrainingSamples.trial(arm)).epochs.first)
    }

    let found = try firstEpoch(MitigationKind(formula: Formula(Self.energy)))
    let expected = try firstEpoch(.energy)
    #expect(abs(found.trainingLoss / expected.trainingLoss - 1) < 1e-3)
    let norm = try #require(found.gradientNorms).heatmap
    let expectedNorm = try #require(expected.gradientNorms).heatmap
    #expect(abs(norm / expectedNorm - 1) < 1e-2)
  }

  @Test func `manual has a formula for each named loss`() throws {
    let rows = try DocumentationPage(named: "losses").text.matches(of: /(?m)^\| `(\w+)` \| `/)
    #expect(Set(rows.map { String($0.1) }) == Set(namedLosses.map { $0.name }))
  }

  @Test func `manual has all names, and its formulas are valid`() throws {
    let section = try DocumentationPage(named: "your-own-loss").text
    for name in Formula.names {
      #expect(section.contains("`\(name)`") || section.contains("`\(name)("), "\(name)")
    }
    let formulas = section.matches(of: /(?m)^\| `\w+` \| `([^`]+)` \|$|formula: "([^"]+)"/).compactMap { $0.1 ?? $0.2 }
    #expect(formulas.count == 5)
    for formula in formulas {
      #expect(StudySamples.failure(text("{formula: '\(formula)'}")) == nil)
    }
  }
}
