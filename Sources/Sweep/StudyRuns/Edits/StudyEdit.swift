import Cluster
import Coordination
import Files
import Foundation
import Images
import Networks
import Studies
import Training
import TrialResults

/// The changes that an edit of a study file requires in the output directory of its last run.
struct StudyEdit {
  /// A trial that has the same training settings before and after the edit, so that its model is kept.
  private struct Match {
    let old: Trial
    let new: Trial

    /// The state and the result of `old`.
    let stored: StoredTrial
  }

  /// A finished model that is evaluated again, since `evaluation`, `data.positive` or `data.group` has changed.
  private typealias Reevaluation = (match: Match, result: TrialResult)

  private let stored: StoredStudy
  private let edited: StudyRun
  private let matching: TrialMatching
  private let matches: [Match]
  private let reevaluations: [Reevaluation]

  /// - Throws: `EditConflict` if the settings of an arm with results have changed; `HeatsweepError` for another study.
  init(of stored: StoredStudy, to edited: StudyRun) throws {
    self.stored = stored
    self.edited = edited
    let trials: [Trial]
    (trials, matching) = try edited.matchTrials(in: stored)
    matches = try Self.match(trials, in: stored, by: matching)
    // A study may be renamed, but then it must have a trial in common with the stored one.
    guard !matches.isEmpty || stored.sweep.name == edited.study.name else {
      throw HeatsweepError(
        """
        \(edited.directory.path): contains the results of another study, `\(stored.sweep.name)`; choose another \
        directory with --output
        """)
    }
    try matching.requireNoConflicts(between: stored, and: edited)
    reevaluations = try matches.compactMap(Self.reevaluation(of:))
  }

  /// Returns `nil` if the evaluation is unchanged, or if the trial has no model: it is unfinished, diverged or pruned.
  private static func reevaluation(of match: Match) throws -> Reevaluation? {
    guard !match.new.hasSameEvaluation(as: match.old), let json = match.stored.result else { return nil }
    let result = try JSONDecoder().decode(TrialResult.self, from: json)
    return result.hasModel ? (match, result) : nil
  }

  private static func match(_ trials: [Trial], in stored: StoredStudy, by matching: TrialMatching) throws -> [Match] {
    try parallelMap(trials.count) { [storedNumbers = matching.storedNumbers] index -> Match? in
      guard let number = storedNumbers[index] else { return nil }
      let previous = stored.allTrials[number]
      return Match(old: try stored.decodedTrial(previous), new: trials[index], stored: previous)
    }.compactMap(\.self)
  }

  var summary: String { ([trialSummary] + edited.study.experiments.compactMap(searchSummary)).joined(separator: ". ") }

  /// Returns how a refined search continues; `nil` for other experiments.
  private func searchSummary(of experiment: Experiment) -> String? {
    guard experiment.arms.count == 1, !experiment.arms[0].earlierStages.isEmpty else { return nil }
    let stage = experiment.arms[0].earlierStages.count
    let count = edited.trials.count { $0.experiment.name == experiment.name && $0.searchStage == stage }
    let kept = (experiment.trialsPerArm - count).counted("trial")
    let next = count > 0 ? ", and draws \(count) from the new ones" : "; to try the new ones, raise `trials_per_arm`"
    return "Experiment `\(experiment.name)` keeps \(kept) from its earlier ranges and choices\(next)"
  }

  private var trialSummary: String {
    let trialCount = matching.storedNumbers.count
    let retrainedCount = reevaluations.count { !Self.keepsModel($0) }
    let counts = [
      (count: trialCount - matches.count, label: "new"),
      (count: reevaluations.count - retrainedCount, label: "evaluated again"),
      (count: retrainedCount, label: "trained again"),
      (count: matching.omittedNumbers.count, label: "left out of the report, with their results kept"),
    ]
    let parts = counts.filter { $0.count > 0 }.map { "\($0.count) \($0.label)" }
    guard !parts.isEmpty else { return "the study file has changed: no trials are affected" }
    return "the study file has changed: \(trialCount.counted("trial")), \(parts.joined(separator: ", "))"
  }

