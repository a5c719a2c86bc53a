import Foundation
import Processes

/// A running `SSHCommand`. If it has a tunnel, it gets time to cancel its forwarding before it is killed.
final class SSHProcess {
  /// The time between SIGTERM and SIGKILL, which is used up only if a master does not answer.
  private static let gracePeriod = Duration.seconds(4)

  let pipes: PipedProcess
  private let hasTunnel: Bool
  private var killTime: ContinuousClock.Instant?

  init(_ command: [String], for host: HostSettings, hasTunnel: Bool = false) throws {
    pipes = try PipedProcess(
      command, environment: host.isLocal ? [:] : JumpHostShell.environment(), startsNewSession: true)
    self.hasTunnel = hasTunnel
  }

  deinit {
    end()
    while let killTime, .now < killTime, pipes.exitStatus == nil {
      usleep(5_000)
      _ = pipes.read()
    }
  }

  /// Begins to end the process, without waiting for it.
  func end() {
    guard hasTunnel else { return pipes.kill() }
    guard killTime == nil, pipes.exitStatus == nil else { return }
    killTime = .now + Self.gracePeriod
    kill(-pipes.pid, SIGTERM)
  }

  /// Flushes the pending input, kills the process if its grace period is over, and returns its new output.
  func poll() -> Data {
    pipes.write()
    if let killTime, .now >= killTime { pipes.kill() }
    return pipes.read()
  }
}
