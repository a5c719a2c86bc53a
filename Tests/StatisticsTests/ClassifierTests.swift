import Attribution
import Evaluation
import Statistics
import Testing

/// Metrics of class predictions and probabilities.
@Suite struct ClassifierTests {
  /// Metrics are lists of the value and the ends of its interval; `nil` if it is undefined.
  struct Case: Decodable {
    var name: String
    var classes: [Int]
    var predicted: [Int]
    var classCount: Int
    var logits: [Float]
    var accuracy: [Double?]?
    var sensitivities: [[Double?]?]
    var specificities: [[Double?]?]
    var balancedAccuracy: [Double?]?
    var auroc: [Double?]?
    var averagePrecision: [Double?]?
    var ece: [Double?]?
    var brierScore: [Double?]?
    var quadraticKappa: [Double?]?
    var meanAbsoluteError: [Double?]?

    var outcomes: Outcomes {
      var outcomes = Outcomes(classCount: classCount, trueClasses: classes, predictedClasses: predicted, logits: logits)
      outcomes.grades = Array(0..<outcomes.classCount)
      return outcomes
    }
  }

  /// scikit-learn: `cohen_kappa_score(true, predicted, labels=range(5), weights="quadratic")` on the grades.
  @Test func `grade without images counts in the distances`() throws {
    var outcomes = Outcomes(classCount: 4, trueClasses: [0, 1, 1, 2, 3, 3], predictedClasses: [0, 2, 1, 1, 3, 2])
    outcomes.grades = [0, 1, 3, 4]
    #expect(abs(try #require(Quantity.meanAbsoluteError.score(of: outcomes)).value - 5.0 / 6) < 1e-12)
    #expect(abs(try #require(Quantity.quadraticKappa.score(of: outcomes)).value - 0.666667) < 1e-6)
  }

  private func expect(
    _ estimate: Estimate?, equals golden: [Double?]?, _ name: String,
    sourceLocation: SourceLocation = #_sourceLocation
  ) {
    let found = estimate.map { [$0.value, $0.interval?.lower, $0.interval?.upper] }
    #expect((found == nil) == (golden == nil), "\(name)", sourceLocation: sourceLocation)
    for (value, expected) in zip(found ?? [], golden ?? []) {
      // The golden variances are from numerical derivatives.
      let isEqual = value == expected || isClose(value ?? .nan, expected ?? .infinity, absolute: 1e-7)
      #expect(isEqual, "\(name): \(found ?? []), golden \(golden ?? [])", sourceLocation: sourceLocation)
    }
  }

  @Test func `metrics match scikit-learn`() throws {
    let cases = try GoldenFile<Case>.load("classification_metrics")
    #expect(cases.count == 12)
    for golden in cases {
      let outcomes = golden.outcomes
      for (index, againstRest) in outcomes.oneVersusRest.enumerated() {
        expect(Quantity.sensitivity.estimate(from: againstRest), equals: golden.sensitivities[index], golden.name)
        expect(Quantity.specificity.estimate(from: againstRest), equals: golden.specificities[index], golden.name)
      }
      let expected: [Quantity: [Double?]?] = [
        .testAccuracy: golden.accuracy, .balancedAccuracy: golden.balancedAccuracy, .auroc: golden.auroc,
        .averagePrecision: golden.averagePrecision, .calibrationError: golden.ece, .brierScore: golden.brierScore,
        .quadraticKappa: golden.quadraticKappa, .meanAbsoluteError: golden.meanAbsoluteError,
      ]
      for (quantity, values) in expected {
        expect(quantity.estimate(from: outcomes), equals: values, "\(quantity.rawValue), \(golden.name)")
      }
    }
  }

  /// The golden intervals would not change if all influences of a class were shifted, but those of reports would.
  @Test func `influence on kappa is the effect of repeating an observation`() throws {
    let golden = try #require(try GoldenFile<Case>.load("classification_metrics").first { $0.name == "five classes" })
    let kappa = try #require(Quantity.quadraticKappa.score(of: golden.outcomes))
    let copies = Array(repeatElement(golden.classes.indices, count: 200).joined())
    for index in 0..<5 {
      let changed = try #require(Quantity.quadraticKappa.score(of: golden.outcomes.subset(copies + [index])))
      #expect(isClose(200 * (changed.value - kappa.value), kappa.influences[index], absolute: 2e-5))
    }
  }

  @Test func `kappa without errors has no interval`() throws {
    let golden = try #require(try GoldenFile<Case>.load("classification_metrics").first { $0.name == "perfect scores" })
    var scores = ModelScores(Quantity.quadraticKappa.score(of: golden.outcomes))
    scores.range = -1...1
    #expect(scores.mean() == Estimate(value: 1))
  }

  @Test func `mean over classes omits absent classes`() throws {
    let golden = try #require(try GoldenFile<Case>.load("classification_metrics").first { $0.name == "absent class" })
    let byClass = golden.outcomes.oneVersusRest.map(\.auroc?.value)
    #expect(byClass.map { $0 == nil } == [false, false, true, false, false])
    let values = byClass.compactMap(\.self)
    #expect(isClose(try #require(golden.outcomes.auroc).value, values.reduce(0, +) / 4))
  }

  @Test func `AUROC of the first of two classes equals that of the second`() throws {
    let golden = try #require(try GoldenFile<Case>.load("classification_metrics").first)
    let byClass = try golden.outcomes.oneVersusRest.map { try #require($0.auroc).value }
    #expect(golden.outcomes.auroc?.value == byClass[1] && isClose(byClass[0], byClass[1]))
  }

  @Test func `logits that are not finite have no metrics, and neither do no images`() {
    for value in [Float.nan, .infinity] {
      let decisions = Decision.all(
        logits: [1, 0, value, 1], classCount: 2, operatingPoint: OperatingPoint(classCount: 2))
      let outcomes = Outcomes(decisions, trueClasses: [0, 1])
      #expect([Quantity.auroc, .brierScore, .calibrationError, .logLoss].allSatisfy { $0.score(of: outcomes) == nil })
    }
    var none = Outcomes(classCount: 2, trueClasses: [], predictedClasses: [])
    none.grades = Array(0..<none.classCount)
    #expect(Quantity.all.allSatisfy { $0.estimate(from: none) == nil })
  }

  @Test func `shares of the folds have the pooled value as their mean, also if one has no part in it`() throws {
    let folds = [[0, 0, 1, 1], [0, 1, 0, 1], [0, 0, 0, 0]].map {
      Outcomes(classCount: 2, trueClasses: $0, predictedClasses: [0, 0, 1, 0])
    }
    let score = try #require(Outcomes(pooling: folds).worstClassAccuracy)
    let shares = (0..<3).map { score.share(of: 4 * $0..<4 * $0 + 4, foldCount: 3).value }
    #expect(score.value == 0.25 && shares == [0.625, -0.125, 0.25])
  }
}
