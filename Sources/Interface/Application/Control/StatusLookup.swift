import Cluster
import Coordination
import Files
import Foundation
import Logging
import Processes
import StudyRuns

/// Reads the status of a study in a process of its own.
///
/// A thread that waits for a hung network file system cannot be cancelled, and would keep its process from exiting.
package final class StatusProbe {
  /// The time without any activity after which a process counts as unresponsive.
  private static let inactivityTimeout = Duration.seconds(3)

  private static let maxActiveCount = 8

  let directory: URL
  private let process: pid_t

  /// The file that receives the output and the errors of the lookup.
  private let output: FileHandle

  private var received = Data()
  private var exitStatus: ExitStatus?
  private var activity = (procStat: Data(), time: ContinuousClock.now)

  /// Looks up all directories, and returns when each process has exited or hangs.
  static func all(of directories: [URL]) throws -> [StatusProbe] {
    var lookups: [StatusProbe] = []
    while true {
      for lookup in lookups {
        lookup.update()
      }
      // A lookup that seems to hang frees its slot early, since many studies may be on the same file system.
      let activeCount = lookups.count { $0.isActive(within: .milliseconds(200)) }
      let waiting = directories.dropFirst(lookups.count)
      lookups += try waiting.prefix(max(0, maxActiveCount - activeCount)).map(Self.init)
      guard lookups.contains(where: { $0.isActive(within: inactivityTimeout) }) else { break }
      usleep(5000)
    }
    for lookup in lookups where lookup.exitStatus == nil {
      kill(lookup.process, SIGKILL)
    }
    return lookups
  }

  /// The entry point of the child process: prints the status, or nothing if the study was moved or removed.
  package static func printStatus(of directory: URL) throws {
    guard StudyDirectory.containsStudy(directory) else { return }
    let status = try StatusReader(directory: directory).status()
    print(String(decoding: try status.json(), as: UTF8.self))
  }

  private init(_ directory: URL) throws {
    self.directory = directory
    let pipe = try makePipe(isBlocking: true)
    defer { close(pipe.writeEnd) }
    _ = fcntl(pipe.readEnd, F_SETFL, O_NONBLOCK)
    output = FileHandle(fileDescriptor: pipe.readEnd, closeOnDealloc: true)
    process = try ChildProcess.spawn(
      command: [CurrentExecutable.path, "probe", directory.path],
      streams: (input: STDIN_FILENO, output: pipe.writeEnd, errors: pipe.writeEnd))
  }

  /// Returns `nil` if the directory no longer contains a study, and also, with a warning, if the lookup has failed.
  func status() -> StudyStatus? {
    do {
      guard let exitStatus else { throw HeatsweepError("\(directory.path): its file system does not respond") }
      guard exitStatus == .exited(0) else {
        throw HeatsweepError(String(String(decoding: received, as: UTF8.self).firstLine.trimmingPrefix("Error: ")))
      }
      return received.isEmpty ? nil : try StudyStatus(json: received)
    } catch {
      Logger.console.warning("\(error)")
      return nil
    }
  }

  private func isActive(within duration: Duration) -> Bool {
    exitStatus == nil && .now - activity.time < duration
  }

  private func update() {
    guard exitStatus == nil else { return }
    // The exit status is checked before reading: after the process has exited, the pipe has all that is left.
    exitStatus = ChildProcess.exitStatus(of: process)
    var bytes = [UInt8](repeating: 0, count: 65_536)
    let count = read(output.fileDescriptor, &bytes, bytes.count)
    received += bytes.prefix(max(0, count))
    guard exitStatus == nil else {
      try? output.close()
      return
    }
    // A process that is only slow is runnable (state R), or its counters change.
    let procStat = (try? FileHandle(forReadingAtPath: "/proc/\(process)/stat")?.readToEnd()) ?? Data()
    if procStat != activity.procStat || String(decoding: procStat, as: UTF8.self).contains(") R ") {
      activity = (procStat, .now)
    }
  }
}
