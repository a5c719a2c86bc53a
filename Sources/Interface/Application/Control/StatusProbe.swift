import Cluster
import Coordination
import Files
import Foundation
import Logging
import Processes
import StudyRuns

/// Reads the status of a study in a child process.
///
/// A thread that waits for a hung network file system cannot be cancelled, and would keep its process from exiting.
package final class StatusProbe {
  /// The time without any activity after which a process is considered unresponsive.
  private static let inactivityTimeout = Duration.seconds(3)

  private static let maxConcurrentProbes = 8

  let directory: URL
  private let process: pid_t

  /// The pipe that receives the child's standard output and standard error.
  private let output: FileHandle

  private var received = Data()
  private var exitStatus: ExitStatus?

  /// The contents of `/proc/PID/stat`, and the time at which the process was last seen to be active.
  private var activity = (procStat: Data(), time: ContinuousClock.now)

  /// Starts a probe for each directory, and returns when each process has exited or hangs.
  static func all(of directories: [URL]) throws -> [StatusProbe] {
    var probes: [StatusProbe] = []
    while true {
      for probe in probes {
        probe.update()
      }
      // A probe that seems to hang soon stops counting toward the limit, since many studies may share its file system.
      let activeCount = probes.count { $0.isActive(within: .milliseconds(200)) }
      let waiting = directories.dropFirst(probes.count)
      probes += try waiting.prefix(max(0, maxConcurrentProbes - activeCount)).map(Self.init)
      guard probes.contains(where: { $0.isActive(within: inactivityTimeout) }) else { break }
      usleep(5000)
    }
    for probe in probes where probe.exitStatus == nil {
      kill(probe.process, SIGKILL)
    }
    return probes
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

  /// Returns `nil` if the directory no longer contains a study, and also, with a warning, if the probe has failed.
  func status() -> StudyStatus? {
    do {
      guard let exitStatus else { throw HeatsweepError("\(directory.path): its file system does not respond") }
      guard exitStatus == .exited(0) else {
        // The child has printed its error with ArgumentParser's prefix.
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
    if exitStatus == nil {
      recordActivity()
    } else {
      try? output.close()
    }
  }

  /// Tells a slow process from a hung one: it is runnable (state R), or its counters, such as CPU time, change.
  private func recordActivity() {
    let procStat = (try? FileHandle(forReadingAtPath: "/proc/\(process)/stat")?.readToEnd()) ?? Data()
    if procStat != activity.procStat || String(decoding: procStat, as: UTF8.self).contains(") R ") {
      activity = (procStat, .now)
    }
  }
}
