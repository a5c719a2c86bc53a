import Foundation

/// A line of a `HostAgent`'s standard output, as JSON. `worker` is the worker's number in the configuration.
package enum AgentReport: Codable, Equatable {
  /// The host's availability has changed.
  case availability(HostAvailability)

  /// A worker is running. It may have been running before the agent was started.
  case started(worker: Int)

  /// A worker is not running. It is identified by name, since the configuration may no longer contain it. `identity` is
  /// the `PeerIdentity` of the last process that an earlier agent started for it, if known.
  case absent(name: String, identity: String?)

  case log(worker: Int, bytes: Data)

  /// A worker has exited. `WorkerSlot.ExitReport` documents the values from `identity` to `isClean`.
  case exited(worker: Int, identity: String, description: String, crash: String?, isClean: Bool, willRestart: Bool)

  /// The workers keep running, but cannot connect to the coordinator's endpoint.
  case unreachable(reason: String)

  /// The maximum length of a line in bytes, so that a host cannot exhaust the memory of the coordinator's machine.
  static let maxLineLength = 131_072
}
