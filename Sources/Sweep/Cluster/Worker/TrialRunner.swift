import Coordination
import Foundation

/// Trains trials in a worker process. The other modules of the cluster do not depend on how training works.
package protocol TrialRunner: Sendable {
  /// Runs a trial, and is called on a separate thread. It resumes from the latest checkpoint in `trial.directory`, if
  /// any. Any error counts as a failure of the trial, except `CancellationError`, `WorkerFault` and errors caused by a
  /// full disk.
  func run(_ trial: TrialSession) throws -> TrialOutcome
}

package struct TrialOutcome: Sendable {
  package var payload: Data

  /// The part of the result that is equal in every run, which excludes times.
  package var reproducible: Data

  package var kind: ResultKind

  /// Names of files in `TrialSession.stagingDirectory`, which are stored with the result.
  package var outputFiles: [String]

  package init(payload: Data, reproducible: Data, kind: ResultKind, outputFiles: [String] = []) {
    self.payload = payload
    self.reproducible = reproducible
    self.kind = kind
    self.outputFiles = outputFiles
  }
}
