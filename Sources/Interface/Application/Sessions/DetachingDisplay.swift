import Cluster
import Coordination
import Launchers
import Logging
import Terminal

/// Shows the beginning of a study with `--detach`, and leaves the terminal once all its hosts have answered. So the
/// user sees which hosts cannot be used, and the next command finds the workers running.
final class DetachingDisplay: StudyObserver {
  /// The longest wait for the hosts, in seconds. A host with a slow connection or a hanging disk must not keep the
  /// terminal.
  private static let maxDelay = 120.0

  private let launcher: SSHLauncher?
  private let leaveTerminal: () throws -> Void
  private let display = PlainDisplay()
  private var hasLeft = false

  init(launcher: SSHLauncher?, leaveTerminal: @escaping () throws -> Void) {
    self.launcher = launcher
    self.leaveTerminal = leaveTerminal
  }

  func handle(_ event: Event, status: StudyStatus) {
    if !hasLeft { display.handle(event, status: status) }
    if event == .complete { leave() }
  }

  func refresh(_ status: StudyStatus) {
    // If no host can run workers, the study is about to end with an error, which the terminal should get.
    let isReady = launcher.map { $0.haveHostsAnswered && $0.failure == nil } ?? true
    if isReady || status.elapsedSeconds ?? 0 >= Self.maxDelay { leave() }
  }

  private func leave() {
    guard !hasLeft else { return }
    hasLeft = true
    do {
      try leaveTerminal()
    } catch {
      Logger.console.warning("\(error); staying in the foreground")
    }
  }
}
