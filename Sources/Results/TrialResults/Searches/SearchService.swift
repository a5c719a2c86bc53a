import Foundation
import Search
import Studies
import Synchronization

/// Runs the adaptive samplers and the pruners of a study on its coordinator. A decision is stored before it is
/// returned, and never changes.
///
/// It decides for a whole `Trial.round`, so that a cross-validation trains or prunes a configuration on all folds.
package final class SearchService: Sendable {
  private let study: Study
  private let trials: [String: Trial]
  private let directory: URL
  private let records: @Sendable () throws -> [TrialRecord]
  private let state: Mutex<SearchState>

  /// Creates the service of a study; `nil` if no trial depends on others.
  /// - Parameters:
  ///   - trials: the study's trials as they are stored.
  ///   - directory: the study's output directory, from which earlier decisions are read.
  ///   - records: returns the current records of all trials.
  /// - Throws: `HeatsweepError` if the file of these decisions is damaged.
  package init?(
    _ study: Study, trials: [Trial], directory: URL, records: @escaping @Sendable () throws -> [TrialRecord]
  ) throws {
    guard trials.contains(where: { $0.hasDeferredValues || $0.arm.pruner != .none }) else { return nil }
    self.study = study
    self.trials = Dictionary(uniqueKeysWithValues: trials.map { ($0.id, $0) })
    self.directory = directory
    self.records = records
    state = Mutex(try SearchState(in: directory))
  }

  /// Returns the answer in JSON to a `SearchQuery` of the worker that runs a trial; `nil` if the query is not valid.
  /// - Throws: `FileError` if the decision cannot be stored.
  package func answer(to text: String, for trialID: String) throws -> Data? {
    guard let trial = trials[trialID] else { return nil }
    switch SearchQuery(text, trialID: trialID) {
    case .trial where trial.repeatsWinner:
      try decide(for: trial) { state, arm in chooseWinner(among: arm, &state) }
      let assigned = assigned(trial)
      return try JSONEncoder().encode(assigned.hasUnsampledValues ? nil : assigned)
    case .trial where trial.arm.isAdaptive:
      let values = try decide(for: trial) { state, arm in sample(trial, among: arm.filter { !$0.trial.isFinal }, &state)
      }
      return try study.applying(values, to: trial).map(JSONEncoder().encode)
    case .shouldPrune(let epoch, let value, let isLast) where trial.arm.pruner != .none:
      let assigned = assigned(trial)
      let ending = try decide(for: trial) { state, arm in
        report(value, of: assigned, epoch: epoch, isLast: isLast, among: arm, &state)
      }
      guard case .pruned(let lastEpoch) = ending else { return try JSONEncoder().encode(false) }
      return try JSONEncoder().encode(epoch >= lastEpoch || isLast)
    default:
      return nil
    }
  }

  /// Returns a trial with the values that the sampler has chosen for it, or unchanged if it has chosen none.
  package func assigned(_ trial: Trial) -> Trial {
    let entry = state.withLock { $0[trial.id] }
    return entry.values.flatMap { study.applying($0, to: trial, winnerRound: entry.winnerRound) } ?? trial
  }

  /// Returns why a result contradicts the decision of the pruner; `nil` if it does not.
  package func rejectionReason(of result: TrialResult, for trialID: String) -> String? {
    guard case .pruned(let epoch) = state.withLock({ $0[trialID].ending }) else {
      return result.isPruned ? "the trial was not pruned" : nil
    }
    return result.test == nil && result.epochs.count <= epoch ? nil : "the trial was pruned after epoch \(epoch)"
  }

  /// Stores the changes that a decision makes to the state. If that fails, the decision has not been made.
  /// - Parameter body: gets the records of the trial's arm.
  private func decide<Decision: Sendable>(
    for trial: Trial, _ body: (inout SearchState, [TrialRecord]) -> Decision
  ) throws -> Decision {
    try state.withLock { state in
      let arm = try records().filter {
        $0.trial.experiment.name == trial.experiment.name && $0.trial.arm.name == trial.arm.name
      }
      var changed = state
      let decision = body(&changed, arm)
      if changed != state { try changed.write(to: directory) }
      state = changed
      return decision
    }
  }

  // MARK: Final trials

  /// Decides for all final trials of an arm at once, so that a late result of the search cannot divide them.
  private func chooseWinner(among records: [TrialRecord], _ state: inout SearchState) {
    for (id, winner) in study.winnersToRepeat(among: records) where state[id] == SearchState.Entry() {
      state[id].values = winner?.sampledValues
      state[id].winnerRound = winner?.round
      state[id].ending = winner == nil ? .pruned(epoch: 0) : .completed
    }
  }

  // MARK: Sampling

  private func sample(_ trial: Trial, among records: [TrialRecord], _ state: inout SearchState) -> SettingValues {
    let round = records.filter { $0.trial.round == trial.round }
    let earlier = round.compactMap { state.entry(of: $0).values }
    let valid = earlier.first { trial.arm.searchSpace.subspaceIndex(of: $0) != nil }
    let values = valid ?? suggestion(for: trial, among: records, state)
    for record in round {
      state[record.trial.id].values = values
    }
    return values
  }

  /// A pruned trial counts with the value of its last epoch.
  private func suggestion(for trial: Trial, among records: [TrialRecord], _ state: SearchState) -> SettingValues {
    let experiment = study.experiments.first { $0.name == trial.experiment.name } ?? trial.experiment
    var objectives: [Int: Double] = [:]
    for configuration in Configuration.all(of: records, in: experiment) {
      objectives.merge(configuration.trials.map { ($0.trial.round, configuration.value) }) { $1 }
    }
    var observed: [Observation] = []
    var pending: [SettingValues] = []
    for (number, round) in Dictionary(grouping: records, by: \.trial.round).sorted(by: { $0.key < $1.key }) {
      let assigned = round.compactMap { state.entry(of: $0).values }.first
      let other = assigned.flatMap { study.applying($0, to: round[0].trial) } ?? round[0].trial
      guard !other.hasUnsampledValues, let values = other.values(inSpaceOf: trial) else { continue }
      if round.contains(where: \.hasKnownOutcome), !round.contains(where: { $0.state == .pending }) {
        // Without any validated model, a round has no value, so that the search avoids its settings.
        let objective = round.contains(where: \.isValidated) ? objectives[number] : nil
        observed.append(Observation(values: values, objective: objective))
      } else {
        pending.append(values)
      }
    }
    let sampler = BayesianSampler(space: trial.arm.searchSpace, seed: study.searchSeed(of: trial.experiment))
    return sampler.values(trial.round, observed: observed, pending: pending)
  }

  // MARK: Pruning

  /// Records the value of an epoch, and returns how the trial's round ends; `nil` if that is still open.
  ///
  /// The first fold that reaches a rung decides for its round, since waiting for the others could block all workers. It
  /// is compared only with trials on the same fold.
  private func report(
    _ value: Double, of trial: Trial, epoch: Int, isLast: Bool, among records: [TrialRecord], _ state: inout SearchState
  ) -> SearchState.Ending? {
    let round = records.filter { $0.trial.round == trial.round }
    let entries = round.map(state.entry)
    var ending = entries.compactMap(\.ending).first
    if ending == nil, isLast {
      ending = .completed
    } else if ending == nil, trial.arm.rungs.contains(epoch), entries.allSatisfy({ $0.reports[epoch] == nil }) {
      let others = records.filter { $0.trial.fold == trial.fold }.compactMap { state.entry(of: $0).reports[epoch] }
      if !SuccessiveHalving.promotes(value, among: others) { ending = .pruned(epoch: epoch) }
    }
    let isComparable = trial.arm.firstPrunableEpoch.map { $0 <= epoch && epoch <= trial.arm.epochs } ?? false
    if isComparable, state[trial.id].reports[epoch] == nil { state[trial.id].reports[epoch] = value }
    for record in round where ending != nil {
      state[record.trial.id].ending = ending
    }
    return ending
  }
}

extension Study {
  /// Returns the trial whose settings each final trial of a finished search repeats, by the final trial's ID. It is
  /// `nil` for those that are `TrialResult.skipped`.
  /// - Parameter records: all trials of one arm, ordered by number.
  package func winnersToRepeat(among records: [TrialRecord]) -> [String: Trial?] {
    guard let experiment = experiments.first(where: { $0.name == records.first?.trial.experiment.name }) else {
      return [:]
    }
    let winner = Ranking(records, in: experiment).configurations.first?.members.first?.trial
    let finals = records.map(\.trial).filter(\.repeatsWinner)
    return Dictionary(
      uniqueKeysWithValues: finals.map { trial in
        (trial.id, winner?.arm.isDeterministic == true && trial.round > finals[0].round ? nil : winner)
      })
  }
}
