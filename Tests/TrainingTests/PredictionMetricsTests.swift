import Foundation
import Images
import Models
import Networks
import Randomness
import Statistics
import Studies
import StudyTestKit
import TestKit
import Testing
import Training
import TrialResults
import TrialTestKit

@Suite struct PredictionMetricsTests {
  private static let images = TrialImages(
    ImageSets(
      generating: .tag, shortcutStrength: nil, counts: ImageCounts(training: 4, validation: 24, test: 24), seed: 9))

  private func test() throws -> TrialResult {
    let tester = Tester(
      TrainedModel(.compact, Network.compact.initialParameters(seed: 3)), classificationLoss: CrossEntropy(),
      evaluation: .activationMaps)
    return try tester.run(BatchedImages(Self.images.test), validation: BatchedImages(Self.images.validation), seed: 1)
  }

  @Test func `tested model has metrics by class and subgroup`() throws {
    let result = try test()
    let metrics = try #require(result.predictionMetrics)
    // The accuracies are equal, since the classes are balanced.
    let accuracy = try #require(result.test).accuracy
    for quantity in [Metric.Quantity.testAccuracy, .balancedAccuracy] {
      #expect(abs(try #require(metrics.overall[quantity]).value - accuracy) < 1e-12)
    }
    #expect(metrics.overall[.auroc] != nil && metrics.overall[.calibrationError] != nil)
    #expect(metrics.overall[.sensitivity] == nil)
    for (name, evaluation) in result.testByClass {
      #expect(metrics.byClass[name]?[.sensitivity]?.value == evaluation.accuracy)
    }
    #expect(Set(metrics.byGroup.keys) == ["with marker", "without marker"])
  }

  /// The classes are arbitrary, so that the truth is 50 %. Intervals over the images would miss it every other time.
  @Test func `intervals treat the images of a patient as one observation`() throws {
    var random = RandomGenerator(seed: 1)
    var format = Self.images.test.format
    format.classes = ["a", "b"]
    let patients = (0..<160).map { $0 / 8 }
    let estimates = try (0..<100).flatMap { _ in
      let levels = (0..<20).map { _ in Float(random.normal()) }
      let odds = patients.map { levels[$0] + 0.1 * Float(random.normal()) }
      let predictions = try #require(
        ClassifierPredictions(
          classCount: 2, trueClasses: patients.map { $0 % 2 }, predictedClasses: odds.map { $0 > 0 ? 1 : 0 },
          logits: odds.flatMap { [0, $0] }))
      let metrics = PredictionMetrics(
        predictions, format: format, groups: patients.map { _ in "g" }, patients: patients)
      return [metrics.overall[.auroc], metrics.byClass["a"]?[.sensitivity], metrics.byGroup["g"]?[.testAccuracy]]
    }
    let misses = try estimates.map { try #require($0?.interval) }.count { $0.lower > 0.5 || $0.upper < 0.5 }
    #expect(misses <= 20)
  }

  @Test func `stored logits belong to the predictions`() throws {
    let result = try test()
    let logits = try #require(result.logits)
    #expect(logits.imageCount == 24)
    for (image, predicted) in result.predictions.enumerated() {
      let own = logits.probabilities(of: image)
      #expect(abs(own.reduce(0, +) - 1) < 1e-5)
      #expect(own[predicted] == own.max())
    }
    #expect(logits[24].isEmpty)
  }

  @Test func `two classes have sensitivity and specificity`() throws {
    let predictions = try #require(
      ClassifierPredictions(
        classCount: 2, trueClasses: [0, 0, 1, 1, 1], predictedClasses: [0, 0, 1, 1, 0],
        logits: [0, -3, 0, -1, 0, 2, 0, 1, 0, -2]))
    let metrics = PredictionMetrics(
      predictions, format: ImageFormat(height: 1, width: 1, classes: ["healthy", "ill"], segments: []),
      groups: ["a", "a", "a", "b", "b"])
    #expect(metrics.overall[.sensitivity]?.value == 2.0 / 3)
    #expect(metrics.overall[.specificity]?.value == 1)
    #expect(metrics.overall[.auroc]?.value == 5.0 / 6)
    #expect(metrics.byClass["healthy"]?[.sensitivity]?.value == 1)
    // All images of subgroup `b` are of the second class.
    #expect(metrics.byGroup["b"]?[.auroc] == nil && metrics.byGroup["b"]?[.specificity] == nil)
    #expect(metrics.byGroup["b"]?[.testAccuracy]?.value == 0.5)
  }

  @Test func `metrics and logits are stored`() throws {
    let result = try test()
    let metrics = try #require(result.predictionMetrics)
    #expect(try JSONDecoder().decode(PredictionMetrics.self, from: JSONEncoder().encode(metrics)) == metrics)
    let logits = ClassLogits([0.1, 0.9, 1, 0, .leastNonzeroMagnitude, 1], classCount: 2)
    let data = try JSONEncoder().encode(logits)
    #expect(try JSONDecoder().decode(ClassLogits.self, from: data) == logits)
    for wrong in [#"{"classCount":2,"values":"AAAAAA=="}"#, #"{"classCount":0,"values":""}"#] {
      #expect(throws: DecodingError.self) {
        try JSONDecoder().decode(ClassLogits.self, from: Data(wrong.utf8))
      }
    }
  }

  @Test func `table has columns with intervals for subgroups and classes`() throws {
    var record = RecordSamples.done(number: 0)
    record.result?.predictionMetrics = try test().predictionMetrics
    record.result?.testByClass = try test().testByClass
    let all = ResultsTable([record])
    for (table, name) in [(all, "auroc"), (all, "group_with marker_accuracy"), (.byClass([record]), "specificity")] {
      let fields = Dictionary(uniqueKeysWithValues: zip(table.header, table.rows[0]))
      let values = [name, name + "_lower", name + "_upper"].compactMap { fields[$0].flatMap { Double($0) } }
      #expect(values.count == 3 && values[1] <= values[0] && values[0] <= values[2], "\(name)")
    }
  }
}
