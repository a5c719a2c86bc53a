import Attribution
import Autodiff
import Demos
import Evaluation
import Foundation
import Images
import Kernels
import Networks
import Statistics
import Studies
import StudyTestKit
import Testing
import Training
import TrialResults
import TrialTestKit

/// Results and files of other machines are limited to what a trial can produce.
struct ResultLimitTests {
  /// A valid result in which every field has a value.
  private static let result: TrialResult = {
    var result = RecordSamples.result(validationAccuracy: 0.9)
    result.epochs[0].robustAccuracy = 0.5
    result.testedEpoch = 1
    result.epochs[0].gradientNorms = GradientNorms(classification: 1, heatmap: 2)
    result.iouThresholds = [.hirescam: 0.5]
    let decisions = Array(
      repeating: Decision(logits: [0, 1, 2, 3], operatingPoint: OperatingPoint(classCount: 4)), count: 8)
    var test = TestResult(decisions, patients: decisions, trueClasses: [0, 1, 2, 3, 0, 1, 2, 3])
    test.groups = ["with marker": [0, 1]]
    test.versions["exchange"] = EditedPredictions(images: [1, 2], classes: [0, -1])
    test.obstacles["exchange"] = .fewMasks
    let estimates = [
      "brier_score": Estimate(value: 0.5, interval: ConfidenceInterval(lower: 0.4, upper: 0.6, confidence: 0.95)),
      "quadratic_kappa": Estimate(value: -0.5), "mean_absolute_error": Estimate(value: 2.5),
    ]
    test.totals = ["": estimates, "class NOR": estimates, "group with marker": estimates]
    let quantities = Metric.Quantity.heatmapQuantities(regions: ["marker"])
    test.setHeatmaps(
      .hirescam, Dictionary(uniqueKeysWithValues: quantities.map { ($0, 0.5) }), excludingEmpty: [.inside: 0.5],
      imageCount: 8, emptyCount: 1)
    for quantity in quantities {
      test.measurements[Metric(.hirescam, quantity).key] = Measurements(Array(repeating: 1, count: 8))
    }
    result.test = test
    result.slowMethodSeconds = 1
    result.featureSeconds = 1
    result.loadingSeconds = 1
    result.machine = MachineInfo(cpu: "A CPU", instructionSet: "avx2", threads: 2)
    return result
  }()

  private func rejectionReason(_ json: Data) -> String? {
    guard let result = try? JSONDecoder().decode(TrialResult.self, from: json) else { return "it cannot be decoded" }
    return result.rejectionReason(for: RecordSamples.trial(number: 0), files: TrialResult.fileNames)
  }

  /// Copies of a JSON value, each with one extreme number, text, list or key, and the path of the change.
  private func extremes(of value: Any) -> [(path: String, value: Any)] {
    let longText = String(repeating: "a", count: 100_000)
    switch value {
    case let object as [String: Any]:
      return object.flatMap { key, field in
        extremes(of: field).map { ("\(key) \($0.path)", object.merging([key: $0.value]) { $1 }) }
      }
    case let list as [Any]:
      guard let first = list.first else { return [] }
      return extremes(of: first).map { ("0 \($0.path)", [$0.value] + list.dropFirst()) }
        + [("count", list + Array(repeating: first, count: 20_000))]
    case is String: return [("text", longText), ("control character", "a\u{1B}[2J")]
    default: return [("number", 1.7e308), ("negative number", -1.7e308)]
    }
  }

  @Test func `every number, text and list of a result is limited`() throws {
    let json = try JSONEncoder().encode(Self.result)
    #expect(rejectionReason(json) == nil)
    let changes = extremes(of: try JSONSerialization.jsonObject(with: json))
    #expect(changes.count > 150)
    for change in changes {
      let reason = rejectionReason(try JSONSerialization.data(withJSONObject: change.value))
      #expect(reason != nil, "\(change.path)")
      #expect(reason?.utf8.count ?? 0 < 1000, "\(change.path)")
    }
  }

