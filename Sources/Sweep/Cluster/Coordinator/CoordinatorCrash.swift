import Files
import Foundation
import Processes

/// Records a crash of the coordinator's process in its output directory, while this object exists. No other process
/// can: the parent of a detached coordinator has exited, and that of a batch job is the batch system.
final class CoordinatorCrash {
  private let notes: [CrashNote]
  private let files: [FileHandle]

  /// Deletes the record of an earlier crash, so the directory must be locked. Files that cannot be opened are left
  /// out, since they are not worth stopping a study for.
  init(recordingIn directory: URL) {
    let logs = StudyLogs(of: directory)
    try? URL(filePath: logs.crashPath).deletingLastPathComponent().makeDirectory(depth: 1)
    let signal = open(logs.crashPath, O_WRONLY | O_CREAT | O_TRUNC | O_CLOEXEC, 0o644)
    let log = open(logs.studyPath, O_WRONLY | O_CREAT | O_APPEND | O_CLOEXEC, 0o644)
    files = [signal, log].filter { $0 >= 0 }.map { FileHandle(fileDescriptor: $0, closeOnDealloc: true) }
    notes = [
      CrashNote(descriptor: signal) { "\($0)\n" }, CrashNote(descriptor: log) { Self.description(signal: $0) + "\n" },
    ]
  }

  /// Returns a line about the crash of a directory's last coordinator; `nil` if it has not crashed.
  static func description(in directory: URL) -> String? {
    let logs = StudyLogs(of: directory)
    let firstLine = try? LogTail.lines(of: logs.checked(logs.crashPath)).first
    guard let signal = firstLine.flatMap({ Int32($0) }), ExitStatus.signalled(signal).isCrash else { return nil }
    return description(signal: signal)
  }

  private static func description(signal: Int32) -> String {
    "the coordinator crashed with \(ExitStatus.signalled(signal).description), probably because of a bug in heatsweep"
  }
}
