import Coordination
import Documents
import Foundation

/// Observes the events of a study. Called on the coordinator's thread, so methods must return quickly.
package protocol StudyObserver: AnyObject {
  /// - Parameter status: includes the event.
  func handle(_ event: Event, status: StudyStatus)

  /// Updates the display. It is called several times per second.
  func refresh(_ status: StudyStatus)

  /// Returns and clears messages for the user.
  func dequeueNotices() -> [String]
}

extension StudyObserver {
  package func refresh(_ status: StudyStatus) {}

  package func dequeueNotices() -> [String] {
    []
  }
}

/// Returns the display for standard error: live lines on a terminal, plain lines otherwise.
package func makeDisplay() -> any StudyObserver {
  guard isTerminal(STDERR_FILENO) else { return PlainDisplay() }
  return TerminalDisplay(hasColor: ProcessInfo.processInfo.environment["NO_COLOR", default: ""].isEmpty)
}

extension StudyStatus {
  /// Returns the line for an event; `nil` for events that only live displays show.
  func line(for event: Event) -> String? {
    let count = "\(trials.finished)/\(trials.planned)"
    switch event {
    case .began:
      let finished = trials.finished > 0 ? ", \(trials.finished) already finished" : ""
      return "\(study): \(trials.planned.counted("trial"))\(finished)"
    case .ended(let seconds, error: nil):
      var line = "\(trials.fraction) trials finished"
      if let pruned = trials.pruned { line += ", \(pruned) pruned" }
      if trials.diverged > 0 { line += ", \(trials.diverged) diverged" }
      return line + "\(trials.losses), in \(seconds.formattedDuration)"
    case .ended:
      // The error is printed last, by the command.
      return nil
    case .notice(let text):
      return text
    case .rejected(let worker, let reason):
      return "\(worker.name) was rejected: \(reason)"
    case .lost(let worker, let attempt, let reason):
      // Losing an idle worker affects no trial.
      return attempt.map { "lost \(worker.name) (\(reason)); requeued \($0.trialID)" }
    case .workerFault(let worker, let reason):
      return "\(worker.name) stopped: \(reason)"
    case .assigned(let attempt, let worker, let backupReason):
      return backupReason.map { "\(attempt.trialID) is also assigned to \(worker.name): \($0)" }
    case .reattached(let attempt, _):
      return "\(attempt.trialID) resumed on its previous worker"
    case .failed(let attempt, let worker, let reason, let willRetry):
      let consequence = willRetry ? "retrying" : "not retried (\(count))"
      return "\(attempt.trialID) failed on \(worker.name): \(reason); \(consequence)"
    case .cancelled(let attempt, let cause):
      // The time limit of a study may cancel thousands that have not started.
      let isNamed = attempt.number > 0 || cause == .request
      return isNamed ? "\(attempt.trialID): \(cause) (\(count))" : nil
    case .finished(let attempt, let worker, let seconds, let kind):
      var progress = count
      if !isComplete, let secondsLeft { progress += ", \(secondsLeft.formattedDuration) left" }
      let result = latestResult.map { ": \($0)" } ?? ""
      return "\(attempt.trialID) \(kind) in \(seconds.formattedDuration) on \(worker.name) (\(progress))\(result)"
    case .resultMismatch(let attempt, let worker, _):
      return """
        WARNING: \(worker.name) returned a different result for \(attempt.trialID); both are stored. A trial must give \
        the same result on every machine
        """
    case .quarantined(let host, let lastFailure):
      return "\(host) gets no trials for a while: several failed there and none succeeded. Last failure: \(lastFailure)"
    case .hostChanged(let host):
      return hosts?.first { $0.name == host.name }?.line(at: time)
    case .complete, .joined, .suspect, .recovered, .left, .progressed, .requeued, .stopped, .duplicate, 
      .hostRemoved, .logged:
      return nil
    }
  }
}

