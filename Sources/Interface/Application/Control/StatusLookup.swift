import Cluster
import Coordination
import Files
import Foundation
import Processes
import StudyRuns

/// Reads the status of a study in a process of its own.
///
/// A thread that waits for a hanging file system may be impossible to end, and would keep its process from exiting.
package final class StatusLookup {
  /// The time without any activity after which a process counts as unresponsive.
  private static let maxSilence = Duration.seconds(3)

  private static let maxActiveCount = 8

  package let directory: URL
  private let process: pid_t

  /// The file that receives the output and the errors of the lookup.
  private let output: FileHandle

  private var answer = Data()
  private var exitStatus: ExitStatus?
  private var activity = (counters: Data(), time: ContinuousClock.now)

  /// Returns when all processes have answered or hang.
  package static func all(of directories: [URL]) throws -> [StatusLookup] {
    var lookups: [StatusLookup] = []
    while true {
      for lookup in lookups {
        lookup.update()
      }
      // Lookups that seem to hang make room for others early, since many studies may be on the same file system.
      let activeCount = lookups.count { $0.isActive(within: .milliseconds(200)) }
      lookups += try directories.dropFirst(lookups.count).prefix(max(0, maxActiveCount - activeCount)).map(Self.init)
      guard lookups.contains(where: { $0.isActive(within: maxSilence) }) else { break }
      usleep(5000)
    }
    for lookup in lookups where lookup.exitStatus == nil {
      kill(lookup.process, SIGKILL)
    }
    return lookups
  }

  /// Prints what a lookup expects of its process: the status, or nothing if the study was moved or removed.
  package static func answer(for directory: URL) throws {
    guard StudyDirectory.containsStudy(directory) else { return }
    let status = try StatusReader(directory: directory, fetchesResults: false).status()
    print(String(decoding: try status.json(), as: UTF8.self))
  }

  private init(_ directory: URL) throws {
    self.directory = directory
    let pipe = try makePipe(isBlocking: true)
    defer { close(pipe.writeEnd) }
    _ = fcntl(pipe.readEnd, F_SETFL, O_NONBLOCK)
    output = FileHandle(fileDescriptor: pipe.readEnd, closeOnDealloc: true)
    process = try ChildProcess.spawn(
      command: [CurrentExecutable.path, "list", "--status-of", directory.path],
      streams: (input: STDIN_FILENO, output: pipe.writeEnd, errors: pipe.writeEnd))
  }

  /// Returns `nil` if the directory no longer contains a study.
  package func status() throws -> StudyStatus? {
    guard let exitStatus else { throw HeatsweepError("\(directory.path): its file system does not respond") }
    guard exitStatus == .exited(0) else {
      throw HeatsweepError(String(String(decoding: answer, as: UTF8.self).firstLine.trimmingPrefix("Error: ")))
    }
    return answer.isEmpty ? nil : try StudyStatus(json: answer)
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
    answer += bytes.prefix(max(0, count))
    guard exitStatus == nil else {
      try? output.close()
      return
    }
    // A large study or a busy machine is no hanging file system: the process is then runnable, or its counters change.
    let counters = (try? FileHandle(forReadingAtPath: "/proc/\(process)/stat")?.readToEnd()) ?? Data()
    if counters != activity.counters || String(decoding: counters, as: UTF8.self).contains(") R ") {
      activity = (counters, .now)
    }
  }
}
