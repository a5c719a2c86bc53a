import Cluster
import Files
import Foundation
import Processes
import StudyRuns

/// Runs `--on-finish` for a detached coordinator that dies. It is a process in a session of its own, which reads from a
/// pipe. The coordinator writes a byte before it handles its own end. If it dies, the kernel closes the pipe.
package enum CoordinatorWatchdog {
  /// Calls `body` while a watchdog waits, if the study needs one.
  static func guarding(_ session: StudySession, _ body: () throws -> StudyOutcome) throws -> StudyOutcome {
    guard session.launch.mode == .detached, let hook = session.settings[.onFinish], let command = hook.values.last
    else { return try body() }
    let pipe = try makePipe(isBlocking: true)
    // The end for reading stays open here too, so that writing cannot raise SIGPIPE.
    defer {
      _ = write(pipe.writeEnd, "\n", 1)
      close(pipe.writeEnd)
      close(pipe.readEnd)
    }
    let arguments = [session.directory.absoluteURL.path, session.studyRun.sweep.name, hook.directory, command]
    _ = try ChildProcess.spawn(
      command: [CurrentExecutable.path, "watchdog", "--"] + arguments, standardInput: pipe.readEnd,
      log: StudyLogs(of: session.directory).studyPath, startsNewSession: true)
    return try body()
  }

  /// The work of the watchdog's process.
  package static func watch(_ directory: URL, study: String, settings: LaunchSettings) throws {
    guard try FileHandle.standardInput.read(upToCount: 1)?.isEmpty ?? true else { return }
    // The command also runs if the directory can no longer be read.
    let status =
      (try? StudyDirectory.status(of: directory)) ?? StudyStatus(study: study, generation: 0, trials: [], time: 0)
    let error = HeatsweepError(status.error ?? "the coordinator was killed, by a user or for lack of memory")
    StudyOutcome(directory: directory, status: status, result: .failure(error), hasDied: true)
      .logAndRunHook(of: settings)
  }
}
