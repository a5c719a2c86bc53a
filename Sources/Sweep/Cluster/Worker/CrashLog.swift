import Coordination
import Files
import Foundation
import Processes

/// A file with a crash report, written while a trial is training. The next worker process on the machine sends it if a
/// signal handler has added the signal of a crash, or if the kernel killed the process for lack of memory.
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
      crash = nil
    }
    self.previousCrash = crash
  }

  deinit {
    CrashSignals.descriptor = -1
    close(descriptor)
  }

  /// Stores the report that is sent if the process crashes; pass `nil` if no trial is training.
  func storeReport(_ report: CrashReport?) {
    CrashSignals.install(descriptor: descriptor)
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

/// Signal handlers that add crashes of the process to its crash log.
private enum CrashSignals {
  /// The descriptor of the crash log; -1 if there is none. It is read without a lock, since it changes only before the
  /// first and after the last trial.
  nonisolated(unsafe) static var descriptor: Int32 = -1

  /// The previous signal handlers, by signal number. Allocated in advance, because signal handlers must not allocate.
  nonisolated(unsafe) private static let previousHandlers = UnsafeMutablePointer<sigaction>.allocate(capacity: 64)

  private static let installation: Void = {
    for number in ExitStatus.crashSignals {
      previousHandlers[Int(number)] = sigaction()
      var action = sigaction()
      action.__sigaction_handler.sa_handler = { number in
        // The number is formatted by hand, because the usual functions allocate.
        var text = (UInt8(ascii: "0") + UInt8(number / 10), UInt8(ascii: "0") + UInt8(number % 10), UInt8(ascii: "\n"))
        _ = write(CrashSignals.descriptor, &text, 3)
        // The previous handler runs after this one has returned.
        sigaction(number, CrashSignals.previousHandlers + Int(number), nil)
        raise(number)
      }
      // Uses the alternate stack of the Swift runtime, because the crash may be a stack overflow.
      action.sa_flags = SA_ONSTACK
      sigaction(number, &action, previousHandlers + Int(number))
    }
  }()

  static func install(descriptor: Int32) {
    self.descriptor = descriptor
    _ = installation
  }
}