/// A display for logs and pipes, which writes a line per important event.
///
/// Preparing images and features can take minutes without any event. The display then reports their progress now and
/// then, at intervals that double, so that a long preparation does not fill the log. Long trials get such a line at the
/// longest interval.
package final class PlainDisplay: StudyObserver {
  /// The longest time without a line while workers run trials, in seconds.
  private static let maxSilence = ProgressLine.maxSilence / .seconds(1)

  private let write: (String) -> Void
  private var latestOutput = 0.0

  /// The time without a line after which the progress of a preparation is reported, in seconds.
  private var silence = 10.0

  package init(write: @escaping (String) -> Void) {
    self.write = write
  }

  /// Creates a display that writes to standard error.
  package convenience init() {
    self.init { writeToStandardError($0 + "\n") }
  }

  package func handle(_ event: Event, status: StudyStatus) {
    guard let line = status.line(for: event) else { return }
    write(line)
    latestOutput = status.time
  }

  package func refresh(_ status: StudyStatus) {
    let workers = status.workers.filter { $0.trial != nil }
    // Workers that share a step count the images before their own, so that the lowest count is certainly reached.
    let inSetup = workers.filter { $0.setup.fraction != nil }.min { $0.setup.fraction ?? 0 < $1.setup.fraction ?? 0 }
    let isPreparing = inSetup != nil || workers.allSatisfy { ($0.fraction ?? 0) == 0 }
    guard status.time - latestOutput >= (isPreparing ? silence : Self.maxSilence),
      let worker = inSetup ?? workers.first(where: { $0.description != nil }), let activity = worker.description
    else { return }
    let timeLeft =
      inSetup == nil
      ? status.secondsLeft.map { " (\($0.formattedDuration) left)" }
      : worker.setup.secondsLeft.flatMap { $0 > 0 ? " (\($0.formattedDuration) left in this step)" : nil }
    write("\(status.trials.summary), \(workers.count) running: \(activity)\(timeLeft ?? "")")
    if isPreparing { silence = min(2 * silence, Self.maxSilence) }
    latestOutput = status.time
  }
}

/// A live line per worker and a line for the study. Events scroll by above them.
package final class TerminalDisplay: StudyObserver {
  private var screen: Screen

  package init(
    hasColor: Bool, size: @escaping () -> (columns: Int, rows: Int) = { terminalSize(of: STDERR_FILENO) },
    write: @escaping (String) -> Void = writeToStandardError
  ) {
    screen = Screen(size: size, write: write, hasColor: hasColor)
  }

  package func handle(_ event: Event, status: StudyStatus) {
    guard let line = status.line(for: event) else { return }
    if case .ended = event {
      screen.draw([], above: [line])
    } else {
      screen.draw(lines(status), above: [line])
    }
  }

  package func refresh(_ status: StudyStatus) {
    screen.draw(lines(status))
  }

  private func lines(_ status: StudyStatus) -> [Screen.Line] {
    // Running hosts are represented by their workers.
    let otherHosts = (status.hosts ?? []).filter { !$0.isRunning }
    let hostLines = otherHosts.map { Screen.Line(text: $0.line(at: status.time)) }
    return screen.fitted(workerLines(status) + hostLines, noun: "workers", footer: [totalLine(status)])
  }

  private func workerLines(_ status: StudyStatus) -> [Screen.Line] {
    var rows = status.workers.map { worker in
      let bar = worker.trial == nil ? "" : progressBar(worker.fraction ?? 0)
      let timePerTrial = worker.trialsPerHour.map { "\((3600 / $0).formattedDuration)/trial" } ?? ""
      let remark = worker.isSilent ? "(silent)" : ""
      return [worker.name, worker.trial ?? "waiting", bar, worker.description ?? "", timePerTrial, remark]
    }
    var texts = TextTable(rows, textColumns: .max).lines
    // On a narrow terminal, omits the time per trial and the description, instead of cutting off their units.
    let columns = screen.size().columns
    let descriptionColumn = 3
    let timePerTrialColumn = 4
    for column in [timePerTrialColumn, descriptionColumn] where texts.contains(where: { $0.count >= columns }) {
      for row in rows.indices {
        rows[row][column] = ""
      }
      texts = TextTable(rows, textColumns: .max).lines
    }
    return zip(status.workers, texts).map { worker, text in
      Screen.Line(text: text, style: worker.isSilent ? .yellow : .dim)
    }
  }

  private func totalLine(_ status: StudyStatus) -> Screen.Line {
    let finished = status.trials.finished
    let planned = status.trials.planned
    let bar = progressBar(planned > 0 ? Double(finished) / Double(planned) : 1)
    let left = status.secondsLeft.map { "\($0.formattedDuration) left" } ?? "estimating time left"
    var text = "\(finished)/\(planned) trials  \(bar)  \(left)"
    if let hosts = status.hosts { text += "  \(hosts.count(where: \.isRunning)) of \(hosts.count) hosts" }
    return Screen.Line(text: text)
  }

  private func progressBar(_ fraction: Double) -> String {
    let full = Int((min(max(fraction, 0), 1) * 10).rounded(.down))
    let percent = "\(Int((fraction * 100).rounded(.down)))%"
    let bar = String(repeating: "#", count: full) + String(repeating: "-", count: 10 - full)
    let padding = String(repeating: " ", count: max(0, 4 - percent.count))
    return "[\(bar)] \(padding)\(percent)"
  }
}
