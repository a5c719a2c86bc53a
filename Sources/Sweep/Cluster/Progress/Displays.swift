import Coordination
import Documents
import Foundation

/// Observes the events of a study. Called on the coordinator's thread, so methods must return quickly.
public protocol StudyObserver: AnyObject {
  /// - Parameter status: includes the event.
  func handle(_ event: Event, status: StudyStatus)

  /// Called several times per second.
  func refresh(_ status: StudyStatus)

  /// Returns and clears messages for the user.
  func dequeueNotices() -> [String]
}

extension StudyObserver {
  public func refresh(_ status: StudyStatus) {}

  public func dequeueNotices() -> [String] { [] }
}

/// For standard error: live lines on a terminal, plain lines otherwise.
public func makeDisplay() -> any StudyObserver {
  guard isTerminal(STDERR_FILENO) else { return PlainDisplay() }
  return TerminalDisplay(hasColor: ProcessInfo.processInfo.environment["NO_COLOR", default: ""].isEmpty)
}

extension StudyStatus {
  /// `nil` for events that only live displays show.
  func line(for event: Event) -> String? {
    let worker = event.worker ?? ""
    let trial = event.trial ?? ""
    let reason = event.reason ?? ""
    let count = "\(trials.finished)/\(trials.planned)"
    switch event.kind {
    case .began:
      return "\(study): \(trials.planned.counted("trial"))"
        + (trials.finished > 0 ? ", \(trials.finished) already finished" : "")
    case .finished:
      let left = isComplete ? "" : secondsLeft.map { ", \($0.formattedDuration) left" } ?? ""
      return
        """
        \(trial) \(event.isDiverged == true ? "diverged" : "done") in \((event.seconds ?? 0).formattedDuration) on \
        \(worker) (\(count)\(left))
        """
    case .failed:
      return "\(trial) failed on \(worker): \(reason)"
        + (event.isFinal == true ? "; not retried (\(count))" : "; retrying")
    // Losing an idle worker affects no trial.
    case .lost: return event.trial.map { "lost \(worker) (\(reason)); requeued \($0)" }
    case .rejected: return "\(worker) was rejected: \(reason)"
    // The result was compared with the results of other hosts, and the reason names the hosts that differ.
    case .resultMismatch where event.isFinal != nil: return "WARNING: \(trial): \(reason)"
    case .resultMismatch:
      return "WARNING: \(worker) returned a different result for \(trial); both are stored. "
        + "A trial must give the same result on every machine"
    case .quarantined where event.isFinal == true:
      return "\(event.host ?? "") gets no more trials, and other hosts replace its results: \(reason)"
    case .quarantined:
      return
        """
        \(event.host ?? "") gets no trials for a while: several failed there and none succeeded. Last failure: \(reason)
        """
    case .workerFault: return "\(worker) stopped: \(reason)"
    case .assigned: return event.reason.map { "\(trial) is also assigned to \(worker): \($0)" }
    case .reattached: return "\(trial) resumed on its previous worker"
    case .hostChanged: return hosts?.first { $0.name == event.host }?.line(at: event.time)
    case .notice: return reason
    // The error is printed last, by the command.
    case .ended where event.reason != nil: return nil
    case .ended:
      var line = "\(count) trials finished"
      if trials.diverged > 0 { line += ", \(trials.diverged) diverged" }
      if trials.failed > 0 { line += ", \(trials.failed) failed" }
      return line + ", in \((event.seconds ?? 0).formattedDuration)"
    case .joined, .suspect, .recovered, .left, .progressed, .requeued, .stopped, .verifying, .verified, .duplicate,
      .complete:
      return nil
    }
  }
}

/// A line per important event, for logs and pipes. Until a worker trains, which may take minutes, also a line every ten
/// seconds about the images or features that it prepares.
public final class PlainDisplay: StudyObserver {
  private let write: (String) -> Void
  private var latestOutput = 0.0

  package init(write: @escaping (String) -> Void = { writeToStandardError($0 + "\n") }) { self.write = write }

  public func handle(_ event: Event, status: StudyStatus) {
    guard let line = status.line(for: event) else { return }
    write(line)
    latestOutput = status.time
  }

  public func refresh(_ status: StudyStatus) {
    let workers = status.workers.filter { $0.trial != nil }
    // The minimum is not `waiting for ...` if another worker is preparing the same.
    guard status.time - latestOutput >= 10, workers.allSatisfy({ ($0.fraction ?? 0) == 0 }),
      let description = workers.compactMap(\.description).min()
    else { return }
    write(description)
    latestOutput = status.time
  }
}

/// A live line per worker and a line for the study. Events scroll by above them.
public final class TerminalDisplay: StudyObserver {
  private var screen: Screen

  package init(
    hasColor: Bool, size: @escaping () -> (columns: Int, rows: Int) = { terminalSize(of: STDERR_FILENO) },
    write: @escaping (String) -> Void = writeToStandardError
  ) {
    screen = Screen(size: size, write: write) { line in
      guard hasColor else { return line }
      // Yellow for silent workers, dim for other lines.
      return line.hasSuffix("(silent)") ? "\u{1B}[33m\(line)\u{1B}[0m" : "\u{1B}[2m\(line)\u{1B}[0m"
    }
  }

  public func handle(_ event: Event, status: StudyStatus) {
    guard let line = status.line(for: event) else { return }
    screen.draw(event.kind == .ended ? [] : lines(status), above: [line])
  }

  public func refresh(_ status: StudyStatus) { screen.draw(lines(status)) }

  private func lines(_ status: StudyStatus) -> [String] {
    var workers = status.workers.map { worker in
      [
        worker.name, worker.trial ?? "waiting", worker.trial == nil ? "" : progressBar(worker.fraction ?? 0),
        worker.description ?? "", worker.trialsPerHour.map { "\((3600 / $0).formattedDuration)/trial" } ?? "",
        worker.isSilent ? "(silent)" : "",
      ]
    }
    // On a narrow terminal, omits the time per trial and the description, instead of cutting off their units.
    let columns = screen.size().columns
    for column in [4, 3] where TextTable(workers, textColumns: .max).lines.contains(where: { $0.count >= columns }) {
      for row in workers.indices { workers[row][column] = "" }
    }
    // Running hosts are represented by their workers.
    let hostLines = (status.hosts ?? []).filter { !$0.isRunning }.map { $0.line(at: status.time) }
    let hostCount = status.hosts.map { hosts in "  \(hosts.count { $0.isRunning }) of \(hosts.count) hosts" } ?? ""
    let finished = status.trials.finished
    let planned = status.trials.planned
    let left = status.secondsLeft.map { "\($0.formattedDuration) left" } ?? "estimating time left"
    let total =
      """
      \(finished)/\(planned) trials  \(progressBar(planned > 0 ? Double(finished) / Double(planned) : 1))  \
      \(left)\(hostCount)
      """
    return screen.fitted(TextTable(workers, textColumns: .max).lines + hostLines, noun: "workers", footer: [total])
  }

  private func progressBar(_ fraction: Double) -> String {
    let full = Int((min(max(fraction, 0), 1) * 10).rounded(.down))
    let percent = "\(Int((fraction * 100).rounded(.down)))%"
    return "[" + String(repeating: "#", count: full) + String(repeating: "-", count: 10 - full) + "] "
      + String(repeating: " ", count: max(0, 4 - percent.count)) + percent
  }
}
