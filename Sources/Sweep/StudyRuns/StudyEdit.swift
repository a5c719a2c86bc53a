import Cluster
import Coordination
import Files
import Foundation
import Networks
import Studies
import Training
import TrialResults

extension StudyRun {
  /// Adapts the output directory, which must be locked, if the study file was edited since the last run. If the process
  /// is killed meanwhile, the next run finishes the changes.
  /// - Returns: a summary of the changes; `nil` if the study is unchanged.
  /// - Throws: `HeatsweepError` if the directory contains another study, `StudyEdit.Conflict` if the settings of an arm
  ///   with results have changed.
  package func adaptDirectory() throws -> String? {
    // The coordinator reports errors when it opens the directory.
    guard let header = try? StoreHeader(directory: directory), isEdit(of: header),
      let stored = try? StoredStudy(directory: directory)
    else { return nil }
    try checkImages(of: try StudyDirectory.study(of: header, in: directory))
    let edit = try StudyEdit(of: stored, to: self)
    try edit.apply()
    return hasMovedFiles ? "the files of the study were moved, and are unchanged" : edit.summary
  }

  /// Whether the output directory has this study as it is.
  package var isStored: Bool { (try? StoreHeader(directory: directory)).map { !isEdit(of: $0) } ?? false }

  /// Whether the output directory has this study as it is, with the results of all its trials, also of other shards.
  package func isComplete() throws -> Bool {
    guard isStored else { return false }
    let status = try StudyStatus(directory: directory) { _ in nil }
    return status.state == .complete && status.trials.otherShards == 0
  }

  private func isEdit(of old: StoreHeader) -> Bool {
    old.fingerprint != sweep.fingerprint || old.studyText != sweep.studyText || old.resolvedStudy != sweep.resolvedStudy
  }

  /// Throws if the output directory contains results with another value of `--images`, since such results are not
  /// comparable.
  private func checkImages(of storedStudy: Study) throws {
    guard storedStudy.name == study.name, storedStudy.subset?.imagesPerSplit != study.subset?.imagesPerSplit
    else { return }
    let found = storedStudy.subset.map { "a subset (\($0.description))" } ?? "the full study"
    let expected = study.subset?.description ?? "the full study"
    throw HeatsweepError(
      "\(directory.path): contains results of \(found), not of \(expected); choose another directory with --output")
  }
}

extension Trial {
  /// Returns whether the same model would get the same metrics, of which some are by group, as in another trial.
  func isEvaluated(like other: Trial) -> Bool {
    experiment.evaluation == other.experiment.evaluation
      && experiment.source.customDataset?.group?.digest == other.experiment.source.customDataset?.group?.digest
  }
}

