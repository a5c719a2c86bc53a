import ArgumentParser
import Foundation
import Processes

/// Options for unattended studies. They are not fields of study files or host files, since running a shared
/// file must not execute commands.
struct BackgroundOptions: ParsableArguments {
  @Flag(help: "Run in the background once the study and images are validated, and all hosts have connected or failed.")
  var detach = false

  @Option(
    help: .value(
      "command",
      """
      Shell command to run when the study has ended or failed. It gets the report's conclusion or the error on \
      standard input, and the variables HEATSWEEP_OUTCOME (complete, incomplete, failed or, with --detach or on \
      Slurm, died), HEATSWEEP_TRIALS (counts of trials), HEATSWEEP_VERDICT (the conclusion or the error), \
      HEATSWEEP_STUDY and HEATSWEEP_OUTPUT.
      """))
  var onFinish: String?

  /// Ignores SIGHUP. With `--detach`, also starts this command again in the background, and throws the `ExitCode` of
  /// the foreground process. Call it before any other work, which would otherwise be done twice.
  func detachIfRequested() throws {
    // Closing the terminal does not stop a study, with or without `--detach`. The log still gets all messages.
    signal(SIGHUP, SIG_IGN)
    if detach, !BackgroundProcess.isCurrent { throw ExitCode(try BackgroundProcess.start()) }
  }
}
