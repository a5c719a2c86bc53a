import Files
import Foundation
import Studies
import StudyTestKit
import Synchronization
import Testing

/// The answers to queries of running trials.
@Suite struct HyperparameterSearchServiceTests {
  private static let text = """
    name: sample
    seed: 7
    images: {training: 16, validation: 8, test: 4}
    epochs: 8
    batch_size: 8
    trials_per_arm: 20
    learning_rate: {sampler: bayesian, low: 1e-4, high: 1e-2}
    arms: [{name: a}, {name: b, mitigation: {type: paper, weight: {low: 0.1, high: 10}}}]
    experiments: [{name: one, scenario: size}]
    """

  private final class Sweep: Sendable {
    let study: Study
    let trials: [Trial]
    let directory = FileManager.default.temporaryDirectory.appending(path: "advisor-\(UUID().uuidString)")
    let records = Mutex<[TrialRecord]>([])

    init() throws {
      study = try StudyFile.parse(text: HyperparameterSearchServiceTests.text, name: "study.yaml")
      trials = study.trials()
      try FileManager.default.createDirectory(at: directory, withIntermediateDirectories: true)
      records.withLock {
        $0 = trials.map {
          TrialRecord(trial: $0, state: .pending, result: nil, failure: nil, worker: nil, attempts: 0)
        }
      }
    }

    deinit {
      try? FileManager.default.removeItem(at: directory)
    }

    func service() throws -> HyperparameterSearchService {
      try #require(try HyperparameterSearchService(study, directory: directory) { self.records.withLock { $0 } })
    }

    func hyperparameters(_ service: HyperparameterSearchService, _ trialID: String) throws -> TrialHyperparameters {
      let bytes = try #require(
        try service.answer(to: HyperparameterSearchService.query(trialID: trialID), for: trialID))
      return try JSONDecoder().decode(TrialHyperparameters.self, from: bytes)
    }

    func finish(_ number: Int, _ hyperparameters: TrialHyperparameters, accuracy: Double) {
      let epoch = EpochResult(
        trainingLoss: 1, trainingAccuracy: 1, validationLoss: 1, validationAccuracy: accuracy)
      let result = TrialResult(
        divergence: nil, hyperparameters: hyperparameters, epochs: [epoch], test: nil, testByClass: [:],
        imageDigest: "",
        trainingSeconds: 0, evaluationSeconds: 0)
      records.withLock {
        $0[number].state = .done
        $0[number].result = result
        $0[number].trial = $0[number].trial.applying(hyperparameters)
      }
    }
  }

  @Test func `answers do not change after a restart`() throws {
    let sweep = try Sweep()
    let service = try sweep.service()
    let first = try sweep.hyperparameters(service, "one-a-00")
    #expect(first.mitigationWeight == nil && (1e-4...1e-2).contains(first.learningRate))
    let withMitigation = try sweep.hyperparameters(service, "one-b-00")
    #expect(withMitigation.mitigationWeight.map { (0.1...10).contains($0) } == true)
    sweep.finish(0, first, accuracy: 0.5)
    #expect(try sweep.hyperparameters(service, "one-a-00") == first)
    #expect(try sweep.hyperparameters(sweep.service(), "one-a-00") == first)
    #expect(try sweep.hyperparameters(sweep.service(), "one-b-00") == withMitigation)
  }

  /// The accuracy has its maximum at 1e-3.
  @Test func `search converges to the best learning rate`() throws {
    let sweep = try Sweep()
    let service = try sweep.service()
    var distances: [Double] = []
    for number in 0..<20 {
      let hyperparameters = try sweep.hyperparameters(service, sweep.trials[number].id)
      let distance = abs(log10(hyperparameters.learningRate) + 3)
      distances.append(distance)
      sweep.finish(number, hyperparameters, accuracy: 1 - distance / 2)
    }
    let early = distances.prefix(5).reduce(0, +) / 5
    let late = distances.suffix(5).reduce(0, +) / 5
    #expect(late < early / 2, "\(distances)")
    #expect((distances.min() ?? 1) < 0.05)
  }

  @Test func `unknown queries have no answer`() throws {
    let service = try Sweep().service()
    for name in [
      "", "search", "search hyperparameters", "search hyperparameters two-a-00", "search hyperparameters one-a-00 x",
      "size 16 8 4 1",
      // A query of another trial.
      "search hyperparameters one-a-01",
    ] {
      #expect(try service.answer(to: name, for: "one-a-00") == nil, "\(name)")
    }
  }

  /// A full disk must not look like an unknown query.
  @Test func `answer that cannot be saved is an error`() throws {
    let sweep = try Sweep()
    let service = try sweep.service()
    try FileManager.default.removeItem(at: sweep.directory)
    let query = HyperparameterSearchService.query(trialID: "one-a-00")
    #expect(throws: FileError.self) { try service.answer(to: query, for: "one-a-00") }
  }

  @Test func `study without adaptive trials has no search service`() throws {
    let study = try StudyFile.parse(text: StudySamples.valid, name: "study.yaml")
    let directory = FileManager.default.temporaryDirectory
    #expect(try HyperparameterSearchService(study, directory: directory) { [] } == nil)
  }

  @Test func `damaged file of answers is an error`() throws {
    let sweep = try Sweep()
    try Data("{".utf8).write(to: sweep.directory.appending(path: HyperparameterSearchService.fileName))
    #expect(throws: DecodingError.self) { try sweep.service() }
  }
}

