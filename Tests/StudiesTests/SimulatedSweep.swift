import Foundation
import Studies
import StudyTestKit
import Synchronization
import Testing
import TrialResults

/// A study whose trials ask a `SearchService` as workers do, and whose results are made up.
final class SimulatedSweep: Sendable {
  let study: Study
  let trials: [Trial]
  let directory = FileManager.default.temporaryDirectory.appending(path: "search-\(UUID().uuidString)")
  let records: Mutex<[TrialRecord]>

  init(_ study: Study) throws {
    self.study = study
    trials = study.trials()
    try FileManager.default.createDirectory(at: directory, withIntermediateDirectories: true)
    records = Mutex(
      trials.map { TrialRecord(trial: $0, state: .pending, result: nil, failure: nil, worker: nil, attempts: 0) })
  }

  convenience init(_ fields: String, experiments: String = "{name: e, scenario: size}") throws {
    let text = """
      name: s
      images: {training: 32, validation: 8, test: 8}
      arms: [{name: a}]
      experiments: [\(experiments)]
      \(fields)
      """
    try self.init(StudyFile.parse(text: text, name: "s.yaml"))
  }

  deinit {
    try? FileManager.default.removeItem(at: directory)
  }

  /// Returns the service of a coordinator that has just started.
  func service() throws -> SearchService {
    try #require(
      try SearchService(study, trials: study.trials(), directory: directory) { self.records.withLock { $0 } })
  }

  /// Returns a trial as its worker trains it.
  func begin(_ number: Int, _ service: SearchService) throws -> Trial {
    trials[number].hasUnsampledValues ? try answer(to: .trial, of: trials[number], service) : trials[number]
  }

  /// Reports the last of some accuracies, and returns whether the trial is pruned.
  func shouldPrune(_ trial: Trial, after accuracies: [Double], _ service: SearchService) throws -> Bool {
    let isLast = trial.arm.isComplete(after: Self.epochs(accuracies))
    let query = SearchQuery.shouldPrune(epoch: accuracies.count, value: accuracies.last ?? 0, isLast: isLast)
    return try answer(to: query, of: trial, service)
  }

  func finish(_ trial: Trial, accuracies: [Double], isPruned: Bool = false) {
    var result = TrialResult(epochs: Self.epochs(accuracies), test: nil, testByClass: [:])
    result.isPruned = isPruned
    result.sampledValues = trial.arm.isAdaptive ? trial.sampledValues : nil
    let record = TrialRecord(trial: trial, state: result.state, result: result, failure: nil, worker: nil, attempts: 1)
    records.withLock { $0[trial.number] = record }
  }

  /// Trains a trial until it is complete or pruned.
  /// - Parameter accuracy: returns the accuracy of a trial after an epoch, counted from 1.
  @discardableResult
  func run(_ number: Int, _ service: SearchService, accuracy: (Trial, Int) -> Double) throws -> TrialRecord {
    let trial = try begin(number, service)
    var accuracies: [Double] = []
    var isPruned = false
    while !isPruned, !trial.arm.isComplete(after: Self.epochs(accuracies)) {
      accuracies.append(accuracy(trial, accuracies.count + 1))
      if trial.arm.pruner != .none { isPruned = try shouldPrune(trial, after: accuracies, service) }
    }
    finish(trial, accuracies: accuracies, isPruned: isPruned)
    return records.withLock { $0[number] }
  }

  static func epochs(_ accuracies: [Double]) -> [EpochResult] {
    accuracies.map { EpochResult(trainingLoss: 1, trainingAccuracy: 1, validationLoss: 1, validationAccuracy: $0) }
  }

  private func answer<Answer: Decodable>(to query: SearchQuery, of trial: Trial, _ service: SearchService) throws
    -> Answer
  {
    let data = try #require(try service.answer(to: query.text(trialID: trial.id), for: trial.id))
    return try JSONDecoder().decode(Answer.self, from: data)
  }
}
