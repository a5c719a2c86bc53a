import Conclusions
import Foundation
import Report
import TestKit
import Testing

/// How often the report of trained models finds something where there is nothing, and where there is something. With
/// `--thorough`, the tests print the rates that the manual's `statistics.md` lists.
@Suite struct ErrorRateTests {
  private enum Finding: CaseIterable {
    case armsDiffer, defaultIsReplaced, differsFromChance, shortcutOrFall
  }

  private func falseFindings(of study: NullStudy) -> Set<Finding> {
    let conclusions = study.report.conclusions
    var findings = Set(conclusions.flatMap { falseFindings(in: $0, of: study) })
    if conclusions[0].labels?.meanDifferences.isEmpty == false { findings.insert(.armsDiffer) }
    guard let mean = conclusions[0].labels?.means.first?.auroc.interval else { return findings }
    // With several labels, the headline holds their mean against chance.
    let differs = study.design.signal == 0 && !(mean.lower...mean.upper).contains(0.5)
    return findings.subtracting([.differsFromChance]).union(differs ? [.differsFromChance] : [])
  }

  private func falseFindings(in conclusion: Conclusion, of study: NullStudy) -> Set<Finding> {
    var findings: Set<Finding> = []
    if conclusion.differences.contains(where: { [.better, .worse].contains($0.outcome) }) {
      findings.insert(.armsDiffer)
    }
    if conclusion.choice?.reason == .better { findings.insert(.defaultIsReplaced) }
    if !conclusion.shortcuts.isEmpty { findings.insert(.shortcutOrFall) }
    switch conclusion.mainResult {
    case .contradicted: findings.insert(.armsDiffer)
    case .worseThanGuessing: findings.insert(.differsFromChance)
    case .accuracy(let estimate), .bestConfiguration(let estimate):
      if study.design.signal == 0, estimate.interval != nil { findings.insert(.differsFromChance) }
    default: break
    }
    for caveat in conclusion.allCaveats {
      switch caveat {
      case .harm: findings.insert(.armsDiffer)
      case .worseThanGuessing: findings.insert(.differsFromChance)
      case .externalLoss, .fallFromValidation: findings.insert(.shortcutOrFall)
      default: break
      }
    }
    return findings
  }

  @Test(arguments: NullDesign.Kind.allCases) func `few studies have any false finding`(kind: NullDesign.Kind) {
    let (count, limit) = isThorough ? (1000, 90) : (40, 7)
    let studies = (0..<count).map { falseFindings(of: NullStudy(kind, seed: $0)) }
    let wrongCount = studies.count { !$0.isEmpty }
    let parts = Finding.allCases.map { finding in "\(finding) \(studies.count { $0.contains(finding) })" }
    print("\(kind): \(wrongCount) of \(count) (\(parts.joined(separator: ", ")))")
    #expect(wrongCount <= limit)
  }

  private func findings(of study: NullStudy) -> (standard: Bool, own: Bool) {
    let report = study.report
    // Of several labels, the first one has the effect.
    let evidence = report.analysis.evidence.sorted { $0.experiment.name < $1.experiment.name }[0]
    guard !study.design.testsReliance else {
      return (
        StandardTest.findsReliance(of: evidence.experiment.mainReference), !report.conclusions[0].shortcuts.isEmpty
      )
    }
    let rows = evidence.verdicts[evidence.verdicts.count - 1].rows
    return (
      StandardTest.findsDifference(rows[0].comparison, testCount: rows.count * study.design.labelCount),
      rows[0].outcome == .better
    )
  }

  /// The effect shrinks after each study in which the standard test finds it, and grows nine times as much otherwise.
  /// So it settles where the power of that test is 90 % (Kaernbach, 1991).
  @Test(arguments: NullDesign.Kind.allCases.filter { $0 != .searchInFolds })
  func `effect that a standard test finds is found`(kind: NullDesign.Kind) {
    let (warmup, count) = isThorough ? (50, 400) : (10, 20)
    var effect = 0.8
    let results = (0..<warmup + count).map { seed in
      let found = findings(of: NullStudy(kind, seed: seed, effect: effect))
      effect *= exp((found.standard ? -1 : 9) * (seed < warmup ? 0.05 : 0.01))
      return found
    }.suffix(count)
    let standard = results.count(where: \.standard)
    let own = results.count(where: \.own)
    print("\(kind): effect \(effect), standard test \(standard) of \(count), report \(own)")
    // The aim is 80 % against 90 %. With a few sites, no effect brings the standard test that far.
    #expect(own >= (isThorough ? min(count * 8 / 10, standard * 8 / 9) : count * 6 / 10))
    guard isThorough else { return }
    let falseCount = (0..<count).count { findings(of: NullStudy(kind, seed: $0, effect: 0)).standard }
    print("\(kind): standard test without an effect \(falseCount) of \(count)")
    #expect(falseCount <= count * 9 / 100)
  }
}
