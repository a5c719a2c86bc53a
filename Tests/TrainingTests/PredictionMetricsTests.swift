import Evaluation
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
    return try tester.run(BatchedImages(Self.images.test), validation: BatchedImages(Self.images.validation))
  }

  @Test func `tested model has metrics by class and subgroup`() throws {
    let test = try #require(try test().test).test()
    // The accuracies are equal, since the classes are balanced.
    #expect(try #require(test.estimate(of: .testAccuracy)).value == test.estimate(of: .balancedAccuracy)?.value)
    #expect(test.estimate(of: .auroc) != nil && test.estimate(of: .calibrationError) != nil)
    #expect(test.estimate(of: .sensitivity) == nil && test.estimate(of: .quadraticKappa) == nil)
    for (own, againstRest) in test.byClass {
      #expect(againstRest.estimate(of: .sensitivity) == own.estimate(of: .testAccuracy))
    }
    #expect(Set(test.byGroup.keys) == ["with marker", "without marker"])
  }

  @Test func `result that is too large to store keeps every figure`() throws {
    var random = RandomGenerator(seed: 1)
    var format = Self.images.test.format
    format.classes = (0..<100).map { "class \($0)" }
    let count = ModelTest.maxMeasuredImageCount + 100
    let classes = (0..<count).map { $0 % 3 }
    let logits = (0..<100 * count).map { $0 % 100 < 3 ? Float(random.normal()) : -9 }
    var whole = TestResult(
      trueClasses: classes, predictedClasses: classes.map { random.uniform(below: 4) == 0 ? 0 : $0 })
    whole.logits = ClassLogits(logits, classCount: 100)
    whole.measurements = ["test_loss", "hirescam_inside", "hirescam_empty"].reduce(into: [:]) {
      $0[$1] = Measurements(classes.map { _ in Float(random.uniform(below: 2)) })
    }
    let limited = whole.test(format: format).limitedResult
    #expect(limited.logits?.values.count == ModelTest.maxLogitCount)
    #expect(limited.measurements.values.allSatisfy { $0.values.count == ModelTest.maxMeasuredImageCount })
    let figures = try [whole, limited].map { result in
      let test = result.test(format: format)
      let (own, againstRest) = test.byClass[1]
      let scores = [
        test.score(of: Metric(.brierScore)), test.score(of: Metric(.testLoss)), own.score(of: .hirescamInside),
        againstRest.score(of: Metric(.auroc)), test.withHeatmaps(by: .hirescam).score(of: .hirescamInside),
      ]
      return try scores.map { try #require($0).value } + [Double(try #require(own.heatmapCounts(of: .hirescam)).empty)]
    }
    #expect(figures[0] == figures[1])
  }

  /// The classes are arbitrary, so that the truth is 50 %. Intervals over the images would miss it every other time.
  @Test func `intervals treat the images of a patient as one observation`() throws {
    var random = RandomGenerator(seed: 1)
    var format = Self.images.test.format
    format.classes = ["a", "b"]
    let patients = (0..<160).map { $0 / 8 }
    let estimates = (0..<100).flatMap { _ in
      let levels = (0..<20).map { _ in Float(random.normal()) }
      let odds = patients.map { levels[$0] + 0.1 * Float(random.normal()) }
      var result = TestResult(trueClasses: patients.map { $0 % 2 }, predictedClasses: odds.map { $0 > 0 ? 1 : 0 })
      result.logits = ClassLogits(odds.flatMap { [0, $0] }, classCount: 2)
      let images = TestImages(files: patients.map { "\($0)" }, groups: patients.map { _ in "g" }, patients: patients)
      let test = ModelTest(result, on: images, format: format)
      return [
        test.estimate(of: .auroc), test.byClass[0].againstRest.estimate(of: .sensitivity),
        test.byGroup["g"]?.estimate(of: .testAccuracy),
      ]
    }
    let misses = try estimates.map { try #require($0?.interval) }.count { $0.lower > 0.5 || $0.upper < 0.5 }
    #expect(misses <= 20)
  }

  @Test func `stored logits belong to the predictions`() throws {
    let result = try #require(try test().test)
    let logits = try #require(result.logits)
    #expect(logits.imageCount == 24)
    for (image, predicted) in result.predictedClasses.enumerated() {
      let own = logits.probabilities(of: image)
      #expect(abs(own.reduce(0, +) - 1) < 1e-5)
      #expect(own[predicted] == own.max())
    }
    #expect(logits[24].isEmpty)
  }

  @Test func `two classes have sensitivity and specificity`() throws {
    var result = TestResult(trueClasses: [0, 0, 1, 1, 1], predictedClasses: [0, 0, 1, 1, 0])
    result.logits = ClassLogits([0, -3, 0, -1, 0, 2, 0, 1, 0, -2], classCount: 2)
    result.groups = ["a": [0, 1, 2], "b": [3, 4]]
    let test = result.test(format: ImageFormat(height: 1, width: 1, classes: ["healthy", "ill"], segments: []))
    #expect([.sensitivity, .specificity, .auroc].map { test.estimate(of: $0)?.value } == [2.0 / 3, 1, 5.0 / 6])
    #expect(test.byClass[0].againstRest.estimate(of: .sensitivity)?.value == 1)
    // All images of subgroup `b` are of the second class.
    #expect(
      [.auroc, .specificity, .testAccuracy].map { test.byGroup["b"]?.estimate(of: $0)?.value } == [nil, nil, 0.5])
  }

  @Test func `outcomes and logits are stored`() throws {
    let result = try #require(try test().test)
    #expect(try JSONDecoder().decode(TestResult.self, from: JSONEncoder().encode(result)) == result)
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
    record.result?.test = try test().test
    let all = ResultsTable([record])
    for (table, name) in [
      (all, "auroc"), (all, "group_with marker_accuracy"),
      (.byClass([record], in: OutcomeTable([record])), "specificity"),
    ] {
      let fields = Dictionary(uniqueKeysWithValues: zip(table.header, table.rows[0]))
      let values = [name, name + "_lower", name + "_upper"].compactMap { fields[$0].flatMap { Double($0) } }
      #expect(values.count == 3 && values[1] <= values[0] && values[0] <= values[2], "\(name)")
    }
  }
}
