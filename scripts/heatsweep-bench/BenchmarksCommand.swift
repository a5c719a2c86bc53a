import ArgumentParser
import Cluster
import Files
import Foundation
import Glibc
import Logging
import Processes
import StudyRuns

/// The program that measures the published speed figures. `scripts/bench` builds and runs it.
@main struct BenchmarksCommand: ParsableCommand {
  static let configuration = CommandConfiguration(
    commandName: "heatsweep-bench", abstract: "Run benchmarks. They print JSON.",
    subcommands: [
      BenchStepCommand.self, BenchPassCommand.self, BenchSweepCommand.self, BenchReportCommand.self,
      BenchSearchCommand.self, BenchSamplerCommand.self, BenchLoaderCommand.self, NoOpWorkerCommand.self,
    ])
}

/// The worker process of `sweep` without a study, started by the coordinator.
struct NoOpWorkerCommand: ParsableCommand {
  static let configuration = CommandConfiguration(commandName: "worker", shouldDisplay: false)

  @Option var connect: String

  @Option var name: String

  @Option var identity: String

  @Flag var supervised = false

  func run() throws {
    var options = WorkerOptions(endpoint: connect, build: try CurrentExecutable.buildID())
    options.name = name
    options.identity = identity
    options.isSupervised = supervised
    let log = Logger(label: "bench") { StreamLogHandler.standardError(label: $0) }
    _ = try Worker(options: options, runner: NoOpRunner(), log: log).run()
  }
}

/// Returns the payload of a trial as its result, without training.
private struct NoOpRunner: TrialRunner {
  func run(_ trial: TrialSession) throws -> TrialOutcome {
    TrialOutcome(payload: trial.payload, reproducible: trial.payload, kind: .done)
  }
}

/// Returns the path of the program `heatsweep` beside this one, whose commands and workers some benchmarks measure.
func heatsweepPath() throws -> String {
  let path = CurrentExecutable.siblingPath("heatsweep")
  guard FileManager.default.isExecutableFile(atPath: path) else {
    throw HeatsweepError("\(path): no such program; run the benchmark with scripts/bench, which builds it")
  }
  return path
}

/// The result of a benchmark as a line of JSON.
package func jsonLine(_ result: some Encodable) throws -> String {
  let encoder = JSONEncoder.stable
  encoder.keyEncodingStrategy = .convertToSnakeCase
  return String(decoding: try encoder.encode(result), as: UTF8.self)
}

/// Throws a `HeatsweepError` unless the value of an option is in its range.
func requireOption(_ option: String, _ value: Int, in range: ClosedRange<Int>) throws {
  if let message = range.error(for: value, of: option) { throw HeatsweepError(message) }
}

/// A temporary directory that is deleted with its last reference.
final class TemporaryDirectory {
  let url = FileManager.default.temporaryDirectory.appending(path: "heatsweep-bench-\(UUID().uuidString)")

  init() throws {
    try url.makeDirectory()
  }

  deinit {
    try? FileManager.default.removeItem(at: url)
  }
}

/// Resources that this process, or all its child processes that have ended, have used so far.
enum ResourceUsage {
  /// The peak resident set size in MiB. Linux reports kilobytes.
  static var peakMemory: Int { Int(usage(of: RUSAGE_SELF).ru_maxrss) / 1024 }

  /// Returns the sum of user and system CPU time, in seconds.
  static func cpuSeconds(of who: __rusage_who) -> Double {
    let used = usage(of: who)
    let seconds: Int = used.ru_utime.tv_sec + used.ru_stime.tv_sec
    let microseconds: Int = used.ru_utime.tv_usec + used.ru_stime.tv_usec
    return Double(seconds) + Double(microseconds) / 1e6
  }

  private static func usage(of who: __rusage_who) -> rusage {
    var usage = rusage()
    getrusage(Int32(who.rawValue), &usage)
    return usage
  }
}
