/// The state of a study. `status`, `list`, `--on-finish`, the live page and Python call it by the same name.
package enum StudyState: String, Codable, Sendable, CaseIterable {
  /// The coordinator is a job of a batch system, and has not begun yet, or not again. On Kubernetes, the
  /// study may also wait for its workers, or for a copy to or from its volume.
  case queued

  case running

  /// Every trial has a result.
  case complete

  /// Trials were cancelled, by a time limit or on request. All others have a result.
  case incomplete

  /// Trials have failed, or an error has ended the study.
  case failed

  /// The study was stopped on request, with trials left.
  case stopped

  /// The coordinator has not ended in an orderly way: it has crashed, was killed, or its machine has failed.
  case died

  /// The state of a study whose coordinator has ended in an orderly way, without an error.
  package init(endedWith trials: StudyStatus.TrialCounts) {
    self =
      if trials.finished < trials.planned {
        .stopped
      } else if trials.failed > 0 {
        .failed
      } else if trials.cancelled > 0 {
        .incomplete
      } else {
        .complete
      }
  }

  /// The exit code of the command that has run the study; `nil` if it has not exited by itself.
  package var exitCode: Int32? {
    switch self {
    case .queued, .running, .died: nil
    case .complete: 0
    case .failed: 1
    case .incomplete: 3
    case .stopped: 130
    }
  }
}