  @Test func `text instead of a code is rejected`() throws {
    let json = String(decoding: try JSONEncoder().encode(Self.result), as: UTF8.self)
    let changed = Data(json.replacingOccurrences(of: "fewMasks", with: "only 3 images have a mask").utf8)
    #expect(changed != Data(json.utf8))
    #expect(throws: DecodingError.self) { try JSONDecoder().decode(TrialResult.self, from: changed) }
  }

  @Test func `measured robust accuracy is limited`() throws {
    var result = Self.result
    result.test?.setRobustAccuracy(1.5)
    #expect(
      rejectionReason(try JSONEncoder().encode(result))
        == "robust_accuracy: expected a number from 0.0 to 1.0, found 1.5")
  }

  @Test func `names of classes and groups are limited`() {
    var result = Self.result
    result.test?.groups["elsewhere"] = [0]
    let reason = result.rejectionReason(for: RecordSamples.trial(number: 0), files: TrialResult.fileNames)
    #expect(reason == "expected the classes and groups of the test images")
  }

  @Test func `a diverged result has no results of a test`() {
    var result = Self.result
    result.divergence = "the loss is not finite"
    result.test = nil
    result.testedEpoch = nil
    #expect(result.rejectionReason(for: RecordSamples.trial(number: 0), files: [])?.contains("no results") == true)
  }
}

/// Weights files and checkpoints of other machines.
final class TrialFileLimitTests {
  private let directory = FileManager.default.temporaryDirectory.appending(path: "weights-\(UUID().uuidString)")

  private var file: URL { directory.appending(path: "weights.safetensors") }

  private let trial = TrainingSamples.trial()

  init() throws {
    try FileManager.default.createDirectory(at: directory, withIntermediateDirectories: true)
  }

  deinit {
    try? FileManager.default.removeItem(at: directory)
  }

  private func rejectionReason(_ change: (inout Parameters) -> Void) throws -> String? {
    let trained = try TrialDirectory()
    try trained.train(trial)
    var weights = try Safetensors(data: try trained.weights(), name: "weights")
    var parameters = Parameters(weights.tensors.map { ($0.name, $0.tensor) })
    change(&parameters)
    weights.tensors = parameters.names.map { ($0, parameters[$0]) }
    try weights.write(to: file)
    return trial.rejectionReason(ofWeightsAt: file)
  }

  @Test func `weights must have the names and shapes of the network, and be finite`() throws {
    #expect(try rejectionReason { _ in } == nil)
    let name = trial.baseNetwork.parameterDeclarations[0].name
    #expect(try rejectionReason { $0[name].buffer.pointer[0] = .nan }?.contains("not finite") == true)
    #expect(
      try rejectionReason { parameters in
        parameters = Parameters(parameters.names.dropFirst().map { [parameters] in ($0, parameters[$0]) })
      }?.contains("is missing") == true)
    #expect(
      try rejectionReason { parameters in
        parameters = Parameters(parameters.names.map { name in (name, Tensor([1], [0])) })
      }?.contains("has shape") == true)
    try Data("not a weights file".utf8).write(to: file)
    #expect(trial.rejectionReason(ofWeightsAt: file)?.contains("invalid safetensors file") == true)
    try FileManager.default.removeItem(at: file)
    #expect(trial.rejectionReason(ofWeightsAt: file) != nil)
  }

  @Test(arguments: [OptimizerKind.adam, .sgd])
  func `real files are within the limits`(optimizer: OptimizerKind) throws {
    let trial = TrainingSamples.trial(TrainingSamples.arm(optimizer: optimizer, hasHeatmap: true))
    var checkpointSizes: [Int] = []
    var trainer = TrialTrainer(trial: trial, images: TrainingSamples.images, directory: directory)
    trainer.checkpointInterval = .zero
    trainer.delegate = TestDelegate(didSaveCheckpoint: { [directory] name in
      checkpointSizes.append(try Data(contentsOf: directory.appending(path: name)).count)
    })
    _ = try trainer.run()
    let largest = try #require(checkpointSizes.max())
    #expect((largest..<2 * largest + 100_000).contains(Checkpoint.maxSize(for: trial)))
    let weights = try Data(contentsOf: file).count
    #expect(weights <= trial.maxWeightsFileSize && trial.maxWeightsFileSize < 2 * weights + 100_000)
  }
}
