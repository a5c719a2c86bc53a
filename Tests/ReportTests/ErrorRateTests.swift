import Conclusions
import Report
import TestKit
import Testing

/// How often the report of trained models finds something where there is nothing. With `--thorough`, the test prints
/// the rates that the manual's `statistics.md` lists.
@Suite struct ErrorRateTests {
  private enum Finding: CaseIterable {
    case armsDiffer, defaultIsReplaced, differsFromChance, shortcutOrFall
  }

  private func falseFindings(of study: NullStudy) -> Set<Finding> {
    let conclusion = study.report.conclusions[0]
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
}
