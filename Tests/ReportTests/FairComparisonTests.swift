import Conclusions
import Foundation
import Report
import Studies
import TestKit
import Testing

/// How often the reports of random designs make each kind of claim, if the truth is known.
@Suite struct FairComparisonTests {
  /// The claims of a report.
  private struct Claims {
    let betterArms: [String]
    let followedCues: [String]
    let reliesOnBackground: Bool
    let choice: ModelChoice?

    init(of study: RandomStudy) {
      let report = study.report
      betterArms = report.differences.filter { $0.verdict == .better }.map(\.arm)
      followedCues = report.experiment.followedCues.map(\.name).uniqued()
      reliesOnBackground = report.shortcuts.contains { $0.metric == .swapAccuracy }
      choice = report.choice
      if study.study.seed <= 50 { report.checkFirstScreen() }
    }

    var bestRate: Double? { choice?.settings["learning_rate"]?.number }
    var replacesDefault: Bool { choice?.reason == .better }
  }

  private typealias Outcome = (study: RandomStudy, claims: Claims)

  private func outcomes(of effect: RandomStudy.Effect, count: UInt64) throws -> [Outcome] {
    try (1...count).map { seed in
      let study = try RandomStudy(seed: seed, effect: effect)
      return (study, Claims(of: study))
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
    let followed = rate(among: all) { !$0.claims.followedCues.isEmpty }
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
      guard let choice = claims.choice else { continue }
      let loaded = choice.models(among: study.records).map(\.trial)
      #expect(Set(loaded.map(\.id)) == Set(choice.trials) && Set(loaded.map(\.arm.name)) == [choice.arm])
      #expect(try study.report.html().contains("* \(choice.arm)<"), "seed \(study.study.seed)")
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
        return claims.reliesOnBackground && claims.choice?.arm == study.study.experiments[0].arms.last?.name
      case .learningRate:
        // Rates that a sampler has chosen close to each other differ too little.
        let highest = study.records.filter(\.isIncluded).map(\.trial.settings.learningRate).max() ?? 0
        return claims.bestRate ?? 0 > highest / 5
      case .column, .nothing:
        return claims.followedCues == ["scanner"]
      }
    }
    print("\(effect): found in \(found)")
    #expect(found >= 0.8)
  }
}
