import Foundation
import Synchronization

/// Shows the progress of a long step outside a study.
///
/// A terminal gets a line that is redrawn. A log gets a line after two seconds, and further lines at intervals that
/// double from ten seconds to a minute. If there was no update, the line says for how long.
package final class ProgressLine: Sendable {
  /// The longest time without a line in a log, while heatsweep works.
  package static let maxSilence = Duration.seconds(60)

  private struct State {
    var screen: Screen

    /// The latest description of the step; `nil` between steps.
    var line: String?

    /// The time at which `line` has changed.
    var lineStart = Duration.zero

    /// Whether the log has `line` already.
    var isLogged = false

    var nextOutput = Duration.zero

    /// The time between the next line of a log and the one after it.
    var logInterval = Duration.seconds(10)
  }

  private let isLive: Bool
  private let now: @Sendable () -> Duration
  private let state: Mutex<State>

  package init(isLive: Bool, write: @escaping @Sendable (String) -> Void, now: @escaping @Sendable () -> Duration) {
    self.isLive = isLive
    self.now = now
    state = Mutex(State(screen: Screen(size: { terminalSize(of: STDERR_FILENO) }, write: write)))
  }

  package convenience init() {
    let start = ContinuousClock.now
    self.init(isLive: isTerminal(STDERR_FILENO), write: writeToStandardError, now: { ContinuousClock.now - start })
    Thread.detachNewThread { [weak self] in
      while let self {
        self.refresh()
        sleep(1)
      }
    }
  }

  /// Shows a line, such as `Writing the report`, during work that cannot tell how far it has come.
  package static func showing<Value>(_ line: String, during work: () throws -> Value) rethrows -> Value {
    let progress = ProgressLine()
    progress.update(line)
    defer { progress.update(nil) }
    return try work()
  }

  /// - Parameter line: `nil` at the end of the step.
  package func update(_ line: String?) {
    state.withLock { state in
      if state.line == nil { state.nextOutput = now() + (isLive ? .milliseconds(200) : .seconds(2)) }
      if line != state.line {
        state.lineStart = now()
        state.isLogged = false
      }
      state.line = line
      if line == nil, !state.screen.drawnWidths.isEmpty { state.screen.draw([]) }
    }
    refresh()
  }

  /// Writes the latest line if it is time.
  package func refresh() {
    state.withLock { state in
      let time = now()
      guard let line = state.line, time >= state.nextOutput else { return }
      state.nextOutput = time + (isLive ? .milliseconds(200) : state.logInterval)
      if isLive {
        state.screen.draw([Screen.Line(text: line)])
      } else {
        let seconds = (time - state.lineStart).components.seconds
        state.screen.writeLine(state.isLogged ? "\(line) (+\(seconds) s)" : line)
        state.isLogged = true
        state.logInterval = min(state.logInterval * 2, Self.maxSilence)
      }
    }
  }

  /// Writes a line that stays, above the progress.
  package func print(_ line: String) {
    state.withLock { state in
      if isLive {
        state.screen.draw([], above: [line])
      } else {
        state.screen.writeLine(line)
      }
    }
  }
}
