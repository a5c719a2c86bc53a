import Conclusions
import Foundation
import Report
import Statistics

/// The values in `summary.json` that tests check.
struct StudySummary: Decodable {
  struct Comparison: Decodable {
    let experiment: String
    let metric: String
    let testSet: String?
    let arm: String
    let reference: String
    let difference: Double?
    let pHolm: Double?
    let role: String
    let verdict: String
  }

  struct Label: Decodable {
    let label: String?
    let arm: String
    let auroc: Estimate
  }

  struct Warning: Decodable {
    let kind: String
    let text: String
  }

  private struct Conclusion: Decodable {
    struct Details: Decodable {}

    let findings: [[String: Details]]
  }

  let finding: String
  let firstScreen: FirstScreen
  let choices: [ModelChoice]
  let comparisons: [Comparison]
  let labels: [Label]
  let warnings: [Warning]
  private let conclusions: [Conclusion]

  /// The kinds of the first experiment's findings, such as `shortcut`.
  var findings: [String] { conclusions[0].findings.flatMap(\.keys) }

  /// Returns the texts of the warnings of a kind.
  func warnings(_ kind: Report.Warning.Kind) -> [String] { warnings.filter { $0.kind == kind.rawValue }.map(\.text) }
}

extension StudySandbox {
  func summary(in directory: String = "output") throws -> StudySummary {
    let decoder = JSONDecoder()
    decoder.keyDecodingStrategy = .convertFromSnakeCase
    return try decoder.decode(StudySummary.self, from: Data(text("\(directory)/summary.json").utf8))
  }
}
