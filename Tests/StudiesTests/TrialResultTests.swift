import Attribution
import Demos
import Evaluation
import Foundation
import Images
import Statistics
import Studies
import StudyTestKit
import Testing
import TrialResults
import TrialTestKit

/// Results come from other machines and are validated.
struct TrialResultTests {
  private let trial = RecordSamples.trial(number: 0)

  private static let sound: TrialResult = {
    var result = RecordSamples.result(validationAccuracy: 0.9)
    result.test = TestResult(trueClasses: [0, 1, 2, 3, 0, 1, 2, 3], predictedClasses: [0, 1, 2, 3, 0, 1, 2, 0])
    result.testedEpoch = 1
    return result
  }()

  private func rejectionReason(_ change: (inout TrialResult) -> Void, files: [String] = TrialResult.fileNames)
    -> String?
  {
    var result = Self.sound
    change(&result)
    return result.rejectionReason(for: trial, files: files)
  }

  @Test func `valid result is accepted`() {
    #expect(rejectionReason { _ in } == nil)
    let diverged = RecordSamples.result(validationAccuracy: 1, divergence: "in epoch 1")
    #expect(diverged.rejectionReason(for: trial, files: []) == nil)
  }

  @Test func `impossible value is named`() {
    let cases: [(String, (inout TrialResult) -> Void)] = [
      ("test_accuracy", { $0.test?[total: .testAccuracy] = 7.5 }),
      ("found 7.5", { $0.epochs[0].validationAccuracy = 7.5 }),
      ("found -1.0", { $0.test?.measurements["hirescam_inside"] = Measurements([0, .nan, -1]) }),
      ("epochs: expected 1, found 0", { $0.epochs = [] }),
      ("8 test images", { $0.test?.predictedClasses = [] }),
      ("8 test images", { $0.test?.predictedClasses[0] = 99 }),
      ("classes and groups", { $0.test?.totals["class other"] = [:] }),
      ("sampledValues: expected none", { $0.sampledValues = ["learning_rate": .number(1)] }),
      ("either divergence, pruning or test", { $0.isPruned = true }),
      ("either divergence, pruning or test", { $0.divergence = "x" }),
      ("either divergence, pruning or test", { $0.test = nil }),
      ("negative duration", { $0.trainingSeconds = -1 }),
      ("found 1.5", { $0.test?[total: Metric(.auroc)] = 1.5 }),
      (
        "found 3.0",
        {
          let interval = ConfidenceInterval(lower: 0, upper: 3, confidence: 0.95)
          $0.test?.totals[""] = ["auroc": Estimate(value: 0.5, interval: interval)]
        }
      ),
      ("classes and groups", { $0.test?.groups = ["other": [0]] }),
      ("classes and groups", { $0.test?.groups = ["with marker": [8]] }),
      ("versions", { $0.test?.versions["swap"] = EditedPredictions(images: [8], classes: [0]) }),
      ("versions", { $0.test?.versions["swap"] = EditedPredictions(images: [7], classes: [4]) }),
      ("versions", { $0.test?.versions["swap"] = EditedPredictions(images: [7], classes: []) }),
      ("logits", { $0.test?.logits = ClassLogits([0.5, 0.5, 0, .nan], classCount: 4) }),
      ("logits", { $0.test?.logits = ClassLogits([0.5, 0.5], classCount: 2) }),
    ]
    for (words, change) in cases {
      let found = rejectionReason(change)
      #expect(found?.contains(words) == true, "\(words): \(found ?? "accepted")")
    }
  }

  @Test func `result without a weights file is rejected`() {
    #expect(rejectionReason({ _ in }, files: [])?.contains("files: expected") == true)
    #expect(rejectionReason({ _ in }, files: ["other"])?.contains("files: expected") == true)
  }
}

@Suite struct MetricTests {
  @Test func `each metric equals its column`() {
    var record = RecordSamples.done(number: 0)
    for (index, metric) in Metric.all.enumerated() {
      record.result?.test?[total: metric] = Double(index) / 1000
    }
    record.trial.experiment.evaluation = EvaluationPlan(methods: AttributionMethodKind.allCases, slowMethodImages: 2)
    let table = ResultsTable([record])
    let fields = Dictionary(uniqueKeysWithValues: zip(table.header, table.rows[0]))
    #expect(Metric.all.map { fields[$0.name] } == Metric.all.indices.map { "\(Double($0) / 1000)" })
  }

  @Test func `named region has a metric for the datasets that have it`() throws {
    let hearts = ImageSource.synthetic(.size, shortcutStrength: nil)
    let onFat = try #require(Metric(name: "gradcam_on_fat"))
    #expect(onFat == Metric(.gradcam, .onRegion("fat")) && onFat.isDefined(for: hearts))
    #expect(Metric(name: "gradcam_on_hair")?.isDefined(for: hearts) == false && Metric(name: "cam_on_fat") == nil)
    #expect(Metric(name: "hirescam_on_marker") == .hirescamOnMarker)
  }

  @Test func `untested model has no metrics`() {
    let records = [RecordSamples.diverged(number: 0), RecordSamples.pending(number: 1)]
    let table = OutcomeTable(records)
    #expect(
      (Metric.all + Metric.scoped).allSatisfy { metric in records.allSatisfy { table.value(of: metric, for: $0) == nil }
      })
  }

  @Test func `marker metrics are undefined for images without markers`() {
    #expect(!Metric.hirescamOnMarker.isDefined(for: .synthetic(.size, shortcutStrength: nil)))
    #expect(!Metric.gradcamOnMarker.isDefined(for: .synthetic(.size, shortcutStrength: nil)))
    #expect(!Metric(.accuracyMarkerSwapped).isDefined(for: .synthetic(.size, shortcutStrength: nil)))
    let ofOtherImages =
      Metric.Quantity.ordinalQuantities + [.sensitivity, .specificity, .swapAccuracy, .swapControlAccuracy]
      + Edit.framing.quantities + Edit.paste.quantities + [.misleading, .agreeing]
    for metric in Metric.all where !ofOtherImages.contains(metric.quantity) {
      #expect(metric.isDefined(for: .synthetic(.tag, shortcutStrength: nil)))
    }
    #expect(Metric.gradcamInside.isDefined(for: .synthetic(.size, shortcutStrength: nil)))
  }
}

