import Foundation

/// Shows the status of a study until it ends. The cursor stays on its own line, so that Ctrl-C needs no cleanup.
package struct StatusWatch {
  /// The whole status, updated in place; or a summary line per change; or a JSON object per second.
  package enum Mode: Sendable {
    case screen, lines, json
  }

  private let mode: Mode
  private var screen: Screen
  private var lastState: String?

  /// - Parameter mode: by default, the mode that suits standard output.
  package init(
    mode: Mode? = nil, size: @escaping () -> (columns: Int, rows: Int) = { terminalSize(of: STDOUT_FILENO) },
    write: @escaping (String) -> Void = { FileHandle.standardOutput.write(Data($0.utf8)) }
  ) {
    self.mode = mode ?? (isTerminal(STDOUT_FILENO) ? .screen : .lines)
    screen = Screen(size: size, write: write, endsWithNewline: true)
  }

  /// Shows the status every second until the coordinator has stopped. Rethrows errors of `next`.
  package mutating func run(from first: StudyStatus, _ next: () throws -> StudyStatus) throws {
    var status = first
    while true {
      try show(status)
      guard status.isUnderway else { return }
      sleep(1)
      status = try next()
    }
  }

  package mutating func show(_ status: StudyStatus) throws {
    switch mode {
    case .screen: screen.draw(screen.fitted(status.lines.map { Screen.Line(text: $0) }, noun: "lines"))
    case .json: screen.write(String(decoding: try status.json(), as: UTF8.self) + "\n")
    case .lines:
      // The state leaves out times, which always change.
      let workers = status.workers.count + status.omittedWorkers
      let state = "\(status.state) \(status.trials) \(status.incidents) \(workers)"
      if state != lastState { screen.write(status.summaryLine + "\n") }
      lastState = state
    }
  }
}
