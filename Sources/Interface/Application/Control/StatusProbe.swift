import Cluster
import Coordination
import Files
import Foundation
import Logging
import Processes
import StudyRuns
import Terminal

/// Reads the status of a study in a child process.
///
/// A thread that waits for a hung network file system cannot be cancelled, and would keep its process from exiting.
package final class StatusProbe {
  /// The time without any activity after which a process is considered unresponsive.
  private static let inactivityTimeout = Duration.seconds(3)

  /// The time without any activity after which a process no longer counts toward `maxConcurrentProbes`. It is short,
  /// since many studies may share a file system that hangs.
  private static let slotReleaseTimeout = Duration.milliseconds(200)

  private static let maxConcurrentProbes = 8
  private static let pollMicroseconds: UInt32 = 5000

  let directory: URL

  /// The running process. It is released when it has exited, so that many probes do not exhaust the file descriptors.
  private var process: PipedProcess?

  private var output = Data()
  private var exit: (status: ExitStatus, errors: String)?

  /// The contents of `/proc/PID/stat`, and the time at which the process was last seen to be active.
  private var activity = (procStat: Data(), time: ContinuousClock.now)

  /// Starts a probe for each directory, and returns when each process has exited or hangs. Releasing a probe kills
  /// a process that hangs.
  static func run(for directories: [URL]) throws -> [StatusProbe] {
    var probes: [StatusProbe] = []
    while true {
      for probe in probes {
        probe.update()
      }
      let freeSlots = max(0, maxConcurrentProbes - probes.count { $0.isActive(within: slotReleaseTimeout) })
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
    writeOutput(String(decoding: try status.json(), as: UTF8.self))
  }

  private init(_ directory: URL) throws {
    self.directory = directory
    process = try PipedProcess([CurrentExecutable.path, "probe", directory.path])
    process?.isReapedOnRelease = false
  }

  /// Returns `nil` if the directory no longer contains a study, and also, with a warning, if the probe has failed.
  func status() -> StudyStatus? {
    do {
      guard let (exitStatus, errors) = exit else {
        throw HeatsweepError("\(directory.path): its file system does not respond")
      }
      if case .signalled = exitStatus {
        throw HeatsweepError("\(directory.path): reading its status ended with \(exitStatus.description)")
      }
      guard exitStatus == .exited(0) else {
        // The child has printed its error with ArgumentParser's prefix.
        throw HeatsweepError(String(errors.firstLine.trimmingPrefix("Error: ")))
      }
      return output.isEmpty ? nil : try StudyStatus(json: output)
    } catch {
      Logger.console.warning("\(error)")
      return nil
    }
  }

  private func isActive(within duration: Duration) -> Bool {
    process != nil && .now - activity.time < duration
  }

  private func update() {
    guard let process else { return }
    output += process.read()
    guard let status = process.exitStatus else { return recordActivity(of: process.pid) }
    exit = (status, process.errorText)
    self.process = nil
  }

  /// Tells a slow process from a hung one: it is runnable (state R), or its counters, such as CPU time, change.
  private func recordActivity(of pid: pid_t) {
    let procStat = (try? FileHandle(forReadingAtPath: "/proc/\(pid)/stat")?.readToEnd()) ?? Data()
    if procStat != activity.procStat || String(decoding: procStat, as: UTF8.self).contains(") R ") {
      activity = (procStat, .now)
    }
  }
}
