import Cluster
import Coordination
import Foundation
import Launchers
import Logging
import Processes
import Terminal

/// Shows the events of a study with `--detach`, and detaches from the terminal once each host has connected or failed.
/// So the user sees which hosts cannot be used, and the next command finds the workers running.
final class DetachingDisplay: StudyObserver {
  /// The longest wait for the hosts, in seconds. A slow connection or a hung disk must not block the terminal.
  private static let maxDelay = 120.0

  private let directory: URL
  private let launcher: SSHLauncher?
  private let display = PlainDisplay()
  private var isDetached = false

  init(directory: URL, launcher: SSHLauncher?) {
    self.directory = directory
    self.launcher = launcher
  }

  func handle(_ event: Event, status: StudyStatus) {
    if !isDetached { display.handle(event, status: status) }
    if event == .complete { detach() }
  }

  func refresh(_ status: StudyStatus) {
    guard !isDetached else { return }
    guard let launcher else { return detach() }
    // Without workers, the study may be about to end with an error, which the user should see.
    let isReady = launcher.haveAllHostsReported && (launcher.hasPausedHost || !status.workers.isEmpty)
    guard isReady || (status.elapsedSeconds ?? 0) >= Self.maxDelay else { return }
    if status.workers.isEmpty { Logger.console.warning("no worker is running yet; the study waits for its hosts") }
    detach()
  }

  private func detach() {
    guard !isDetached else { return }
    isDetached = true
    Logger.console.info(
      "running in the background as process \(getpid())\n\(CommandHints.backgroundCommands(for: directory))")
    do {
      try BackgroundProcess.leaveTerminal(log: StudyLogs(of: directory).studyPath)
    } catch {
      Logger.console.warning("\(error); staying in the foreground")
    }
  }
}
