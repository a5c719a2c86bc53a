import Foundation

/// An action that `HostStateMachine` requests. A new ssh process replaces the previous one, if that still runs.
package enum HostAction: Equatable {
  /// Start an ssh process that collects the `HostFacts`, or copies the executable to the host.
  case runPreflightCheck, copyExecutable

  /// Start an ssh process that runs the agent. Without a route, the agent only stops workers.
  case startAgent(CoordinatorRoute?, workers: Int)

  case send(AgentCommand)
  case kill
  case log(worker: Int, Data)

  /// A worker has exited without being told to; see `WorkerSlot.ExitReport`.
  case workerExited(identity: String, description: String, crash: String?)

  /// A worker is not running; see `AgentReport.absent`.
  case workerNotRunning(name: String, identity: String?)

  case notify(String)
  case statusChanged
}
