import Conclusions
import Foundation
import Report
import Studies
import TestKit
import Testing

/// How often the reports of random designs make each kind of claim, if the truth is known.
@Suite struct FairComparisonTests {
  /// The claims of a report, from `summary.json`.
  private struct Claims: Decodable {
    struct Column: Decodable {
      let effects: [Effect]
    }

    struct Effect: Decodable {
      let value: String
      let followed: Bool
    }

    let verdicts: [VerdictFile.Verdict]
    let columns: [Column]
    let conclusions: [Conclusion]

    init(of study: RandomStudy) throws {
      let report = study.report
      let decoder = JSONDecoder()
      decoder.keyDecodingStrategy = .convertFromSnakeCase
      self = try decoder.decode(Claims.self, from: report.summaryJSON())
      #expect(conclusions == report.conclusions)
    }

    var betterArms: [String] { verdicts[0].arms.filter { $0.outcome == "better" }.map(\.arm) }
    var followedValues: [String] { columns.flatMap(\.effects).filter(\.followed).map(\.value) }
    var bestRate: Double? { conclusions[0].choice?.settings["learning_rate"]?.number }
    var replacesDefault: Bool { conclusions[0].choice?.reason == .better }
    var reliesOnBackground: Bool { conclusions[0].shortcuts.contains { $0.test == .swap } }
  }

  private typealias Outcome = (study: RandomStudy, claims: Claims)

  private func outcomes(of effect: RandomStudy.Effect, count: UInt64) throws -> [Outcome] {
    try (1...count).map { seed in
      let study = try RandomStudy(seed: seed, effect: effect)
      return (study, try Claims(of: study))
    }
  }

  private func rate(among outcomes: [Outcome], where holds: (Outcome) -> Bool) -> Double {
    Double(outcomes.count(where: holds)) / Double(outcomes.count)
  }

  /// Expects that a learning rate wins a third of some studies at most, apart from three standard errors.
  private func expectChance(of learningRate: Double, among outcomes: [Outcome]) {
    let wins = rate(among: outcomes) { $0.claims.bestRate == learningRate }
    print("the learning rate \(learningRate) wins in \(wins)")
    #expect(wins <= 1.0 / 3 + 3 * (2.0 / 9 / Double(outcomes.count)).squareRoot(), "\(learningRate)")
  }

  @Test func `without an effect, each claim is made in at most 7 percent, and no position wins too often`() throws {
    let all = try outcomes(of: .nothing, count: isThorough ? 2_000 : 500)
    let compared = all.filter { [.namedArms, .list].contains($0.study.variation) }
    let better = rate(among: compared) { !$0.claims.betterArms.isEmpty || $0.claims.replacesDefault }
    let followed = rate(among: all) { !$0.claims.followedValues.isEmpty }
    print("an arm is better or replaces the default: \(better); models rely on the column: \(followed)")
    #expect(better <= 0.07)
    #expect(followed <= 0.07)
    #expect(rate(among: all) { $0.claims.reliesOnBackground } <= 0.07)
    for variation in [RandomStudy.Variation.list, .choice] {
      let searches = all.filter { $0.study.variation == variation }
      for learningRate in RandomStudy.rates {
        expectChance(of: learningRate, among: searches.filter { !$0.study.hasFragileRate })
      }
      expectChance(of: RandomStudy.rates[2], among: searches.filter(\.study.hasFragileRate))
    }
  }

  @Test(arguments: RandomStudy.Effect.allCases)
  func `every display names the model that predict loads`(effect: RandomStudy.Effect) throws {
    for (study, claims) in try outcomes(of: effect, count: isThorough ? 20 : 4) {
      let loaded = claims.conclusions[0].models(among: study.records).map(\.trial)
      guard let first = loaded.first else { continue }
      let report = study.report
      let stored = ExecutiveSummary(claims.conclusions, of: study.study)
      let models = loaded.count == 1 ? "trial \(first.id)" : "an ensemble of \(loaded.count) models"
      let displays = [
        report.unwrappedSummary(), stored.statusSentences(hasVerdict: true), [stored.text] + stored.models,
        [try report.html()],
      ]
      for text in displays.map({ $0.joined(separator: "\n") }) {
        let advised = ["Use “", "Keep “", "export use “", "export currently use “"].flatMap { start in
          text.components(separatedBy: start).dropFirst().map { String($0.prefix { $0 != "”" }) }
        }
        #expect(Set(advised) == [first.arm.name] && text.contains(models), "seed \(study.study.seed)")
      }
    }
  }

  @Test(arguments: [RandomStudy.Effect.arm, .learningRate, .column, .background])
  func `large effect is found in at least 80 percent`(effect: RandomStudy.Effect) throws {
    // Only the power for arms is so close to the limit that a small sample could not tell.
    let count: UInt64 = isThorough || effect == .arm ? 150 : 30
    let found = rate(among: try outcomes(of: effect, count: count)) { study, claims in
      switch effect {
      case .arm: return claims.betterArms.contains(study.study.experiments[0].arms.last?.name ?? "")
      case .background:
        return claims.reliesOnBackground
          && claims.conclusions[0].choice?.arm == study.study.experiments[0].arms.last?.name
      case .learningRate:
        // Rates that a sampler has chosen close to each other differ too little.
        let highest = study.records.filter(\.isIncluded).map(\.trial.arm.learningRate).max() ?? 0
        return claims.bestRate ?? 0 > highest / 5
      case .column, .nothing:
        // Of two values, one stands for both.
        return claims.followedValues.contains { $0 == RandomStudy.visibleValue || study.valueCount == 2 }
      }
    }
    print("\(effect): found in \(found)")
    #expect(found >= 0.8)
  }
}
