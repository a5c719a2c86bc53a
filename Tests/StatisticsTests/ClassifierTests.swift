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
    var confusion: [[Int]]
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

    func predictions() throws -> ClassifierPredictions {
      try #require(
        ClassifierPredictions(
          classCount: classCount, trueClasses: classes, predictedClasses: predicted, logits: logits))
    }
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
      let predictions = try golden.predictions()
      let confusion = predictions.confusion
      #expect(confusion.counts == golden.confusion, "\(golden.name)")
      expect(confusion.accuracy, equals: golden.accuracy, "accuracy, \(golden.name)")
      for index in 0..<golden.classCount {
        expect(confusion.sensitivity(of: index), equals: golden.sensitivities[index], "sensitivity, \(golden.name)")
        expect(confusion.specificity(of: index), equals: golden.specificities[index], "specificity, \(golden.name)")
      }
      expect(confusion.balancedAccuracy, equals: golden.balancedAccuracy, "balanced accuracy, \(golden.name)")
      expect(predictions.auroc.overall, equals: golden.auroc, "AUROC, \(golden.name)")
      expect(predictions.averagePrecision.overall, equals: golden.averagePrecision, "precision, \(golden.name)")
      expect(predictions.calibrationError, equals: golden.ece, "calibration error, \(golden.name)")
      expect(predictions.brierScore, equals: golden.brierScore, "Brier score, \(golden.name)")
      expect(predictions.quadraticKappa, equals: golden.quadraticKappa, "kappa, \(golden.name)")
      expect(predictions.meanAbsoluteError, equals: golden.meanAbsoluteError, "absolute error, \(golden.name)")
    }
  }

  /// The golden intervals would not change if all influences of a class were shifted, but those of reports would.
  @Test func `influence on kappa is the effect of repeating an observation`() throws {
    let golden = try #require(try GoldenFile<Case>.load("classification_metrics").first { $0.name == "five classes" })
    let predictions = try golden.predictions()
    let kappa = try #require(predictions.linearizedQuadraticKappa)
    let copies = Array(repeatElement(golden.classes.indices, count: 200).joined())
    for index in 0..<5 {
      let changed = try #require(predictions.subset(copies + [index])?.linearizedQuadraticKappa)
      #expect(isClose(200 * (changed.value - kappa.value), kappa.influences[index], absolute: 2e-5))
    }
  }

  @Test func `kappa without errors has no interval`() throws {
    let golden = try #require(try GoldenFile<Case>.load("classification_metrics").first { $0.name == "perfect scores" })
    var scores = ModelScores(try golden.predictions().linearizedQuadraticKappa)
    scores.range = -1...1
    #expect(scores.mean() == Estimate(value: 1))
  }

  @Test func `mean over classes omits absent classes`() throws {
    let golden = try #require(try GoldenFile<Case>.load("classification_metrics").first { $0.name == "absent class" })
    let auroc = try golden.predictions().auroc
    #expect(auroc.byClass.map { $0 == nil } == [false, false, true, false, false])
    let values = auroc.byClass.compactMap { $0?.value }
    #expect(isClose(try #require(auroc.overall).value, values.reduce(0, +) / 4))
  }

  @Test func `AUROC of the first of two classes equals that of the second`() throws {
    let golden = try #require(try GoldenFile<Case>.load("classification_metrics").first)
    let auroc = try golden.predictions().auroc
    #expect(auroc.overall == auroc.byClass[1])
    #expect(isClose(try #require(auroc.byClass[0]).value, try #require(auroc.byClass[1]).value))
  }

  @Test func `logits that are not finite have no metrics`() {
    for value in [Float.nan, .infinity] {
      let predictions = ClassifierPredictions(
        classCount: 2, trueClasses: [0, 1], predictedClasses: [0, 1], logits: [1, 0, value, 1])
      #expect(predictions == nil)
    }
    let none = ClassifierPredictions(classCount: 2, trueClasses: [], predictedClasses: [], logits: [])
    #expect(none == nil)
  }
}
