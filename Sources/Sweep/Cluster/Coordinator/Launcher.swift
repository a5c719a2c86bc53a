import Coordination

/// Starts and restarts workers for a coordinator. Used only on the coordinator's thread, so no method may block.
package protocol Launcher: AnyObject {
  /// - Parameter endpoint: the coordinator's endpoint with its actual port.
  func start(endpoint: String) throws

  /// Starts workers that are due, and returns the events since the last call. Called several times per second.
  func poll(at now: Duration) throws -> [LauncherEvent]

  /// Starts no more workers, and stops those on other machines. If all trials are finished, files there are no longer
  /// needed. `poll` must be called until `isRunning` is false.
  func stop(isComplete: Bool, at now: Duration)

  /// Kills the launcher's remaining processes on this machine.
  func kill()

  /// Handles an event of the study. The launcher stops restarting a worker only if it keeps exiting before it gets a
  /// trial.
  func handle(_ event: Event)

  var isRunning: Bool { get }

  /// The reason why no more workers can be started; `nil` if workers can be started, or if none were requested.
  var failure: String? { get }

  var hasWorkers: Bool { get }

  /// Whether workers on other machines may wait for the next coordinator if this one gets SIGTERM.
  var keepsWorkersOnTermination: Bool { get }
}

package enum LauncherEvent {
  /// `crash` describes a crash that the worker's trial caused; `nil` if the process was killed or exited by itself.
  case workerExited(PeerIdentity, description: String, crash: String?)

  /// No process with this worker's name is left from the time of earlier coordinators.
  case formerWorkerEnded(name: String)

  case notification(Event)
}

/// The defaults suit a launcher whose workers are started and stopped by a batch system.
extension Launcher {
  package var hasWorkers: Bool { true }
  package var keepsWorkersOnTermination: Bool { true }
  package var isRunning: Bool { false }
  package func start(endpoint: String) {}
  package func stop(isComplete: Bool, at now: Duration) {}
  package func kill() {}
  package func handle(_ event: Event) {}
}
