import Cluster
import Coordination
import Studies
import TrialResults

extension StudyRun {
  /// Returns the trials of this run, followed by the final trials of its searches, with the stored trials that match.
  ///
  /// A final trial thus follows its winner through an edit: it is renamed, evaluated again or left out with it.
  func matchTrials(in stored: StoredStudy) throws -> (trials: [Trial], matching: TrialMatching) {
    let planned = TrialMatching(of: sweep, in: stored)
    let searched = trials.filter { $0.experiment.finalTrials != nil && !$0.isFinal }
    guard !searched.isEmpty else { return (trials, planned) }
    let trained = try stored.allTrials.dropFirst(stored.sweep.trials.count).filter { $0.result != nil }
      .map(stored.decodedTrial).filter(\.repeatsWinner)
    let searches = Dictionary(grouping: searched, by: \.armID).values.sorted { $0[0].number < $1[0].number }
    var finals = try searches.flatMap { try finalTrials(ofSearch: $0, in: stored, by: planned, trained: trained) }
    for index in finals.indices {
      finals[index].number = trials.count + index
    }
    return (trials + finals, TrialMatching(of: sweep, adding: try finals.map(PlannedTrial.init), in: stored))
  }

  /// Returns the final trials of the winner if a search has ended. If it continues, returns only those that have a
  /// result, since their winner may stay the best.
  /// - Parameter trained: the stored final trials of all searches that have a result.
  private func finalTrials(
    ofSearch search: [Trial], in stored: StoredStudy, by matching: TrialMatching, trained: [Trial]
  ) throws -> [Trial] {
    let matches = search.compactMap { trial in
      matching.storedNumbers[trial.number].map { (trial: trial, stored: stored.allTrials[$0]) }
    }
    let records = parallelMap(matches.count) { TrialRecord(matches[$0].trial, matches[$0].stored, in: study) }
    let settledCount = try matches.count {
      try isSettled($0.stored) && $0.trial.hasSameEvaluation(as: stored.decodedTrial($0.stored))
    }
    if settledCount == search.count { return study.winnerToRepeat(among: records).map(study.finalTrials) ?? [] }
    let rounds = Set(trained.map(\.winnerRound))
    let identities = Set(trained.map(\.identity))
    return records.map(\.trial).filter { rounds.contains($0.round) }.flatMap(study.finalTrials)
      .filter { identities.contains($0.identity) }.uniqued(by: \.id)
  }

  /// Stores the final trials of the searches that have ended without a coordinator, since their last trials were
  /// cancelled. The directory must be locked.
  package func addFinalTrials(to store: StudyStore) throws {
    try store.apply([.added(StudyWorkload(self).begin())])
  }
}
