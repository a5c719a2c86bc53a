import Cluster
import Coordination
import Studies
import TrialResults

extension StudyRun {
  /// Returns the trials of this run, followed by the final trials of its searches, with the stored trials that match.
  ///
  /// A final trial thus follows its winner if the study grows, and is renamed with it.
  func matchTrials(in stored: StoredStudy) throws -> (trials: [Trial], matching: TrialMatching) {
    let storedStudy = try StudyDirectory.study(of: stored.header, in: directory)
    // A trial that was left out may have settings that are no longer valid, or an arm that only the edited study has.
    let old = parallelMap(stored.allTrials.count) {
      (try? stored.decodedTrial(stored.allTrials[$0])).map {
        (storedStudy.arm(of: $0) == nil ? study : storedStudy).identity(of: $0)
      }
    }
    let new = parallelMap(trials.count) { study.identity(of: trials[$0]) }
    let planned = TrialMatching(of: sweep.trials, in: stored, identities: (new, old))
    let searched = trials.filter { $0.experiment.finalTrials != nil && !$0.isFinal }
    guard !searched.isEmpty else { return (trials, planned) }
    let trained = try stored.allTrials.dropFirst(stored.sweep.trials.count).filter { $0.result != nil }
      .map(stored.decodedTrial).filter(\.repeatsWinner)
    let searches = Dictionary(grouping: searched, by: \.armID).values.sorted { $0[0].number < $1[0].number }
    var finals = try searches.flatMap { try finalTrials(ofSearch: $0, in: stored, by: planned, trained: trained) }
    for index in finals.indices {
      finals[index].number = trials.count + index
    }
    let all = try sweep.trials + finals.map(PlannedTrial.init)
    return (trials + finals, TrialMatching(of: all, in: stored, identities: (new + finals.map(study.identity), old)))
  }

  /// Returns the final trials of a search that have a result and, if the search has ended, all those of its winner.
  /// - Parameter trained: the stored final trials of all searches that have a result.
  private func finalTrials(
    ofSearch search: [Trial], in stored: StoredStudy, by matching: TrialMatching, trained: [Trial]
  ) throws -> [Trial] {
    let matches = search.compactMap { trial in
      matching.storedNumbers[trial.number].map { (trial: trial, stored: stored.allTrials[$0]) }
    }
    let records = parallelMap(matches.count) { TrialRecord(matches[$0].trial, matches[$0].stored, in: study) }
    let hasEnded = matches.count { isSettled($0.stored) } == search.count
    let winner = hasEnded ? study.winnerToRepeat(among: records) : nil
    let rounds = Set(trained.map(\.winnerRound))
    let identities = Set(trained.map(\.identity))
    let kept = records.map(\.trial).filter { rounds.contains($0.round) }.flatMap(study.finalTrials)
      .filter { identities.contains($0.identity) }
    return (kept + (winner.map(study.finalTrials) ?? [])).uniqued(by: \.id)
  }

  /// Updates the final trials of an unchanged study, whose searches may continue since trials are retried.
  func updateFinalTrials() throws {
    guard study.experiments.contains(where: { $0.finalTrials != nil }) else { return }
    let stored = try StoredStudy(directory: directory)
    let matching = try matchTrials(in: stored).matching
    guard Set(matching.storedNumbers) != Set(stored.trials.map(\.number)) else { return }
    try StudyEdit(of: stored, to: self).apply()
  }

  /// Stores the final trials of the searches that have ended without a coordinator, since their last trials were
  /// cancelled. The directory must be locked.
  package func addFinalTrials(to store: StudyStore) throws {
    try store.apply([.added(StudyWorkload(self).begin())])
  }
}
