import Cluster
import Coordination
import Foundation
import Logging
import Processes
import Terminal

/// The outcome of a run of a study: complete, incomplete (trials were cancelled), stopped, failed or died.
struct StudyOutcome {
  let directory: URL
  let status: StudyStatus

  /// The main finding of the report, or the error that has ended the run.
  let result: Result<String, any Error>

  /// The stored trials, for the reasons of their failures.
  var trials: [StoredTrial] = []

  /// Whether the error is the death of the coordinator.
  var hasDied = false

  var state: StudyState {
    if case .failure = result { hasDied ? .died : .failed } else { StudyState(endedWith: status.trials) }
  }

  private var findingOrError: String {
    switch result {
    case .success(let finding): finding
    case .failure(let error): "\(error)"
    }
  }

  /// A line such as `incomplete: 3/16 trials finished, 13 cancelled`; `nil` unless trials failed or were cancelled.
  private var incompleteSummary: String? {
    status.trials.failuresText.isEmpty ? nil : "\(state.rawValue): \(status.trials.summary)"
  }

  /// Writes the outcome to the study's log, and runs the command of `--on-finish`.
  /// - Precondition: the directory is not locked, so that the hook can run the study again.
  func logAndRunHook(of settings: LaunchSettings) {
    StudyLogs(of: directory).appendToStudy("\(state.rawValue): \(findingOrError)")
    runHook(of: settings)
  }

  /// Runs the command of `--on-finish`, if there is one.
  func runHook(of settings: LaunchSettings) {
    guard let hook = settings[.onFinish], let command = hook.values.last else { return }
    // A failure of the command is only a warning, since the results are stored.
    do {
      let exit = try run(command, in: hook.directory)
      if exit != .exited(0) { Logger.console.warning("--on-finish: the command ended with \(exit.description)") }
    } catch {
      Logger.console.warning("--on-finish: \(error)")
    }
  }

  /// Logs the failed and cancelled trials, and throws the error or the `ExitRequest` of a study that is not complete.
  func requireComplete() throws {
    if case .failure(let error) = result { throw error }
    if let incompleteSummary { Logger.console.info("\(incompleteSummary)") }
    for trial in trials where trial.state == .failed {
      Logger.console.info("\(trial.id) failed: \(trial.failureReason?.firstLine ?? "unknown reason")")
    }
    if state == .failed {
      Logger.console.info("to retry failed trials, run: \(CommandHints.resumeCommand(for: directory))")
    }
    guard state == .complete else { throw ExitRequest(state) }
  }

  private func run(_ command: String, in workingDirectory: String) throws -> ExitStatus {
    let environment = [
      "HEATSWEEP_OUTCOME": state.rawValue, "HEATSWEEP_TRIALS": status.trials.summary,
      "HEATSWEEP_VERDICT": findingOrError,
      "HEATSWEEP_STUDY": status.study, "HEATSWEEP_OUTPUT": directory.absoluteURL.path,
    ]
    let input = [findingOrError, incompleteSummary].compactMap(\.self).joined(separator: "\n")
    // The script runs the command ($1) with the input ($2) in the working directory ($3). If that is gone, it uses the
    // home directory: the current one may belong to someone else, and relative paths would then refer to their files.
    let script = #"cd "$3" || cd || exit; printf '%s\n' "$2" | /bin/sh -c "$1""#
    let process = try ChildProcess.spawn(
      command: ["/bin/sh", "-c", script, "sh", command, input, workingDirectory],
      streams: (input: STDIN_FILENO, output: STDOUT_FILENO, errors: STDERR_FILENO), environment: environment,
      joinsProcessGroup: true)
    return ChildProcess.wait(for: process)
  }
}
