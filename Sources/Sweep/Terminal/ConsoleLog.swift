import Documents
import Logging

extension Logger {
  /// Messages for the user of a command, on standard error.
  package static let console = Logger(label: "heatsweep") { _ in ConsoleLogHandler() }
}

/// Writes a line per message, without the time and the label that the logs of workers have.
package struct ConsoleLogHandler: LogHandler {
  package var logLevel = Logger.Level.info
  package var metadata = Logger.Metadata()
  private let write: @Sendable (String) -> Void

  package init(write: @escaping @Sendable (String) -> Void = writeToStandardError) {
    self.write = write
  }

  package subscript(metadataKey key: String) -> Logger.Metadata.Value? {
    get { metadata[key] }
    set { metadata[key] = newValue }
  }

  package func log(event: LogEvent) {
    let prefix =
      switch event.level {
      case .trace, .debug, .info: ""
      case .notice: "note: "
      case .warning: "warning: "
      // ArgumentParser uses the same prefix for the errors that commands throw.
      case .error, .critical: "Error: "
      }
    write("\(prefix)\(event.message)\n".safeForTerminal)
  }
}
