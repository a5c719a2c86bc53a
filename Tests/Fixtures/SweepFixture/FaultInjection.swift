import Files
import Foundation
import Glibc
import Synchronization

/// Kills or pauses a process at a fault point chosen by a test.
///
/// `FIXTURE_FAULT="ROLE POINT N ACTION MARKER"`: the first process with this role (`coordinator` or `worker`) that
/// reaches the point for the Nth time creates the file MARKER and is killed (`kill`) or paused (`stop`). If the file
/// exists, nothing happens, so that a restarted process continues.
///
/// `FIXTURE_REACHED=FILE`: appends `ROLE POINT` to the file whenever a process reaches a fault point.
enum FaultInjection {
  private struct Fault {
    let point: FaultPoint
    let occurrence: Int
    let signal: Int32
    let marker: String
  }

  /// Call this first.
  static func install(role: String, environment: [String: String]) {
    let fault = environment["FIXTURE_FAULT"].flatMap { parse($0, role) }
    let reached = environment["FIXTURE_REACHED"]
    guard fault != nil || reached != nil else { return }
    let count = Mutex(0)
    FaultPoint.handler = { point in
      if let reached { append("\(role) \(point.rawValue)\n", to: reached) }
      guard let fault, point == fault.point else { return }
      let isDue = count.withLock { count in
        count += 1
        return count == fault.occurrence
      }
      guard isDue else { return }
      let marker = open(fault.marker, O_CREAT | O_EXCL | O_WRONLY, 0o600)
      guard marker >= 0 else { return }
      close(marker)
      // Sent to this thread, so that it stops here; the signal affects the whole process.
      raise(fault.signal)
    }
  }

  private static func parse(_ text: String, _ role: String) -> Fault? {
    let words = text.split(separator: " ").map(String.init)
    guard words.count == 5, words[0] == role, let point = FaultPoint(rawValue: words[1]), let number = Int(words[2])
    else { return nil }
    return Fault(
      point: point, occurrence: number, signal: words[3] == "stop" ? SIGSTOP : SIGKILL, marker: words[4])
  }

  private static func append(_ line: String, to path: String) {
    let file = open(path, O_CREAT | O_APPEND | O_WRONLY, 0o600)
    guard file >= 0 else { return }
    _ = line.withCString { write(file, $0, strlen($0)) }
    close(file)
  }
}
