import Files
import Foundation
import Search
import Studies
import StudyTestKit
import Testing
import TrialResults
import TrialTestKit

/// The values that an adaptive sampler gives to running trials.
@Suite struct SearchServiceTests {
  private static let search = """
    trials_per_arm: 20
    epochs: 1
    sampler: bayesian
    learning_rate: {low: 1e-4, high: 1e-2}
    """

  @Test func `answers do not change after a restart`() throws {
    let sweep = try SimulatedSweep(
      Self.search + "\nmitigation: {choice: [none, {type: paper, weight: {low: 1, high: 9}}]}")
    let service = try sweep.service()
    let trials = try (0..<12).map { try sweep.run($0, service) { trial, _ in 50 * trial.arm.learningRate }.trial }
    #expect(trials.allSatisfy { !$0.hasUnsampledValues && $0.rejectionReason == nil })
    #expect(trials.allSatisfy { $0.arm.mitigationWeight == $0.sampledValues["mitigation.weight"]?.number })
    let running = try sweep.begin(12, service)
    try sweep.run(13, service) { _, _ in 1 }
    #expect(try (0...12).map { try sweep.begin($0, sweep.service()) } == trials + [running])
    #expect(try sweep.service().assigned(sweep.trials[12]) == running)
  }

  /// The accuracy has its maximum at 1e-3, with SGD.
  @Test(arguments: ["none", "asha"]) func `search converges to the best settings`(pruner: String) throws {
    let fields = "optimizer: {choice: [adam, sgd]}\nepochs: 9\npruner: \(pruner)"
    let sweep = try SimulatedSweep(Self.search.replacing("epochs: 1", with: fields))
    let service = try sweep.service()

    func distance(_ trial: Trial) -> Double {
      abs(log10(trial.arm.learningRate) + 3) + (trial.arm.optimizer == .sgd ? 0 : 0.5)
    }

    let records = try (0..<20).map { try sweep.run($0, service) { 0.9 + 0.01 * Double($1) - distance($0) / 2 } }
    let distances = records.map { distance($0.trial) }
    let early: Double = distances.prefix(8).reduce(0, +)
    let late: Double = distances.suffix(8).reduce(0, +)
    #expect(late < early / 2, "\(distances)")
    #expect(distances.contains { $0 < 0.05 })
    #expect(records.contains { $0.state == .pruned } == (pruner == "asha"))
  }

  @Test func `pruned trial informs the sampler with its last value`() throws {
    func suggestion(afterPrunedTrialsWith accuracy: Double) throws -> SettingValues {
      let sweep = try SimulatedSweep(Self.search.replacing("epochs: 1", with: "epochs: 9\npruner: asha"))
      let service = try sweep.service()
      for number in 0..<4 {
        let accuracies = [number == 0 ? 0.9 : number == 1 ? accuracy : 0.5]
        sweep.finish(try sweep.begin(number, service), accuracies: accuracies, isPruned: number > 0)
      }
      return try sweep.begin(4, service).sampledValues
    }

    #expect(try suggestion(afterPrunedTrialsWith: 0.3) != suggestion(afterPrunedTrialsWith: 0.85))
  }

  @Test(arguments: [
    "", "trial", "trial e-a-01", "trial e-a-00 x", "should-prune e-a-00 1 0.5", "should-prune e-a-01 1 0.5 false",
    "should-prune e-a-00 0 0.5 false", "should-prune e-a-00 1 1.5 false", "should-prune e-a-00 1 nan false",
  ])
  func `malformed query, or that of another trial, has no answer`(query: String) throws {
    let sweep = try SimulatedSweep(Self.search + "\npruner: asha")
    #expect(try sweep.service().answer(to: query, for: "e-a-00") == nil)
    #expect(try sweep.service().answer(to: "should-prune e-a-00 1 0.5 false", for: "e-a-00") != nil)
  }

  /// A full disk must not look like an unknown query, and the repeated query must not get an answer that is not stored.
  @Test func `decision that cannot be stored is not made`() throws {
    let sweep = try SimulatedSweep(Self.search)
    let service = try sweep.service()
    try FileManager.default.removeItem(at: sweep.directory)
    for _ in 0..<2 {
      #expect(throws: FileError.self) { try service.answer(to: "trial e-a-00", for: "e-a-00") }
    }
    #expect(service.assigned(sweep.trials[0]).hasUnsampledValues)
  }

  @Test func `study without adaptive trials has no search service`() throws {
    let study = try StudyFile.parse(text: StudySamples.valid, name: "study.yaml")
    #expect(
      try SearchService(study, trials: study.trials(), directory: FileManager.default.temporaryDirectory) { [] } == nil)
  }

  @Test func `damaged file of decisions is an error`() throws {
    let sweep = try SimulatedSweep(Self.search)
    try Data("{".utf8).write(to: sweep.directory.appending(path: SearchState.fileName))
    let error = #expect(throws: HeatsweepError.self) {
      try SearchService(sweep.study, trials: sweep.trials, directory: sweep.directory) { [] }
    }
    #expect(error?.description.hasSuffix("search.json: the file is damaged; delete it to restart the search") == true)
  }
}
