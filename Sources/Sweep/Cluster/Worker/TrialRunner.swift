import Foundation

/// Trains trials in a worker process. The other modules of the cluster do not depend on how training works.
public protocol TrialRunner: Sendable {
  /// Called on a separate thread. Resumes from the latest checkpoint in `trial.directory`, if any. Any error counts as
  /// a failure of the trial, except `CancellationError`, `WorkerFault` and errors caused by a full disk.
  func run(_ trial: TrialSession) throws -> TrialOutcome
}

public struct TrialOutcome: Sendable {
  public var payload: Data

  /// Without times.
  public var reproducible: Data

  /// A result, not a failure.
  public var isDiverged: Bool

  /// Names of files in `TrialSession.artifactDirectory`, which are stored with the result.
  public var artifacts: [String]

  public init(payload: Data, reproducible: Data, isDiverged: Bool, artifacts: [String] = []) {
    self.payload = payload
    self.reproducible = reproducible
    self.isDiverged = isDiverged
    self.artifacts = artifacts
  }
}

/// A problem of the worker's machine, not of the trial. The worker returns the trial and exits.
public struct WorkerFault: Error, CustomStringConvertible {
  public let description: String

  public init(_ description: String) {
    self.description = description
  }
}
