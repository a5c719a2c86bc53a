import Cluster
import Coordination
import Files
import Foundation
import Launchers
import StudyRuns

/// Finished trials that a user wants to train again.
package enum TrialRetry {
  case failed

  /// The trials with these IDs or numbers.
  case trials([String])

  /// Downloads any results that are still on Kubernetes, and requeues the trials without starting the study.
  package func requeueForLaterRun(in directory: URL) throws {
    // Results that are downloaded from Kubernetes later would overwrite the change. Slurm shares the directory.
    let jobs = KubernetesJobs(directory: directory)
    if jobs.isSubmitted { try jobs.cleanUpPreviousSubmission() }
    try requeue(in: directory)
  }

  /// Requeues the trials for the next run of the study. They keep their results until they have new ones.
  func requeue(in directory: URL) throws {
    // The lock would change a directory that this version cannot continue.
    try StoreHeader(directory: directory).removedFeatures.requireNone()
    let lock = try StudyStore.lock(directory)
    defer { withExtendedLifetime(lock) {} }
    let study = try StudyDirectory(directory)
    let trials = try selectedTrials(of: study)
    try StudyStore(directory: directory, sweep: study.stored.sweep).retry(trials.map(\.number))
    OutputEntry.removeTensorBoardFiles(ofTrials: trials.map(\.id), in: directory)
  }

  func selectedTrials(of study: StudyDirectory) throws -> [StoredTrial] {
    let path = study.url.relativePath
    switch self {
    case .failed:
      let failed = study.stored.trials.filter { $0.state == .failed }
      guard !failed.isEmpty else { throw HeatsweepError("\(path): has no failed trials") }
      return failed
    case .trials(let ids):
      return try ids.map { id in
        let trial = try study.storedTrial(id)
        guard trial.state.isFinal else {
          throw HeatsweepError("\(path): the trial '\(id)' is not finished; run: heatsweep run \(path.shellWord)")
        }
        return trial
      }
    }
  }
}
