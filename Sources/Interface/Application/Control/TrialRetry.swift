import Cluster
import Coordination
import Files
import Foundation
import StudyRuns

/// Finished trials that a user wants to train again.
package enum TrialRetry {
  case failed

  /// The trials with these IDs or numbers.
  case trials([String])

  /// Requeues the trials, which the next run of the study then trains.
  package func requeue(in directory: URL) throws {
    let lock = try StudyStore.lock(directory)
    defer { withExtendedLifetime(lock) {} }
    let study = try StudyDirectory(directory)
    try study.retry(selectedTrials(of: study))
  }

  func selectedTrials(of study: StudyDirectory) throws -> [StoredTrial] {
    let name = study.url.relativePath
    switch self {
    case .failed:
      let failed = study.storedTrials.filter { $0.state == .failed }
      guard !failed.isEmpty else { throw HeatsweepError("\(name): has no failed trials") }
      return failed
    case .trials(let ids):
      return try ids.map { id in
        let trial = study.storedTrials[try study.trial(id).trial.number]
        guard trial.state.isFinal else {
          throw HeatsweepError("\(name): the trial '\(id)' is not finished; run: heatsweep run \(name.shellWord)")
        }
        return trial
      }
    }
  }
}
