import Foundation
import Search
import Studies

/// Makes the decisions of a study's searches: the values of adaptive samplers, the trials to prune, and the winners.
///
/// The service does no I/O. The coordinator stores each decision before sending it to any worker, and a stored decision
/// never changes. Each decision applies to a whole `Trial.round`, so that a cross-validation trains or prunes a
/// configuration on all folds alike.
package struct SearchService: Sendable {
  /// Lookup tables for one arm's search, so that a decision does not have to scan all of the arm's trials.
  private struct Index {
    /// The trial numbers of each `Trial.round`.
    var rounds: [Int: [Int]] = [:]

    /// The rounds whose hyperparameter values or outcome are known. The sampler needs no other rounds.
    var knownRounds: Set<Int> = []

    var unfinishedTrials: Set<Int> = []

    /// The validation values that trials have reported to the pruner.
    var rungs: [RungKey: SuccessiveHalving.Rung] = [:]
  }

  /// What trials must have in common to be compared: the validation images, and how far their training has come.
  private struct RungKey: Hashable {
    let fold: Int?
    let epoch: Int
    let epochCount: Int
    let firstPrunableEpoch: Int?

    init(_ trial: Trial, epoch: Int) {
      fold = trial.fold
      self.epoch = epoch
      epochCount = trial.settings.epochs
      firstPrunableEpoch = trial.settings.firstPrunableEpoch
    }
  }

  private let study: Study
  private var indexes: [ArmID: Index] = [:]
  private var finalTrialIDs: Set<String> = []

  /// The record of each trial, by number, with the values that the sampler has chosen.
  package private(set) var records: [TrialRecord] = []

  private var states: [SearchState] = []

  /// Creates a service without trials; see `append`.
  package init(_ study: Study) {
    self.study = study
  }

  /// Adds a trial, whose number must equal `records.count`.
  /// - Parameter hasEnded: `false` if the trial is still to run, even if it has an earlier result.
  package mutating func append(_ record: TrialRecord, state: SearchState = SearchState(), hasEnded: Bool = false) {
    let trial = record.trial
    precondition(trial.number == records.count, "trials are numbered 0, 1, 2, ...")
    records.append(record)
    states.append(state)
    guard !trial.isFinal else {
      finalTrialIDs.insert(trial.id)
      return
    }
    indexes[trial.armID, default: Index()].rounds[trial.round, default: []].append(trial.number)
    if !hasEnded { indexes[trial.armID]?.unfinishedTrials.insert(trial.number) }
    for (epoch, value) in state.reports {
      addToRung(value, of: trial, epoch: epoch)
    }
    learn(from: record)
  }

  /// Replaces the record of a trial that has ended, and returns whether its search has no unfinished trials left.
  package mutating func end(_ record: TrialRecord) -> Bool {
    let trial = record.trial
    records[trial.number] = record
    guard !trial.isFinal else { return false }
    learn(from: record)
    indexes[trial.armID]?.unfinishedTrials.remove(trial.number)
    return indexes[trial.armID]?.unfinishedTrials.isEmpty == true
  }

  /// Updates the search with a trial's record. The epochs of a result are passed to the pruner, since the trial may
  /// have ended before the search had one.
  private mutating func learn(from record: TrialRecord) {
    let trial = record.trial
    if !trial.hasUnsampledValues || record.hasKnownOutcome { indexes[trial.armID]?.knownRounds.insert(trial.round) }
    guard let result = record.result else { return }
    for (number, epoch) in zip(1..., result.epochs) {
      keep(epoch.score.value, of: trial, epoch: number)
    }
    if states[trial.number].ending == nil, result.divergence == nil {
      states[trial.number].ending = result.isPruned ? .pruned(epoch: result.epochs.count) : .completed
    }
  }

  /// Answers a `SearchQuery` of the worker that runs a trial; `nil` if the query is not valid.
  /// - Returns: the answer in JSON, and the changed search states keyed by trial number. The caller must store these
  ///   states before sending the answer.
  package mutating func answer(
    to text: String, ofTrial number: Int
  ) throws -> (json: Data, changedStates: [Int: SearchState])? {
    let trial = records[number].trial
    let round = indexes[trial.armID]?.rounds[trial.round] ?? []
    let previous = round.map { states[$0] }
    let answer: any Encodable
    switch SearchQuery(text, trialID: trial.id) {
    case .trial where trial.hasDeferredValues:
      sample(for: trial, in: round)
      answer = records[number].trial
    case .shouldPrune(let epoch, let value, let isLast) where trial.settings.pruner != .none:
      answer = shouldPrune(trial, in: round, with: value, epoch: epoch, isLast: isLast)
    default:
      return nil
    }
    let changed = zip(round, previous).filter { states[$0] != $1 }.map { number, _ in (number, states[number]) }
    return (try JSONEncoder().encode(answer), Dictionary(uniqueKeysWithValues: changed))
  }

  /// Returns why a result contradicts the decision of the pruner; `nil` if it does not.
  package func rejectionReason(of result: TrialResult, ofTrial number: Int) -> String? {
    guard case .pruned(let epoch) = states[number].ending, records[number].trial.settings.pruner != .none else {
      return result.isPruned ? "the trial was not pruned" : nil
    }
    return result.state != .done && result.epochs.count <= epoch ? nil : "the trial was pruned after epoch \(epoch)"
  }

  // MARK: Final trials

  /// The maximum number of final trials that the unfinished searches will add.
  package var upcomingTrialCount: Int {
    indexes.values.compactMap(\.unfinishedTrials.first).compactMap { study.arm(of: records[$0].trial) }
      .reduce(0) { $0 + $1.experiment.finalTrialCount(of: $1.arm.alternatives) }
  }

  /// Returns the records of an arm's search, without its final trials, ordered by number.
  package func records(of arm: ArmID) -> [TrialRecord] {
    indexes[arm, default: Index()].rounds.values.joined().sorted().map { records[$0] }
  }

  /// Creates the missing final trials for the winner of an arm's search, adds them to `records`, and returns them.
  /// Returns an empty array while the search has unfinished trials.
  package mutating func addFinalTrials(of arm: ArmID) -> [Trial] {
    guard indexes[arm]?.unfinishedTrials.isEmpty == true, let winner = study.winnerToRepeat(among: records(of: arm))
    else { return [] }
    var added = study.finalTrials(repeating: winner).filter { !finalTrialIDs.contains($0.id) }
    for position in added.indices {
      added[position].number = records.count
      append(TrialRecord(trial: added[position], state: .pending, result: nil, failure: nil, worker: nil, attempts: 0))
    }
    return added
  }

  // MARK: Sampling

  private mutating func sample(for trial: Trial, in round: [Int]) {
    let sampled = round.map { records[$0].trial }.first { !$0.hasUnsampledValues }
    let values = sampled?.sampledValues ?? suggestion(for: trial)
    for number in round {
      states[number].values = values
      records[number].trial = study.applying(values, to: records[number].trial) ?? records[number].trial
    }
    indexes[trial.armID]?.knownRounds.insert(trial.round)
  }

  /// Returns the hyperparameter values that the Bayesian sampler proposes for a trial's round, given the other rounds.
  /// A pruned trial counts with the validation value of its last epoch.
  private func suggestion(for trial: Trial) -> SettingValues {
    let index = indexes[trial.armID, default: Index()]
    let rounds = index.knownRounds.sorted().map { index.rounds[$0, default: []].map { records[$0] } }
    let experiment = study.arm(of: trial)?.experiment ?? trial.experiment
    var objectives: [Int: Double] = [:]
    for configuration in Configuration.all(of: Array(rounds.joined()), in: experiment) {
      objectives.merge(configuration.trials.map { ($0.trial.round, configuration.value) }) { $1 }
    }
    var observed: [Observation] = []
    var pending: [SettingValues] = []
    for round in rounds {
      guard let other = round.map(\.trial).first(where: { !$0.hasUnsampledValues }) else { continue }
      if round.contains(where: \.hasKnownOutcome), !round.contains(where: { $0.state == .pending }) {
        // If all trials of a round diverged or failed, the round's objective is `nil`, which makes the sampler avoid
        // similar settings.
        let objective = round.contains(where: \.isValidated) ? objectives[other.round] : nil
        observed.append(Observation(values: other.sampledValues, objective: objective))
      } else {
        pending.append(other.sampledValues)
      }
    }
    let sampler = BayesianSampler(
      space: trial.search.space, seed: study.searchSeed(of: experiment), startingFrom: trial.search.startFrom)
    return sampler.values(trial.round, observed: observed, pending: pending)
  }

  // MARK: Pruning

  /// Records the value of an epoch, and returns whether the trial is pruned after it.
  ///
  /// The first trial of a round to reach a rung decides whether all folds of the round are pruned, since waiting for
  /// the other folds could block all workers. That trial is compared only with trials that have its `RungKey`.
  private mutating func shouldPrune(
    _ trial: Trial, in round: [Int], with value: Double, epoch: Int, isLast: Bool
  ) -> Bool {
    var ending = round.compactMap { states[$0].ending }.first
    if ending == nil, isLast {
      ending = .completed
    } else if ending == nil, trial.settings.rungs.contains(epoch),
      round.allSatisfy({ states[$0].reports[epoch] == nil })
    {
      let rung = indexes[trial.armID]?.rungs[RungKey(trial, epoch: epoch)]
      if rung?.promotes(value) == false { ending = .pruned(epoch: epoch) }
    }
    keep(value, of: trial, epoch: epoch)
    for number in round {
      states[number].ending = ending
    }
    guard case .pruned(let lastEpoch) = ending else { return false }
    return epoch >= lastEpoch || isLast
  }

  /// Stores a trial's validation value for an epoch, and adds it to the pruner's rung. Does nothing if the trial
  /// already has a value for the epoch, or if it cannot be pruned at that epoch.
  private mutating func keep(_ value: Double, of trial: Trial, epoch: Int) {
    guard trial.settings.rungs.contains(epoch), states[trial.number].reports[epoch] == nil else { return }
    states[trial.number].reports[epoch] = value
    addToRung(value, of: trial, epoch: epoch)
  }

  private mutating func addToRung(_ value: Double, of trial: Trial, epoch: Int) {
    indexes[trial.armID]?.rungs[RungKey(trial, epoch: epoch), default: SuccessiveHalving.Rung()].insert(value)
  }
}
