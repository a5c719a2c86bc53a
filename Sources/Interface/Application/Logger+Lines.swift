import Logging

extension Logger {
  /// Logs each line as a separate message.
  package func log(level: Level, lines: [String]) {
    for line in lines {
      log(level: level, "\(line)")
    }
  }
}
