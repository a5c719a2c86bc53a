import Files
import Foundation

/// The command lines that messages suggest for the study in an output directory.
enum CommandHints {
  /// Returns the commands that control a study in the background, as indented lines.
  static func backgroundCommands(for directory: URL) -> String {
    let path = directory.relativePath.shellWord
    return """
        progress: heatsweep status \(path) --watch
        messages: heatsweep logs \(path)
        to stop:  heatsweep stop \(path)
      """
  }

  static func resumeCommand(for directory: URL) -> String {
    [CommandLine.arguments[0], "run", directory.relativePath].map(\.shellWord).joined(separator: " ")
  }
}