  /// Changes the output directory. If this is interrupted, applying the same edit again completes it.
  func apply() throws {
    let store = try StudyStore(stored)
    // This fails if weights are missing, so it precedes all removals.
    let checkpoints = try makeCheckpoints()
    removeStaleTensorBoardFiles()
    // Trials are requeued before the study is replaced, or a crash in between would leave results without the new
    // metrics.
    if !reevaluations.isEmpty {
      try store.retry(reevaluations.map(\.match.stored.number), checkpoints: checkpoints, needsEvaluation: true)
    }
    let plan = try JSONEncoder.stable.encode(updatedAnalysisPlan())
    let serializedStudy = try Sweep(
      name: edited.study.name, studyText: edited.sweep.studyText, resolvedStudy: edited.sweep.resolvedStudy,
      analysisPlan: plan, trials: edited.sweep.trials)
    try store.update(to: serializedStudy, matching)
  }

  /// A model is trained again if it is from another version of the training code, or if another score chose its epoch.
  private static func keepsModel(_ reevaluation: Reevaluation) -> Bool {
    let (match, result) = reevaluation
    let mayCompareEpochs = match.new.arm.comparesEpochs || result.testedEpoch != result.epochs.count
    return result.trainingVersion == TrainingVersion.current
      && (!mayCompareEpochs || match.new.experiment.hasSameValidationScore(as: match.old.experiment))
  }

  /// Writes the checkpoints from which finished models are evaluated again, and returns them by stored trial number.
  private func makeCheckpoints() throws -> [Int: TrialFile] {
    var checkpoints: [Int: TrialFile] = [:]
    for (match, result) in reevaluations where Self.keepsModel((match, result)) {
      do {
        checkpoints[match.stored.number] = try edited.saveCheckpoint(of: result, for: match.new, id: match.stored.id)
      } catch let error as WeightsError {
        throw HeatsweepError("\(error); restore the weights file, or revert the edit of `evaluation` or `data`")
      }
    }
    return checkpoints
  }

  /// Removes the TensorBoard files of the trials that are replaced or renamed.
  private func removeStaleTensorBoardFiles() {
    let renamedIDs = matches.filter { $0.old.id != $0.new.id }.flatMap { [$0.old.id, $0.new.id] }
    let changedIDs = Set(matching.replacements.map(\.stored.id) + renamedIDs)
    OutputEntry.removeTensorBoardFiles(
      ofTrials: changedIDs.union(reevaluations.map(\.match.new.id)), in: edited.directory)
    // A refined search may vary further settings, which the table and all runs need. They are written again.
    if matches.contains(where: { $0.new.searchStage != nil }) {
      OutputEntry.removeTensorBoardFiles(ofTrials: matches.map(\.new.id), in: edited.directory)
      OutputEntry.removeTensorBoardTable(in: edited.directory)
    }
  }

  /// Returns the new analysis plan, in which comparisons changed after results existed are post hoc.
  private func updatedAnalysisPlan() throws -> AnalysisPlan {
    let newIDs = Dictionary(matches.map { ($0.old.armID, $0.new.armID) }) { _, last in last }
    var armsWithResults: Set<ArmID> = []
    for trial in stored.allTrials where trial.result != nil {
      var id = try stored.decodedTrial(trial).armID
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
  package func hasSameEvaluation(as other: Trial) -> Bool {
    experiment.resolvedEvaluation == other.experiment.resolvedEvaluation
      && experiment.comparesModelsByRobustness == other.experiment.comparesModelsByRobustness
      && experiment.source.format.positiveClass == other.experiment.source.format.positiveClass
      && experiment.source.customDataset?.group?.digest == other.experiment.source.customDataset?.group?.digest
  }
}
