import Foundation
import Randomness
import Statistics
import TestKit
import Testing

/// Simulated studies in which logistic regressions are fitted to simulated features, so that the folds are as alike as
/// real ones. The tests print the rates.
@Suite struct FittedHeadsTests {
  struct Design: Sendable, CustomTestStringConvertible {
    var testDescription: String
    var patientCount = 200

    /// `nil` for one split, with a fifth of the patients as the test set.
    var foldCount: Int? = 5

    /// The number of patients of an external test set; `nil` to test on the study's own.
    var externalCount: Int?

    /// The distance between the means of the classes, in standard deviations of a feature.
    var separation = 1.5
  }

  static let designs = [
    Design(testDescription: "5 folds, 74 patients", patientCount: 74),
    Design(testDescription: "5 folds, features that say nothing", separation: 0),
    Design(testDescription: "one split", foldCount: nil),
  ]

  /// Tested with `--thorough`.
  static let slowDesigns = [
    Design(testDescription: "5 folds"),
    Design(testDescription: "5 folds, external test set", externalCount: 200),
    Design(testDescription: "10 folds", foldCount: 10),
    Design(testDescription: "10 folds, features that say nothing", foldCount: 10, separation: 0),
  ]

  private static let featureCount = 20

  /// Patient i has the class i modulo 2. Half of the variance of the features is the same in both arms.
  private static func features(count: Int, separations: [Double], _ random: inout RandomGenerator) -> [[[Float]]] {
    let common = (0..<count).map { _ in (0..<featureCount).map { _ in random.normal() } }
    return separations.map { separation in
      common.enumerated().map { patient, values in
        let mean = (Double(patient % 2) - 0.5) * separation / Double(featureCount).squareRoot()
        return values.map { Float(mean + ($0 + random.normal()) / 2.squareRoot()) }
      }
    }
  }

  private static func logit(_ features: [Float], _ weights: [Float]) -> Float {
    zip(features, weights).reduce(0) { $0 + $1.0 * $1.1 }
  }

  /// With the penalty of linear heads, C = 0.01.
  private static func weights(_ features: [[Float]], patients: [Int]) -> [Float] {
    LBFGS.minimum(from: Array(repeating: 0, count: featureCount), maxIterations: 6) { weights in
      var loss = logit(weights, weights) / 2
      var gradient = weights
      for patient in patients {
        let sign: Float = patient.isMultiple(of: 2) ? 1 : -1
        let values = features[patient]
        let odds = exp(sign * logit(values, weights))
        loss += 0.01 * log(1 + odds)
        let slope = 0.01 * sign * odds / (1 + odds)
        for index in gradient.indices {
          gradient[index] += slope * values[index]
        }
      }
      return (loss, gradient)
    }
  }

  /// Returns the comparisons by accuracy and by AUROC.
  private static func study(_ design: Design, separations: [Double], _ random: inout RandomGenerator)
    -> [PooledDifference]
  {
    let own = features(count: design.patientCount, separations: separations, &random)
    let tested = design.externalCount.map { features(count: $0, separations: separations, &random) } ?? own
    let arms = (0..<2).map { arm in
      (0..<(design.foldCount ?? 1)).map { fold -> [LinearizedMetric?] in
        let isHeldOut = { (patient: Int) in patient / 2 % (design.foldCount ?? 5) == fold }
        let weights = weights(own[arm], patients: own[arm].indices.filter { !isHeldOut($0) })
        let patients = tested[arm].indices.filter { design.externalCount != nil || isHeldOut($0) }
        let scores = patients.map { logit(tested[arm][$0], weights) }
        let classes = patients.map { $0 % 2 }
        let accuracy = LinearizedMetric(meanOf: zip(scores, classes).map { ($0 > 0) == ($1 == 1) ? 1 : 0 })
        var outcomes = Outcomes(
          classCount: 2, trueClasses: classes, predictedClasses: scores.map { $0 > 0 ? 1 : 0 },
          logits: scores.flatMap { [0, $0] })
        outcomes.patients = patients
        return [accuracy, outcomes.auroc].map { $0?.clustered(by: patients) }
      }
    }
    return (0..<2).compactMap { metric in
      let scores = arms.map { folds in
        var scores = ModelScores(
          byReplicate: [:], foldCount: design.foldCount,
          observationCount: tested[0].count / (design.foldCount == nil ? 5 : 1))
        for (fold, metrics) in folds.enumerated() {
          scores.byReplicate[fold] = metrics[metric]
        }
        scores.areDeterministic = true
        scores.isExternal = design.externalCount != nil
        return scores
      }
      return PooledDifference(scores[1], minus: scores[0], isMatched: true)
    }
  }

  /// Returns for each metric how often the arms are called different, and their mean difference.
  private static func rates(_ design: Design, separations: [Double], count: Int) -> [(rate: Double, difference: Double)]
  {
    var random = RandomGenerator(seed: RandomGenerator.derive(0, design.testDescription, "\(separations)"))
    let studies = (0..<count).map { _ in study(design, separations: separations, &random) }
    return (0..<2).map { metric in
      let total = studies.reduce(0) { $0 + $1[metric].difference.value }
      return (Double(studies.count { $0[metric].p < 0.05 }) / Double(count), total / Double(count))
    }
  }

  @Test(arguments: designs + (isThorough ? slowDesigns : []))
  func `equal arms are rarely called different`(design: Design) {
    let rates = Self.rates(design, separations: [design.separation, design.separation], count: 1500).map(\.rate)
    print("\(design.testDescription): called different in \(rates)")
    #expect(rates.allSatisfy { $0 <= 0.07 })
    // Where the folds are correlated most, the test must use what it is allowed.
    if design.separation == 0 { #expect(rates.contains { $0 >= 0.04 }) }
  }

  @Test func `large difference is found in 74 patients`() {
    let rates = Self.rates(Self.designs[0], separations: [0.5, 2.2], count: 300)
    print("74 patients: \(rates)")
    #expect((0.2...0.32).contains(rates[0].difference) && rates[0].rate > 0.85)
  }
}
