import Foundation
import Processes

/// The reason why a worker's process has ended, as its launcher learns it from the exit status.
package enum WorkerEnding: Sendable, Equatable {
  /// The coordinator has told it to exit, or has been silent for a long time.
  case dismissed

  /// It has made room for another study (`Worker.yieldSignal`), or for the owner of the machine (`HostPause`).
  case yielded

  /// Somebody has sent it a signal, or its exit status is unknown.
  case killed

  case diskFull

  /// It has crashed, or exited with an error.
  case failed

  /// The exit codes by which the workers of a launcher report these reasons.
  package static let (yieldedCode, diskFullCode): (Int32, Int32) = (80, EX_CANTCREAT)

  /// The exit code after a fault that another process may not have. Kubernetes replaces such a pod.
  package static let faultCode = EX_UNAVAILABLE

  init(_ status: ExitStatus?) {
    self =
      switch status {
      case .exited(0), .exited(EX_TEMPFAIL): .dismissed
      case .exited(Self.yieldedCode): .yielded
      case .exited(Self.diskFullCode): .diskFull
      case .exited: .failed
      case .signalled, nil: .killed
      }
  }
}
