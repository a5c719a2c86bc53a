import Coordination

/// Observes workers for a coordinator. Used only on the coordinator's thread, so no method may block.
package protocol WorkerMonitor: AnyObject {
  /// Returns the events since the last call. A launcher also starts workers. Called several times per second.
  func poll(at now: Duration) throws -> [LauncherEvent]

  /// The reason why no more workers can be started; `nil` if workers can be started, or if none were requested.
  var failure: String? { get }
}

/// A monitor that starts, restarts and stops its workers itself, instead of leaving that to a batch system.
package protocol Launcher: WorkerMonitor {
  /// - Parameter endpoint: the coordinator's endpoint with its actual port.
  func start(endpoint: String) throws

  /// Starts no more workers, and stops those on other machines. If all trials are finished, files there are no longer
  /// needed. `poll` must be called until `isRunning` is false.
  func stop(isComplete: Bool, at now: Duration)

  /// Kills the launcher's remaining processes on this machine.
  func kill()

  /// Handles an event of the study. The launcher stops restarting a worker only if it keeps exiting before it gets a
  /// trial.
  /// - Parameter status: includes the event.
  func handle(_ event: Event, status: StudyStatus)

  var isRunning: Bool { get }
  var hasWorkers: Bool { get }
}

package enum LauncherEvent {
  /// `crash` describes a crash that the worker's trial caused; `nil` if the process was killed or exited by itself.
  case workerExited(PeerIdentity, description: String, crash: String?)

  /// No process with this worker's name is left from the time of earlier coordinators.
  case previousRunWorkerExited(name: String)

  /// The names of the keys whose workers must get no trials have changed.
  case excludedKeysChanged(Set<String>)

  case notification(Event)
}
