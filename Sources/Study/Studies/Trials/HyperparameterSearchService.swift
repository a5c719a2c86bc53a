import Files
import Foundation
import Randomness
import Search
import Synchronization

/// Chooses the hyperparameters of trials by an adaptive search. Answers are saved, and do not change afterwards.
package final class HyperparameterSearchService: Sendable {
  package static let fileName = "search.json"

  private struct Answers: Codable {
    var hyperparameters: [String: TrialHyperparameters] = [:]
  }

  private let trials: [String: Trial]
  private let seed: UInt64
  private let file: URL
  private let records: @Sendable () throws -> [TrialRecord]
  private let answers: Mutex<Answers>

  /// The service for a study; `nil` if the study uses no adaptive search.
  /// - Parameter directory: the study's output directory, from which earlier answers are read.
  package init?(_ study: Study, directory: URL, records: @escaping @Sendable () throws -> [TrialRecord]) throws {
    guard study.experiments.contains(where: { $0.arms.contains { $0.learningRate.isChosenBySearch } }) else {
      return nil
    }
    trials = Dictionary(uniqueKeysWithValues: study.trials().map { ($0.id, $0) })
    seed = study.seed
    file = directory.appendingPathComponent(Self.fileName)
    self.records = records
    var saved = Answers()
    if let data = FileManager.default.contents(atPath: file.path) {
      saved = try JSONDecoder().decode(Answers.self, from: data)
    }
    answers = Mutex(saved)
  }

  /// A worker's query for the hyperparameters of a trial. Equal queries get equal answers, so that it can be resumed.
  package static func query(trialID: String) -> String {
    "search hyperparameters \(trialID)"
  }

  /// The encoded answer to a query of the worker that runs a trial; `nil` if it is not a valid query about this trial.
  package func answer(to query: String, for trialID: String) throws -> Data? {
    guard query == Self.query(trialID: trialID) else { return nil }
    return try chooseHyperparameters(trialID).map { try JSONEncoder().encode($0) }
  }

  /// Removes the answers for some trials after a study file was edited. The answers for finished trials are part of
  /// their results.
  package static func removeAnswers(trialIDs: Set<String>, in directory: URL) throws {
    let file = directory.appendingPathComponent(fileName)
    guard let data = FileManager.default.contents(atPath: file.path) else { return }
    var answers = try JSONDecoder().decode(Answers.self, from: data)
    answers.hyperparameters = answers.hyperparameters.filter { !trialIDs.contains($0.key) }
    try save(answers, to: file)
  }

  /// Returns the hyperparameters that a search has chosen so far, by trial ID; empty if they cannot be read.
  package static func savedHyperparameters(in directory: URL) -> [String: TrialHyperparameters] {
    let data = FileManager.default.contents(atPath: directory.appendingPathComponent(fileName).path)
    return data.flatMap { try? JSONDecoder().decode(Answers.self, from: $0) }?.hyperparameters ?? [:]
  }

  /// The hyperparameters that the search chose for a trial; `nil` if no worker has requested them yet.
  package func hyperparameters(for trialID: String) -> TrialHyperparameters? {
    answers.withLock { $0.hyperparameters[trialID] }
  }

  private func chooseHyperparameters(_ trialID: String) throws -> TrialHyperparameters? {
    guard let trial = trials[trialID], trial.arm.learningRate.isChosenBySearch else { return nil }
    return try answers.withLock { answers in
      if let hyperparameters = answers.hyperparameters[trialID] { return hyperparameters }
      let armRecords = try records().filter {
        $0.trial.experiment.name == trial.experiment.name && $0.trial.arm.name == trial.arm.name
      }
      // The folds of a round share their hyperparameters, and a finished trial that runs again keeps them.
      let round = armRecords.filter { $0.trial.round == trial.round }
      let earlier = round.lazy.compactMap { [answers] in Self.hyperparameters(of: $0, answers) }.first
      let hyperparameters = earlier ?? search(for: trial, armRecords, answers)
      for id in round.map(\.trial.id) + [trialID] {
        answers.hyperparameters[id] = hyperparameters
      }
      try Self.save(answers, to: file)
      return hyperparameters
    }
  }

  /// The answers for a renamed trial were removed, but its result contains the hyperparameters.
  private static func hyperparameters(of record: TrialRecord, _ answers: Answers) -> TrialHyperparameters? {
    answers.hyperparameters[record.trial.id] ?? record.result?.hyperparameters
  }

  /// - Parameter records: the trials of the arm.
  private func search(for trial: Trial, _ records: [TrialRecord], _ answers: Answers) -> TrialHyperparameters {
    var experiment = trial.experiment
    experiment.arms = [trial.arm]
    var configurations: [Int: Configuration] = [:]
    for configuration in Configuration.all(of: records, in: experiment, by: \.result?.selectedEpoch?.selectionAccuracy)
    {
      configurations.merge(configuration.trials.map { ($0.trial.round, configuration) }) { $1 }
    }
    var observed: [Observation] = []
    var pending: [[Double]] = []
    for (number, round) in Dictionary(grouping: records, by: \.trial.round).sorted(by: { $0.key < $1.key }) {
      guard let point = round.lazy.compactMap({ Self.hyperparameters(of: $0, answers) }).first?.point(of: trial.arm)
      else { continue }
      if round.contains(where: \.hasKnownOutcome), !round.contains(where: { $0.state == .pending }) {
        // Without any model, a round has no value, so that the search avoids its hyperparameters.
        let hasModel = round.contains { $0.state == .done }
        observed.append(Observation(point: point, value: hasModel ? configurations[number]?.value : nil))
      } else {
        pending.append(point)
      }
    }
    let sampler = BayesianSampler(
      space: trial.arm.searchSpace, seed: RandomGenerator.derive(seed, "experiment", trial.experiment.name, "search"))
    return TrialHyperparameters(at: sampler.point(trial.round, observed: observed, pending: pending), of: trial.arm)
  }

  private static func save(_ answers: Answers, to file: URL) throws {
    try DurableFile.write(try JSONEncoder.stable.encode(answers), to: file.path)
  }
}
