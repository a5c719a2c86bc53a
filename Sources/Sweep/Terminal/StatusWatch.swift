import Cluster
import Coordination
import Foundation

/// The status of a study with its results, of which the cluster knows nothing.
package protocol WatchedStatus: JSONEncodable {
  var status: StudyStatus { get }

  /// The lines below the status. Details are indented.
  var resultLines: [String] { get }
}

/// Shows the status of a study until it ends. The cursor stays on its own line, so that Ctrl-C needs no cleanup.
package struct StatusWatch {
  /// The whole status, updated in place; or a summary line per change; or a JSON object per second.
  package enum Mode: Sendable {
    case screen, lines, json
  }

  private let mode: Mode
  private var screen: Screen
  private var lastState: String?
  private var lastResultLines: [String] = []

  /// - Parameter mode: by default, the mode that suits standard output.
  package init(
    mode: Mode? = nil, size: @escaping () -> (columns: Int, rows: Int) = { terminalSize(of: STDOUT_FILENO) },
    write: @escaping (String) -> Void = { FileHandle.standardOutput.write(Data($0.utf8)) }
  ) {
    self.mode = mode ?? (isTerminal(STDOUT_FILENO) ? .screen : .lines)
    screen = Screen(size: size, write: write, endsWithNewline: true)
  }

  /// Shows the status every second until the coordinator has stopped. Rethrows errors of `next`.
  package mutating func run<Status: WatchedStatus>(from first: Status, _ next: () throws -> Status) throws {
    var watched = first
    while true {
      try show(watched)
      guard watched.status.isRunningOrQueued else { return }
      sleep(1)
      watched = try next()
    }
  }

  package mutating func show(_ watched: some WatchedStatus) throws {
    let status = watched.status
    switch mode {
    case .screen: draw(status, above: watched.resultLines)
    case .json: screen.writeLine(String(decoding: try watched.json(), as: UTF8.self))
    case .lines:
      // The state leaves out times, which always change.
      let workers = status.workers.count + status.omittedWorkers
      let problems =
        "\(status.incidents) \(status.staleSeconds != nil) \(status.error ?? "") \(status.queue?.advice ?? "")"
      let state = "\(status.state) \(status.trials) \(workers) \(problems)"
      let lines = [status.summaryLine] + (status.queue?.advice == nil ? [] : status.queueLines.map(\.firstLine))
      if state != lastState { screen.writeLine(lines.joined(separator: "\n")) }
      lastState = state
      let results = watched.resultLines
      for line in results where !status.isRunningOrQueued || !(line.hasPrefix(" ") || lastResultLines.contains(line)) {
        screen.writeLine(line)
      }
      lastResultLines = results
    }
  }

  /// Links and commands are of no use if they are cut off, so the results wrap. Until the end, they get at most half of
  /// the screen.
  private mutating func draw(_ status: StudyStatus, above results: [String]) {
    let lines = status.lines.map { Screen.Line(text: $0) }
    var footer = results.map { Screen.Line(text: $0, isWrapped: true) }
    guard status.isRunningOrQueued else { return screen.draw(lines + footer) }
    while screen.rowCount(of: footer) > screen.size().rows / 2 {
      footer.removeLast()
    }
    screen.draw(screen.fitted(lines, noun: "lines", footer: footer))
  }
}
