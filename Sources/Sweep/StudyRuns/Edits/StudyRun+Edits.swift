import Cluster
import Coordination
import Foundation
import Studies

extension StudyRun {
  /// Applies the edits of the study file since the last run to the output directory, which must be locked. If the
  /// process is killed meanwhile, the next run finishes the changes.
  /// - Returns: a summary of the changes; `nil` if the study is unchanged.
  /// - Throws: `HeatsweepError` unless the study has only grown.
  package func applyEdits() throws -> String? {
    // Read errors are ignored here, since the coordinator reports them when it opens the directory.
    guard let header = try? StoreHeader(directory: directory) else { return nil }
    guard differs(from: header) else {
      try updateFinalTrials()
      return nil
    }
    guard let stored = try? StoredStudy(directory: directory) else { return nil }
    try requireOnlyGrowth()
    let edit = try StudyEdit(of: stored, to: self)
    try edit.apply()
    return hasMovedFiles ? "the files of the study were moved, and are unchanged" : edit.summary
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
    return trial.state == .done || (trial.state == .cancelled && lastingReasons.contains(trial.failureReason))
  }

  private func differs(from old: StoreHeader) -> Bool {
    old.fingerprint != sweep.fingerprint || old.studyText != sweep.studyText || old.resolvedStudy != sweep.resolvedStudy
  }
}
