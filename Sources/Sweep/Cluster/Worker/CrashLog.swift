import Coordination
import Files
import Foundation
import Processes

/// A file with a crash report, written while a trial is training. The next worker process on the machine sends it. The
/// trial is at fault if a signal handler has added the signal of a crash, or the kernel has killed for lack of memory.
final class CrashLog: Sendable {
  /// The first line of the file.
  private struct Entry: Codable {
    var report: CrashReport

    /// The value of `OutOfMemoryKiller.killCount` at the start of the trial.
    var earlierKills: Int
  }

  private let path: String

  /// The descriptor of the file, which is locked while the process is running.
  private let descriptor: Int32

  /// Adds the number of the signal to the file.
  private let note: CrashNote

  let previousCrash: CrashReport?

  /// Opens the file of a crashed process, or creates a new one. Removes files of other processes that have ended.
  static func acquire(in directory: URL) -> CrashLog? {
    try? directory.makeDirectory()
    for name in (try? FileManager.default.contentsOfDirectory(atPath: directory.path)) ?? [] {
      guard let log = CrashLog(directory.appending(path: name).path) else { continue }
      if log.previousCrash != nil { return log }
      log.remove()
    }
    return CrashLog(directory.appending(path: UUID().uuidString).path)
  }

  /// Returns `nil` if a running process is using the file, or if it cannot be opened.
  private init?(_ path: String) {
    self.path = path
    descriptor = open(path, O_RDWR | O_CREAT | O_APPEND | O_CLOEXEC, 0o600)
    guard FileLock.tryLock(descriptor) else {
      close(descriptor)
      return nil
    }
    // The first line is the entry. If the process crashed, the second line is the signal's number.
    let lines = (FileManager.default.contents(atPath: path) ?? Data()).split(separator: UInt8(ascii: "\n"))
    let entry = lines.first.flatMap { try? JSONDecoder().decode(Entry.self, from: $0) }
    var crash = entry?.report
    if lines.count > 1, let signal = Int32(String(decoding: lines[1], as: UTF8.self)) {
      crash?.reason = "the worker process exited with \(ExitStatus.signalled(signal).description)"
    } else if let entry, OutOfMemoryKiller.killCount > entry.earlierKills {
      crash?.reason = "the worker process was killed for lack of memory"
    } else {
      crash?.reason = "the worker process was killed, or has exited"
      crash?.isUnexplained = true
    }
    self.previousCrash = crash
    note = CrashNote(descriptor: descriptor) { "\($0)\n" }
  }

  deinit {
    close(descriptor)
  }

  /// Stores the report that is sent if the process crashes; pass `nil` if no trial is training.
  func storeReport(_ report: CrashReport?) {
    ftruncate(descriptor, 0)
    guard let report else { return }
    let entry = Entry(report: report, earlierKills: OutOfMemoryKiller.killCount)
    guard let text = try? JSONEncoder().encode(entry) else { return }
    _ = (text + Data("\n".utf8)).withUnsafeBytes { Foundation.write(descriptor, $0.baseAddress, $0.count) }
  }

  func remove() {
    unlink(path)
  }
}