/// The learning rates and weights of a search.
@Suite struct SearchedTrialsTests {
  private func trials(_ rate: String, weight: String = "1", count: Int = 16) throws -> [Trial] {
    try StudyFile.parse(
      text: """
        name: sample
        seed: 7
        images: {training: 16, validation: 8, test: 4}
        epochs: 2
        batch_size: 8
        trials_per_arm: \(count)
        learning_rate: \(rate)
        arms: [{name: a, mitigation: {type: paper, weight: \(weight)}}, {name: b, mitigation: {type: dice, weight: \
        \(weight)}}]
        experiments: [{name: one, scenario: size}]
        """, name: "study.yaml"
    ).trials()
  }

  @Test(arguments: ["sobol", "random"])
  func `learning rates and weights cover their ranges`(sampler: String) throws {
    let trials = try trials("{sampler: \(sampler), low: 1e-4, high: 1e-2}", weight: "{low: 0.1, high: 10}")
    let own = trials.prefix(16)
    #expect(own.allSatisfy { (1e-4...1e-2).contains($0.learningRate) })
    let weights = try own.map { try #require($0.arm.mitigation?.weight) }
    #expect(weights.allSatisfy { (0.1...10).contains($0) })
    #expect(Set(own.map(\.learningRate)).count == 16 && Set(weights).count == 16)
    // A quasi-random sequence covers both halves of each interval.
    if sampler != "random" {
      #expect((6...10).contains(own.count { $0.learningRate < 1e-3 }))
      #expect((6...10).contains(weights.count { $0 < 1 }))
    }
    // Matched arms search the same points.
    #expect(trials.prefix(16).map(\.learningRate) == trials.suffix(16).map(\.learningRate))
    #expect(own.map(\.arm.mitigation?.weight) == trials.suffix(16).map(\.arm.mitigation?.weight))
    #expect(trials.allSatisfy { $0.rejectionReason == nil })
  }

  @Test func `grid has all pairs`() throws {
    let trials = try trials("{sampler: grid, values: [1e-3, 1e-2]}", weight: "{values: [0, 1, 2]}", count: 6)
    let pairs = trials.prefix(6).map { "\($0.learningRate) \($0.arm.mitigation?.weight ?? -1)" }
    #expect(Set(pairs).count == 6)
  }

  @Test func `Sobol sequence covers the learning rates evenly`() throws {
    let rates = try trials("{sampler: sobol, low: 1e-4, high: 1e-2}").prefix(16).map(\.learningRate)
    #expect(Set(rates).count == 16)
    #expect(rates.count { $0 < 1e-3 } == 8)
  }

  /// Equal bounds are not an interval.
  @Test func `bounds may be equal`() throws {
    let trials = try trials("{sampler: sobol, low: 1e-3, high: 1e-3}", weight: "{low: 2, high: 2}", count: 2)
    #expect(trials.allSatisfy { $0.learningRate == 1e-3 && $0.arm.mitigation?.weight == 2 })
  }

  @Test(arguments: [
    ("{low: 0, high: 1}", "mitigation.weight.low: expected a number from 1e-09 to 1000000.0, found `0`"),
    ("{low: 2, high: 1}", "mitigation.weight.high: expected a number of at least `low`, 2.0, found `1`"),
    ("{low: 1, values: [1]}", "mitigation.weight.low: cannot be combined with `values`; remove one of them"),
    ("{values: [1, 1]}", "mitigation.weight.values[1]: duplicate value `1`; remove it"),
  ])
  func `invalid weight range is rejected`(weight: String, line: String) {
    #expect { try trials("{sampler: sobol, low: 1e-4, high: 1e-2}", weight: weight) } throws: {
      "\($0)".hasSuffix("arms[0].\(line)")
    }
  }
}
