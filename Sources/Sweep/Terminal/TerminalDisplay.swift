import Cluster
import Coordination
import Documents
import Foundation

/// Returns the display for standard error: live lines on a terminal, plain lines otherwise.
package func makeDisplay() -> any StudyObserver {
  guard isTerminal(STDERR_FILENO) else { return PlainDisplay() }
  return TerminalDisplay(hasColor: ProcessInfo.processInfo.environment["NO_COLOR", default: ""].isEmpty)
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
    // The steps between the tasks of a `FollowUp` draw their own progress.
    guard !status.isComplete || status.workers.contains(where: { $0.trial != nil }) else { return [] }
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
      return [worker.name, worker.trial ?? "idle", bar, worker.description ?? "", timePerTrial, remark]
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
