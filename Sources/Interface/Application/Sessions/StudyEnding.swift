import Cluster
import Files
import Foundation
import Logging
import Processes
import Terminal

/// The end of a study, as its log and the command of `--on-finish` get it.
package struct StudyEnding {
  let state: StudyState
  let trials: StudyStatus.TrialCounts

  /// The main finding, or the error.
  let verdict: String

  var logLine: String { "\(state.rawValue): \(verdict)" }

  /// A line about the trials without a result, such as `incomplete: 3/16 trials finished, 13 cancelled`; `nil` unless
  /// trials have ended without a result.
  var lossLine: String? { trials.losses.isEmpty ? nil : "\(state.rawValue): \(trials.summary)" }

  /// Waits for the command. Its failure is a warning, since the results are stored.
  /// - Parameter workingDirectory: `nil` for the current one. If it is gone, the command runs in the user's home: the
  ///   current one may be someone else's, where its relative paths would name their files.
  func run(_ command: String, in workingDirectory: String?, study: String, directory: URL) {
    let environment = [
      "HEATSWEEP_OUTCOME": state.rawValue, "HEATSWEEP_TRIALS": trials.summary, "HEATSWEEP_VERDICT": verdict,
      "HEATSWEEP_STUDY": study, "HEATSWEEP_OUTPUT": directory.absoluteURL.path,
    ]
    let input = [verdict] + (lossLine.map { [$0] } ?? [])
    let script = #"test -z "$3" || cd "$3" || cd || exit; printf '%s\n' "$2" | /bin/sh -c "$1""#
    do {
      let process = try ChildProcess.spawn(
        command: ["/bin/sh", "-c", script, "sh", command, input.joined(separator: "\n"), workingDirectory ?? ""],
        streams: (input: STDIN_FILENO, output: STDOUT_FILENO, errors: STDERR_FILENO), environment: environment)
      let status = ChildProcess.wait(for: process)
      if status != .exited(0) { Logger.console.warning("--on-finish: the command ended with \(status.description)") }
    } catch {
      Logger.console.warning("--on-finish: \(error)")
    }
  }
}
