import Cluster
import Coordination
import Files
import Foundation
import Studies
import Training
import TrialResults

extension StudyRun {
  /// Applies the edits of the study file since the last run to the output directory, which must be locked. If the
  /// process is killed meanwhile, the next run finishes the changes.
  /// - Returns: a summary of the changes; `nil` if the study is unchanged.
  /// - Throws: `HeatsweepError` if the directory contains another study, `EditConflict` if the settings of an arm
  ///   with results have changed.
  package func applyEdits() throws -> String? {
    // Read errors are ignored here, since the coordinator reports them when it opens the directory.
    guard let header = try? StoreHeader(directory: directory) else { return nil }
    guard differs(from: header) else {
      try updateFinalTrials()
      return nil
    }
    guard let stored = try? StoredStudy(directory: directory) else { return nil }
    try requireSameImageLimit(as: try StudyDirectory.study(of: header, in: directory))
    let edit = try StudyEdit(of: stored, to: self)
    try edit.apply()
    return hasMovedFiles ? "the files of the study were moved, and are unchanged" : edit.summary
  }

  /// Writes the checkpoint from which a finished model is evaluated again.
  /// - Parameter id: the ID under which the trial is stored.
  /// - Throws: `WeightsError` if the model's file is missing or damaged.
  func saveCheckpoint(of result: TrialResult, for planned: Trial, id: String) throws -> TrialFile {
    let trial = result.sampledValues.flatMap { study.applying($0, to: planned) }
    let folder = OutputEntry.modelDirectory(ofTrial: id, in: directory)
    let name = try Checkpoints(directory: folder).save(result, of: trial ?? planned)
    let bytes = try Data(contentsOf: folder.appending(path: name), options: .mappedIfSafe)
    return TrialFile(name: name, digest: blake2b(bytes), size: bytes.count)
  }

  /// Whether the stored study is identical to this one.
  package var isStored: Bool { (try? StoreHeader(directory: directory)).map { !differs(from: $0) } ?? false }

  /// Whether the stored study is identical to this one, has run to its end, and leaves this run nothing to train.
  package func hasEnded() throws -> Bool {
    guard isStored else { return false }
    let status = try StudyDirectory.status(of: directory)
    // Cancelling the last trials of a stopped study does not end it. The next run does.
    let lastState = try StoreHeader(directory: directory).lastRunState
    guard status.state == .complete || (status.state == .incomplete && lastState == .incomplete) else { return false }
    return try StoredStudy(directory: directory).trials.allSatisfy(isSettled)
  }

  /// Returns whether this run leaves a trial as it is.
  func isSettled(_ trial: StoredTrial) -> Bool {
    let lastingReasons: [String?] = timeLimits.lastingCauses.map(\.description)
    return trial.state == .done || leavesToOtherShard(trial.number, stored: trial)
      || (trial.state == .cancelled && lastingReasons.contains(trial.failureReason))
  }

  private func differs(from old: StoreHeader) -> Bool {
    old.fingerprint != sweep.fingerprint || old.studyText != sweep.studyText || old.resolvedStudy != sweep.resolvedStudy
  }

  /// Throws if the output directory contains results with another value of `--images`, the option that limits the
  /// number of images per split. Such results are not comparable. `StudyEdit` checks studies with another name.
  private func requireSameImageLimit(as storedStudy: Study) throws {
    guard storedStudy.name == study.name, storedStudy.subset?.imagesPerSplit != study.subset?.imagesPerSplit
    else { return }
    let found = storedStudy.subset.map { "a subset (\($0.description))" } ?? "the full study"
    let expected = study.subset?.description ?? "the full study"
    throw HeatsweepError(
      "\(directory.path): contains results of \(found), not of \(expected); choose another directory with --output")
  }
}
