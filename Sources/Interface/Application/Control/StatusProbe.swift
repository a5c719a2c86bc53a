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

  /// The time without any activity after which a process no longer counts toward `maxConcurrentProbes`. It is short,
  /// since many studies may share a file system that hangs.
  private static let stallTimeout = Duration.milliseconds(200)

  private static let maxConcurrentProbes = 8
  private static let pollMicroseconds: UInt32 = 5000

  let directory: URL
  private let pid: pid_t
  private let output: PipeReader
  private let errors: PipeReader
  private var exitStatus: ExitStatus?

  /// The contents of `/proc/PID/stat`, and the time at which the process was last seen to be active.
  private var activity = (procStat: Data(), time: ContinuousClock.now)

  /// Starts a probe for each directory, and returns when each process has exited or hangs.
  static func run(for directories: [URL]) throws -> [StatusProbe] {
    var probes: [StatusProbe] = []
    defer {
      // The killed processes are not reaped, since waiting for one could hang as well.
      for probe in probes where probe.exitStatus == nil {
        kill(probe.pid, SIGKILL)
      }
    }
    while true {
      for probe in probes {
        probe.update()
      }
      let freeSlots = max(0, maxConcurrentProbes - probes.count { $0.isActive(within: stallTimeout) })
      for directory in directories.dropFirst(probes.count).prefix(freeSlots) {
        probes.append(try StatusProbe(directory))
      }
      guard probes.contains(where: { $0.isActive(within: inactivityTimeout) }) else { return probes }
      usleep(pollMicroseconds)
    }
  }

  /// The entry point of the child process: prints the status, or nothing if the study was moved or removed.
  package static func printStatus(of directory: URL) throws {
    guard StudyDirectory.containsStudy(directory) else { return }
    let status = try StatusReader(directory: directory).status()
    print(String(decoding: try status.json(), as: UTF8.self))
  }

  private init(_ directory: URL) throws {
    self.directory = directory
    let outputPipe = try makePipe(isBlocking: true)
    defer { close(outputPipe.writeEnd) }
    output = PipeReader(outputPipe.readEnd)
    let errorPipe = try makePipe(isBlocking: true)
    defer { close(errorPipe.writeEnd) }
    errors = PipeReader(errorPipe.readEnd)
    pid = try ChildProcess.spawn(
      command: [CurrentExecutable.path, "probe", directory.path],
      streams: (input: STDIN_FILENO, output: outputPipe.writeEnd, errors: errorPipe.writeEnd))
  }

  /// Returns `nil` if the directory no longer contains a study, and also, with a warning, if the probe has failed.
  func status() -> StudyStatus? {
    do {
      guard let exitStatus else { throw HeatsweepError("\(directory.path): its file system does not respond") }
      if case .signalled = exitStatus {
        throw HeatsweepError("\(directory.path): reading its status ended with \(exitStatus.description)")
      }
      guard exitStatus == .exited(0) else {
        // The child has printed its error with ArgumentParser's prefix.
        throw HeatsweepError(String(String(decoding: errors.data, as: UTF8.self).firstLine.trimmingPrefix("Error: ")))
      }
      return output.data.isEmpty ? nil : try StudyStatus(json: output.data)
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
    // The exit status is checked before reading: after the process has exited, the pipes have all that is left.
    exitStatus = ChildProcess.exitStatus(of: pid)
    output.readAvailable()
    errors.readAvailable()
    recordActivity()
  }

  /// Tells a slow process from a hung one: it is runnable (state R), or its counters, such as CPU time, change.
  private func recordActivity() {
    let procStat = (try? FileHandle(forReadingAtPath: "/proc/\(pid)/stat")?.readToEnd()) ?? Data()
    if procStat != activity.procStat || String(decoding: procStat, as: UTF8.self).contains(") R ") {
      activity = (procStat, .now)
    }
  }
}

/// Collects the data of a pipe without blocking, and closes the pipe at EOF.
private final class PipeReader {
  private(set) var data = Data()
  private var handle: FileHandle?
  private var buffer = [UInt8](repeating: 0, count: 4096)

  init(_ readEnd: Int32) {
    // Only this end is non-blocking: the child's writes must wait while the pipe is full.
    _ = fcntl(readEnd, F_SETFL, O_NONBLOCK)
    handle = FileHandle(fileDescriptor: readEnd, closeOnDealloc: true)
  }

  func readAvailable() {
    while let descriptor = handle?.fileDescriptor {
      let count = read(descriptor, &buffer, buffer.count)
      // After EAGAIN or any other error, the next call tries again.
      guard count >= 0 else { return }
      if count == 0 { handle = nil }
      data += buffer.prefix(count)
    }
  }
}
