import Cluster
import Coordination
import Studies

extension StudyRun {
  /// Returns the trials of this run, followed by the stored final trials of searches that it keeps, and the stored trial
  /// that each of them matches.
  ///
  /// A final trial follows its winner through an edit: it is renamed, evaluated again or left out with it.
  func matchTrials(in stored: StoredStudy) throws -> (trials: [Trial], matching: TrialMatching) {
    let planned = TrialMatching(of: sweep, in: stored)
    guard study.experiments.contains(where: { $0.finalTrials != nil }) else { return (trials, planned) }
    let old = try parallelMap(stored.allTrials.count) { try stored.decodedTrial(stored.allTrials[$0]) }
    var editedRounds: [ArmID: [Int: Trial]] = [:]
    for case (let trial, let number?) in zip(trials, planned.storedNumbers) where !trial.isFinal {
      editedRounds[old[number].armID, default: [:]][trial.round] = trial
    }

    var finals: [Trial] = []
    for previous in old {
      guard let round = previous.winnerRound, let edited = editedRounds[previous.armID]?[round],
        let winner = study.applying(previous.sampledValues, to: edited),
        var trial = study.finalTrials(repeating: winner).first(where: { $0.seed == previous.seed }),
        trial.identity == previous.identity
      else { continue }
      trial.number = trials.count + finals.count
      finals.append(trial)
    }
    return (trials + finals, TrialMatching(of: sweep, adding: try finals.map(PlannedTrial.init), in: stored))
  }

  /// Stores the final trials of the searches that have ended without a coordinator, since their last trials were
  /// cancelled. The directory must be locked.
  package func addFinalTrials(to store: StudyStore) throws {
    try store.apply([.added(StudyWorkload(self).begin())])
  }
}
