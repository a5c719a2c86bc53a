/// A command for the `HostAgent`, which supervises a host's workers. Its raw value is a line of the agent's input.
package enum AgentCommand: String {
  /// Stop the workers, and keep their files.
  case stop

  /// Stop the workers and remove their files, since the study is complete or the host was removed from the host file.
  case stopAndCleanUp = "finish"

  /// Reset the failure counts of the workers. It is sent when a worker of the host gets a trial.
  case resetFailures = "reset-failures"

  /// Trials wait for a worker, which is assumed at first, or no longer do; see `MachineShares.Demand`. One of these is
  /// repeated every `heartbeatInterval`.
  case trialsPending = "trials-pending"
  case noTrialsPending = "no-trials-pending"

  /// sshd may take hours to notice that the coordinator's machine is gone, so the agent listens for a heartbeat.
  static let heartbeatInterval = Duration.seconds(10)
}