/// An edit of a study file since the study was last run: the changes that it requires in the output directory, and the
/// conflicts that prevent it.
package struct StudyEdit {
  private let edited: StudyRun
  private let stored: StoredStudy
  private let matching: TrialMatching

  /// The stored trial that matches each trial of the edited study; `nil` for new trials.
  private let storedTrials: [Trial?]

  /// The finished models that are evaluated again, since the field `evaluation` or the groups have changed.
  private let evaluations: [Evaluation]

  /// The settings of arms with results have changed.
  package struct Conflict: Error {
    /// The fields of the study file, with short values: `epochs (3, now 5)`.
    package let changes: [String]

    package let message: String
  }

  private struct Evaluation {
    /// The trial in the edited study.
    let trial: Trial

    let storedNumber: Int
    let result: TrialResult
  }

  fileprivate init(of stored: StoredStudy, to edited: StudyRun) throws {
    let matching = TrialMatching(of: edited.sweep, in: stored)
    guard stored.sweep.name == edited.study.name || matching.storedNumbers.contains(where: { $0 != nil }) else {
      throw HeatsweepError(
        """
        \(edited.directory.path): contains the results of another study, `\(stored.sweep.name)`; choose another \
        directory with --output
        """
      )
    }
    let storedTrials = try mapTrials(edited.trials.count) { [numbers = matching.storedNumbers] index in
      try numbers[index].map { try Trial(payload: stored.allTrials[$0].plan.payload) }
    }
    self.edited = edited
    self.stored = stored
    self.matching = matching
    self.storedTrials = storedTrials
    evaluations = try edited.trials.compactMap { trial in
      guard let number = matching.storedNumbers[trial.number], let old = storedTrials[trial.number],
        !trial.isEvaluated(like: old), let data = stored.allTrials[number].result
      else { return nil }
      let result = try JSONDecoder().decode(TrialResult.self, from: data)
      let trained = result.sampledValues.flatMap { edited.study.applying($0, to: trial) } ?? trial
      // Diverged and pruned trials have no model.
      return result.test == nil ? nil : Evaluation(trial: trained, storedNumber: number, result: result)
    }
    if let conflict = try conflict() { throw conflict }
  }

  /// The error for arms with results whose settings have changed; `nil` if there are none.
  /// - Throws: `HeatsweepError` if the cause is an upgrade instead of an edit.
  private func conflict() throws -> Conflict? {
    let files = [stored.sweep, edited.sweep].map { try? StudyFile(text: $0.studyText, name: $0.name) }
    var wording = ChangeWording(datasets: edited.datasets)
    var arms: [String] = []
    var changes: [String] = []
    for conflict in matching.conflicts {
      let old = try Trial(payload: conflict.stored.plan.payload)
      let new = try Trial(payload: conflict.edited.payload)
      let arm = "`\(new.arm.name)` of experiment `\(new.experiment.name)`"
      // All trials of an arm have the same changes, except for sampled values.
      guard !arms.contains(arm) else { continue }
      arms.append(arm)
      let found = wording.changes(from: .init(old, in: files[0]), to: .init(new, in: files[1]))
      changes += found.filter { !changes.contains($0) }
    }
    guard let first = arms.first else { return nil }
    let subject = arms.count == 1 ? "arm \(first) has" : "arm \(first) and \(arms.count - 1) more have"
    let problem = "\(subject) results with other settings: \(changes.joined(separator: ", "))"
    let origins = matching.conflicts.compactMap { TrialOrigin(result: $0.stored.result) }
    let isEdited = stored.sweep.studyText != edited.sweep.studyText || changes.contains { $0.hasPrefix("data (") }
    guard isEdited || origins.allSatisfy({ $0.trainingVersion == TrainingVersion.current }) else {
      throw HeatsweepError(
        """
        \(edited.directory.path): \(problem). They are from a version of heatsweep with other defaults; \
        choose another directory with --output, or resume the stored study: heatsweep run \
        \(edited.directory.relativePath.shellWord)
        """)
    }
    let choice: String
    if changes.contains(where: { $0.hasPrefix("seed") }) {
      choice = "restore the \(changes.count == 1 ? "seed" : "settings"), or choose another directory with --output"
    } else if changes.contains(where: { $0.hasPrefix("data (") }) {
      choice = "to train on the images as they are now, choose another directory with --output"
    } else {
      let renaming = arms.count == 1 ? "give the arm a new name" : "give the arms new names"
      choice = "restore the settings, or \(renaming) to train them beside the old results"
    }
    return Conflict(changes: changes, message: "\(problem); \(choice)")
  }

  fileprivate var summary: String {
    let newCount = matching.storedNumbers.count { $0 == nil }
    let counts = [
      (newCount, "new"), (evaluations.count, "evaluated again"),
      (matching.omittedNumbers.count, "left out of the report, with their results kept"),
    ].filter { $0.0 > 0 }.map { "\($0) \($1)" }
    guard !counts.isEmpty else { return "the study file has changed: no trials are affected" }
    return "the study file has changed: \(edited.trials.count) trials, \(counts.joined(separator: ", "))"
  }

  fileprivate func apply() throws {
    let store = try StudyStore(stored)
    try removeDerivedFiles()
    // Before the store contains the edited study. Otherwise, results would lack the new metrics if this process was
    // killed in between.
    let checkpoints = try makeCheckpoints()
    if !evaluations.isEmpty { try store.retry(evaluations.map(\.storedNumber), checkpoints: checkpoints) }
    let plan = try JSONEncoder.stable.encode(updatedPlan())
    let sweep = try Sweep(
      name: edited.study.name, studyText: edited.sweep.studyText, resolvedStudy: edited.sweep.resolvedStudy,
      analysisPlan: plan, trials: edited.sweep.trials)
    try store.update(to: sweep, matching)
  }

  /// Checkpoints from which finished models are evaluated again, by the numbers of the stored trials. Models
  /// of another training version get none, and are trained again.
  private func makeCheckpoints() throws -> [Int: TrialFile] {
    var checkpoints: [Int: TrialFile] = [:]
    for evaluation in evaluations where evaluation.result.trainingVersion == TrainingVersion.current {
      let storedID = stored.allTrials[evaluation.storedNumber].id
      let trialDirectory = edited.directory.appending(path: "models").appending(path: storedID)
      do {
        let name = try Checkpoints(directory: trialDirectory).save(evaluation.result, of: evaluation.trial)
        let bytes = try Data(contentsOf: trialDirectory.appending(path: name), options: .mappedIfSafe)
        checkpoints[evaluation.storedNumber] = TrialFile(name: name, digest: blake2b(bytes), size: bytes.count)
      } catch let error as WeightsError {
        throw HeatsweepError(
          "\(error); since `evaluation` or `group` has changed, the weights are needed: restore them or the old setting"
        )
      }
    }
    return checkpoints
  }

  /// Removes the TensorBoard files, and what the hyperparameter search has stored, of trials that have changed.
  private func removeDerivedFiles() throws {
    var changedIDs = Set(matching.replacements.map(\.stored.id))
    for (new, old) in zip(edited.trials, storedTrials) {
      if let old, old.id != new.id { changedIDs.formUnion([old.id, new.id]) }
    }
    StudyDirectory.removeTensorBoardFiles(
      ofTrials: changedIDs.union(evaluations.map(\.trial.id)), in: edited.directory)
    var search = try SearchState(in: edited.directory)
    guard search.trials.keys.contains(where: changedIDs.contains) else { return }
    search.trials = search.trials.filter { !changedIDs.contains($0.key) }
    try search.write(to: edited.directory)
  }

  /// The plan of the edited study, with the comparisons that are added or removed although their results are known.
  private func updatedPlan() throws -> AnalysisPlan {
    func armKey(_ trial: Trial) -> [String] {
      [trial.experiment.name, trial.arm.name]
    }

    // The new name of each arm, by its old `armKey`.
    var newNames: [[String]: String] = [:]
    for (new, old) in zip(edited.trials, storedTrials) {
      if let old { newNames[armKey(old)] = new.arm.name }
    }
    // Decoding thousands of trials takes a second.
    let decoded = Dictionary(
      uniqueKeysWithValues: zip(matching.storedNumbers.compactMap(\.self), storedTrials.compactMap(\.self)))
    let trialsWithResults = stored.allTrials.filter { $0.result != nil }
    let armsWithResults = Set(
      try trialsWithResults.map { trial in
        let key = armKey(try decoded[trial.number] ?? Trial(payload: trial.plan.payload))
        return [key[0], newNames[key] ?? key[1]]
      })
    var plan = try JSONDecoder().decode(AnalysisPlan.self, from: stored.sweep.analysisPlan)
    plan.update(
      to: edited.study, newName: { experiment, arm in newNames[[experiment, arm]] ?? arm },
      hasResults: { experiment, arm in armsWithResults.contains([experiment, arm]) },
      time: Date().timeIntervalSince1970)
    return plan
  }
}
