import Cluster
import Coordination
import Files
import Foundation
import Networks
import Studies
import Training
import TrialResults

/// The changes that an edit of a study file requires in the output directory of its last run.
struct StudyEdit {
  /// A trial of the edited study, and the stored one with the same training settings, whose decoded payload is `old`.
  private struct Match {
    let new: Trial
    let old: Trial
    let stored: StoredTrial
  }

  private let edited: StudyRun
  private let stored: StoredStudy
  private let matching: TrialMatching
  private let matches: [Match]

  /// The finished models that are evaluated again, since the field `evaluation` or `data.group` has changed.
  private let reevaluated: [(match: Match, result: TrialResult)]

  /// - Throws: `EditConflict` if the settings of an arm with results have changed; `HeatsweepError` for another study.
  init(of stored: StoredStudy, to edited: StudyRun) throws {
    self.edited = edited
    self.stored = stored
    matching = TrialMatching(of: edited.sweep, in: stored)
    matches = try parallelMap(edited.trials.count) { [numbers = matching.storedNumbers] index -> Match? in
      guard let number = numbers[index] else { return nil }
      let trial = stored.allTrials[number]
      return Match(new: edited.trials[index], old: try Trial(payload: trial.plan.payload), stored: trial)
    }.compactMap(\.self)
    guard stored.sweep.name == edited.study.name || !matches.isEmpty else {
      throw HeatsweepError(
        """
        \(edited.directory.path): contains the results of another study, `\(stored.sweep.name)`; choose another \
        directory with --output
        """)
    }
    try matching.requireNoConflicts(between: stored, and: edited)
    reevaluated = try matches.compactMap { match in
      guard !match.new.hasSameEvaluation(as: match.old), let data = match.stored.result else { return nil }
      let result = try JSONDecoder().decode(TrialResult.self, from: data)
      // Diverged and pruned trials have no model.
      return result.test == nil ? nil : (match, result)
    }
  }

  var summary: String {
    let counts = [
      (count: edited.trials.count - matches.count, label: "new"), (count: reevaluated.count, label: "evaluated again"),
      (count: matching.omittedNumbers.count, label: "left out of the report, with their results kept"),
    ]
    let parts = counts.filter { $0.count > 0 }.map { "\($0.count) \($0.label)" }
    guard !parts.isEmpty else { return "the study file has changed: no trials are affected" }
    return "the study file has changed: \(edited.trials.count) trials, \(parts.joined(separator: ", "))"
  }

  func apply() throws {
    let store = try StudyStore(stored)
    // This fails if weights are missing, so it precedes all removals.
    let checkpoints = try makeCheckpoints()
    try removeStaleTrialState()
    // Trials are requeued before the study is replaced, or a crash in between would leave results without the new
    // metrics.
    if !reevaluated.isEmpty { try store.retry(reevaluated.map(\.match.stored.number), checkpoints: checkpoints) }
    let plan = try JSONEncoder.stable.encode(updatedAnalysisPlan())
    let sweep = try Sweep(
      name: edited.study.name, studyText: edited.sweep.studyText, resolvedStudy: edited.sweep.resolvedStudy,
      analysisPlan: plan, trials: edited.sweep.trials)
    try store.update(to: sweep, matching)
  }

  /// Writes the checkpoints from which finished models are evaluated again, and returns them by stored trial number.
  /// Models from another version of the training code get none, and are trained again.
  private func makeCheckpoints() throws -> [Int: TrialFile] {
    var checkpoints: [Int: TrialFile] = [:]
    for (match, result) in reevaluated where result.trainingVersion == TrainingVersion.current {
      let trial = result.sampledValues.flatMap { edited.study.applying($0, to: match.new) } ?? match.new
      let directory = OutputEntry.modelDirectory(ofTrial: match.stored.id, in: edited.directory)
      do {
        let name = try Checkpoints(directory: directory).save(result, of: trial)
        let bytes = try Data(contentsOf: directory.appending(path: name), options: .mappedIfSafe)
        checkpoints[match.stored.number] = TrialFile(name: name, digest: blake2b(bytes), size: bytes.count)
      } catch let error as WeightsError {
        throw HeatsweepError(
          "\(error); since `evaluation` or `group` has changed, the weights are needed: restore them or the old setting"
        )
      }
    }
    return checkpoints
  }

  /// Removes the TensorBoard files of changed trials, and what the sampler and the pruner have stored about them.
  private func removeStaleTrialState() throws {
    let renamedIDs = matches.filter { $0.old.id != $0.new.id }.flatMap { [$0.old.id, $0.new.id] }
    let changedIDs = Set(matching.replacements.map(\.stored.id) + renamedIDs)
    OutputEntry.removeTensorBoardFiles(
      ofTrials: changedIDs.union(reevaluated.map(\.match.new.id)), in: edited.directory)
    var search = try SearchState(in: edited.directory)
    guard search.trials.keys.contains(where: changedIDs.contains) else { return }
    search.trials = search.trials.filter { !changedIDs.contains($0.key) }
    try search.write(to: edited.directory)
  }

  /// Returns the analysis plan of the edited study, which marks comparisons edited after results as post hoc.
  private func updatedAnalysisPlan() throws -> AnalysisPlan {
    let newIDs = Dictionary(matches.map { ($0.old.armID, $0.new.armID) }) { _, last in last }
    var armsWithResults: Set<ArmID> = []
    for trial in stored.allTrials where trial.result != nil {
      var id = try Trial(payload: trial.plan.payload).armID
      id.arm = newIDs[id]?.arm ?? id.arm
      armsWithResults.insert(id)
    }
    var plan = try JSONDecoder().decode(AnalysisPlan.self, from: stored.sweep.analysisPlan)
    plan.update(
      to: edited.study, newName: { experiment, arm in newIDs[ArmID(experiment: experiment, arm: arm)]?.arm ?? arm },
      hasResults: { experiment, arm in armsWithResults.contains(ArmID(experiment: experiment, arm: arm)) },
      time: Date().timeIntervalSince1970)
    return plan
  }
}

extension Trial {
  /// Returns whether a model would get the same metrics in both trials, including the metrics per group.
  func hasSameEvaluation(as other: Trial) -> Bool {
    experiment.evaluation == other.experiment.evaluation
      && experiment.source.customDataset?.group?.digest == other.experiment.source.customDataset?.group?.digest
  }
}
