import Foundation
import Studies
import StudyTestKit
import Testing
import TrialResults

/// A study whose trials ask a `SearchService` as workers do, and whose results are made up.
final class SimulatedSweep {
  let study: Study
  let trials: [Trial]

  /// The records and the states as a store has them.
  var records: [TrialRecord]
  private var states: [Int: SearchState] = [:]

  private(set) var service: SearchService

  init(_ study: Study) throws {
    self.study = study
    trials = study.trials()
    records = trials.map {
      TrialRecord(trial: $0, state: .pending, result: nil, failure: nil, worker: nil, attempts: 0)
    }
    service = SearchService(study)
    restart()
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

  /// Replaces the service by that of a coordinator that has just started.
  func restart() {
    service = SearchService(study)
    for var record in records {
      let state = states[record.trial.number, default: SearchState()]
      record.trial = state.values.flatMap { study.applying($0, to: record.trial) } ?? record.trial
      service.append(record, state: state, hasEnded: record.state != .pending)
    }
  }

  /// Returns a trial as its worker trains it.
  func begin(_ number: Int) throws -> Trial {
    trials[number].hasUnsampledValues ? try answer(to: .trial, of: trials[number]) : trials[number]
  }

  /// Reports the last of some accuracies, and returns whether the trial is pruned.
  func shouldPrune(_ trial: Trial, after accuracies: [Double]) throws -> Bool {
    let isLast = trial.settings.isComplete(after: Self.epochs(accuracies))
    let query = SearchQuery.shouldPrune(epoch: accuracies.count, value: accuracies.last ?? 0, isLast: isLast)
    return try answer(to: query, of: trial)
  }

  func finish(_ trial: Trial, accuracies: [Double], isPruned: Bool = false) {
    var result = TrialResult(epochs: Self.epochs(accuracies), test: nil)
    result.isPruned = isPruned
    result.sampledValues = trial.search.isAdaptive ? trial.sampledValues : nil
    let record = TrialRecord(trial: trial, state: result.state, result: result, failure: nil, worker: nil, attempts: 1)
    records[trial.number] = record
    guard service.end(record) else { return }
    let added = service.addFinalTrials(of: trial.armID)
    records += service.records.suffix(added.count)
  }

  /// Trains a trial until it is complete or pruned.
  /// - Parameter accuracy: returns the accuracy of a trial after an epoch, counted from 1.
  @discardableResult
  func run(_ number: Int, accuracy: (Trial, Int) -> Double) throws -> TrialRecord {
    let trial = try begin(number)
    var accuracies: [Double] = []
    var isPruned = false
    while !isPruned, !trial.settings.isComplete(after: Self.epochs(accuracies)) {
      accuracies.append(accuracy(trial, accuracies.count + 1))
      if trial.settings.pruner != .none { isPruned = try shouldPrune(trial, after: accuracies) }
    }
    finish(trial, accuracies: accuracies, isPruned: isPruned)
    return records[number]
  }

  static func epochs(_ accuracies: [Double]) -> [EpochResult] {
    accuracies.map { EpochResult(trainingLoss: 1, trainingAccuracy: 1, validationLoss: 1, validationAccuracy: $0) }
  }

  private func answer<Answer: Decodable>(to query: SearchQuery, of trial: Trial) throws
    -> Answer
  {
    let reply = try service.answer(to: query.text(trialID: trial.id), ofTrial: trial.number)
    let (json, changedStates) = try #require(reply)
    states.merge(changedStates) { $1 }
    return try JSONDecoder().decode(Answer.self, from: json)
  }
}