@Suite struct TrialCountsTests {
  let records = [
    RecordSamples.done(number: 4), RecordSamples.done(number: 0),
    RecordSamples.done(number: 1, validationAccuracy: 0.9),
    RecordSamples.diverged(number: 3), RecordSamples.failed(number: 2, failure: "disk full"),
    RecordSamples.pending(number: 5),
  ]

  @Test func `each trial is counted by its state`() throws {
    let counts = TrialCounts(records)
    let json = try JSONSerialization.jsonObject(with: JSONEncoder().encode(counts)) as? [String: Int]
    #expect(json == ["planned": 6, "done": 3, "diverged": 1, "failed": 1, "pending": 1, "included": 2])
  }

  @Test func `counts of no trials are 0`() {
    #expect(TrialCounts([TrialRecord]()).planned == 0)
  }

  @Test func `included and excluded trials are ordered by number`() {
    #expect(records.included(experiment: "size", arm: "heatmap").map(\.trial.number) == [0, 4])
    #expect(records.included(experiment: "size", arm: "cce").isEmpty)
    #expect(records.included(experiment: "marker", arm: "heatmap").isEmpty)
    #expect(records.excluded().map(\.trial.number) == [1, 2, 3])
  }

  @Test func `minimum accuracy is inclusive`() {
    #expect(RecordSamples.done(number: 0, validationAccuracy: 0.95).isUsable)
    #expect(!RecordSamples.done(number: 0, validationAccuracy: 0.95.nextDown).isUsable)
    #expect(!RecordSamples.done(number: 0, validationAccuracy: .nan).isUsable)
  }
}

/// The duration of a full study is estimated from a subset.
@Suite struct FullStudyEstimateTests {
  /// 2 of 10 trials per arm, with 8 of 80 training, 8 of 40 validation and 8 of 8 test images.
  private func study() throws -> Study {
    try StudyFile.parse(
      text: """
        name: sample
        seed: 7
        images: {training: 80, validation: 40, test: 8}
        epochs: 4
        batch_size: 8
        trials_per_arm: 10
        learning_rate: 1e-3
        arms: [{name: a}, {name: b, trainable_layers: head}]
        experiments: [{name: one, scenario: size}]
        subset: {trials_per_arm: 2, images_per_split: 8}
        """, name: "study.yaml")
  }

  private func records(_ study: Study, featureSeconds: [Double?]) -> [TrialRecord] {
    zip(study.trials(), featureSeconds).map { trial, features in
      TrialRecord(
        trial: trial, state: .done,
        result: TrialResult(
          divergence: nil, epochs: [], test: nil, imageDigest: "", trainingSeconds: 3,
          evaluationSeconds: 2, featureSeconds: features),
        failure: nil, worker: "w", attempts: 1)
    }
  }

  @Test func `estimate is proportional to trials and images`() throws {
    let study = try study()
    // 3 s x 10 and 2 s x (4 x 40 + 8) / (4 x 8 + 8), for 20 trials.
    let trained: Double = 20 * (3 * 10 + 2 * 168 / 40)
    let without = try #require(
      study.fullStudySeconds(from: records(study, featureSeconds: [nil, nil, nil, nil])))
    #expect(abs(without - trained) < 1e-9)
    // 5 s for each of 10 trials, or once if shared, for (80 + 40 + 8) / 24 times the images.
    let own = try #require(study.fullStudySeconds(from: records(study, featureSeconds: [nil, nil, 5, 5])))
    #expect(abs(own - trained - 50 * 128.0 / 24) < 1e-9)
    let shared = try #require(
      study.fullStudySeconds(from: records(study, featureSeconds: [nil, nil, 5, 0])))
    #expect(abs(shared - trained - 5 * 128.0 / 24) < 1e-9)
  }

  /// 1.5 of 2 s are spent on one image per class, independent of the number of images.
  @Test func `time of slow methods does not depend on the number of images`() throws {
    var study = try study()
    for index in study.experiments.indices {
      study.experiments[index].evaluation.slowMethodImages = 1
    }
    var records = records(study, featureSeconds: [nil, nil, nil, nil])
    for index in records.indices {
      records[index].result?.slowMethodSeconds = 1.5
    }
    let estimate = try #require(study.fullStudySeconds(from: records))
    #expect(abs(estimate - 20 * (3 * 10 + 0.5 * 168 / 40 + 1.5)) < 1e-9)
  }

  @Test func `estimate needs a tested model of each arm`() throws {
    let study = try study()
    var records = records(study, featureSeconds: [nil, nil, 1, 1])
    records[2].state = .diverged
    #expect(study.fullStudySeconds(from: records) != nil)
    records[3].state = .pending
    #expect(study.fullStudySeconds(from: records) == nil)
    #expect(study.fullStudySeconds(from: []) == nil)
  }

  @Test func `estimate of a full study is its duration`() throws {
    var study = try study()
    study.subset = nil
    let records = records(study, featureSeconds: [nil, nil, 1, 1])
    let estimate = try #require(study.fullStudySeconds(from: records))
    #expect(abs(estimate - 22) < 1e-9)
  }
}
