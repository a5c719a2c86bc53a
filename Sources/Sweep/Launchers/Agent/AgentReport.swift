import Foundation

/// A line of a `HostAgent`'s standard output, as JSON. `worker` is the worker's number in the configuration.
package enum AgentReport: Codable, Equatable {
  /// The host's availability or its number of workers has changed. The first one shows that the agent has started.
  case state(HostAvailability, workerCount: Int)

  /// A worker is not running. It is identified by name, since the configuration may no longer contain it. `identity` is
  /// the `PeerIdentity` of the last process that an earlier agent started for it, if known.
  case absent(name: String, identity: String?)

  case log(worker: Int, bytes: Data)

  /// A line for the user about the device or the number of the workers.
  case notice(String)

  /// A worker has exited without being told to; see `WorkerSlot.ExitReport`.
  case exited(identity: String, description: String, crash: String?)

  /// The workers were stopped as requested, and the agent exits.
  case stopped

  /// The same, and the study's files were removed.
  case cleanedUp

  /// The workers keep running, but cannot connect to the coordinator's endpoint.
  case unreachable(reason: String)

  /// The maximum length of a line in bytes, so that a host cannot exhaust the memory of the coordinator's machine.
  static let maxLineLength = 131_072
}
