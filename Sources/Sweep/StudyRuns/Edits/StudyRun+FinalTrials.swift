import Cluster
import Coordination
import Foundation
import Studies
import TrialResults

extension StudyRun {
  /// Requeues the final trials of the searches that this run continues, or whose winner an edit has changed.
  ///
  /// Each resumes from a checkpoint of its model, so that it is trained again only if another configuration wins.
  /// - Precondition: the directory is locked, and `applyEdits` was called.
  package func reopenFinalTrials() throws {
    guard trials.contains(where: \.repeatsWinner), isStored else { return }
    let stored = try StoredStudy(directory: directory)
    var search = try SearchState(in: directory)
    let records = zip(trials, stored.trials).map { TrialRecord($0, $1, in: study, search: search) }
    let reopened = Dictionary(grouping: records, by: \.trial.armID).values.flatMap { arm in
      let continues = arm.contains { !$0.trial.isFinal && !isSettled(stored.trials[$0.trial.number]) }
      let winners = study.winnersToRepeat(among: arm)
      return arm.filter { record in
        guard let winner = winners[record.trial.id], record.result != nil || search.trials[record.trial.id] != nil
        else { return false }
        return continues || winner?.round != record.trial.winnerRound
      }
    }
    guard !reopened.isEmpty else { return }

    var checkpoints: [Int: TrialFile] = [:]
    for record in reopened {
      guard let result = record.result, result.hasModel, result.trainingVersion == TrainingVersion.current else {
        continue
      }
      // A model whose file was deleted is trained again.
      checkpoints[record.trial.number] = try? saveCheckpoint(of: result, for: record.trial, id: record.trial.id)
    }
    let numbers = reopened.map(\.trial.number).filter { !stored.trials[$0].isCancelledByUser }
    let store = try StudyStore(stored)
    try store.retry(numbers, checkpoints: checkpoints, needsEvaluation: true)
    try store.removeEpochs(of: numbers)
    OutputEntry.removeTensorBoardFiles(ofTrials: reopened.map(\.trial.id), in: directory)
    // The decisions are removed last, so that the next run repeats all this if the process is killed before.
    for record in reopened {
      search.trials[record.trial.id] = nil
    }
    try search.write(to: directory)
  }
}
