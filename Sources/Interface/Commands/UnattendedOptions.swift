import ArgumentParser
import Foundation
import Processes

/// Options for unattended studies. They are not fields of study files or host files, since those must not run commands
/// on the machines of their readers.
struct UnattendedOptions: ParsableArguments {
  @Flag(help: "Return after the checks, once all hosts have answered, and run the study in the background.")
  var detach = false

  @Option(
    help: .value(
      "command",
      """
      Shell command to run when the study has ended or failed. It gets the verdict or the error as its input, and the \
      variables HEATSWEEP_OUTCOME (complete, incomplete or failed), HEATSWEEP_TRIALS, HEATSWEEP_VERDICT, \
      HEATSWEEP_STUDY and HEATSWEEP_OUTPUT.
      """))
  var onFinish: String?

  /// Detaches if requested, and must be called before anything else. With `--detach`, it returns only in the background
  /// process.
  func begin() throws {
    // The study outlives its terminal. Messages for a closed terminal are lost, but the log has them.
    signal(SIGHUP, SIG_IGN)
    if detach, !BackgroundProcess.isCurrent { throw ExitCode(try BackgroundProcess.start()) }
  }
}
