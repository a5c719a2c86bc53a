import Cluster
import Files
import Foundation
import TestKit
import Testing
import ZeroMQ

/// A temporary directory with a sweep of the fixture program. Its processes are killed and its files removed on
/// deinitialization.
final class FixtureSweep {
  /// A process of the fixture program.
  final class Run {
    let process = Process()
    private let standardOutput: URL
    private let standardError: URL

    init(_ arguments: [String], environment: [String: String], files: URL, host: String? = nil) throws {
      standardOutput = files.appending(path: "\(UUID().uuidString).out")
      standardError = files.appending(path: "\(UUID().uuidString).err")
      process.executableURL = FixtureSweep.program
      process.arguments = arguments
      if let host {
        let rename = ["unshare", "--uts", "sh", "-c", #"hostname "$0" && exec "$@""#, host]
        process.executableURL = URL(filePath: "/usr/bin/env")
        process.arguments = rename + [FixtureSweep.program.path] + arguments
      }
      process.environment = ProcessInfo.processInfo.environment.merging(environment) { $1 }
      process.environment?["TMPDIR"] = files.path
      process.environment?["XDG_STATE_HOME"] = files.appending(path: "state").path
      process.standardInput = FileHandle.nullDevice
      try process.run(output: standardOutput, errors: standardError)
    }

    var output: String { (try? String(contentsOf: standardOutput, encoding: .utf8)) ?? "" }

    var errors: String { (try? String(contentsOf: standardError, encoding: .utf8)) ?? "" }

    func signal(_ number: Int32) {
      kill(process.processIdentifier, number)
    }

    /// Waits for the process.
    /// - Returns: the exit code, or the negated signal.
    @discardableResult func exitCode(sourceLocation: SourceLocation = #_sourceLocation) throws -> Int32 {
      try eventually("the process exits; it wrote: \(errors)", sourceLocation) { !process.isRunning }
      return process.terminationReason == .exit ? process.terminationStatus : -process.terminationStatus
    }
  }

  let root: URL

  var directory: URL { root.appending(path: "output") }

  /// A fixed socket path, so that workers find restarted coordinators.
  var endpoint: String { "ipc://\(root.path)/socket" }

  private var study: URL { root.appending(path: "study") }

  private var runs: [Run] = []
  private var workerDirectories: [URL] = []

  /// - Parameter trials: behaviors by trial number; the IDs are `t0`, `t1`, ...
  init(_ trials: [String]) throws {
    root = FileManager.default.temporaryDirectory.appending(path: "cluster-test-\(UUID().uuidString)")
    // Required for sockets.
    let mode = [FileAttributeKey.posixPermissions: 0o700]
    try FileManager.default.createDirectory(at: root, withIntermediateDirectories: true, attributes: mode)
    try FileManager.default.createDirectory(at: directory, withIntermediateDirectories: true)
    let lines = trials.enumerated().map { "t\($0) \($1)\n" }
    try Data(lines.joined().utf8).write(to: study)
  }

  deinit {
    ProcessList.removeTemporaryDirectory(root)
  }

  /// Built next to the test bundle.
  private static let program: URL = {
    let tests = (try? FileManager.default.destinationOfSymbolicLink(atPath: "/proc/self/exe")) ?? ""
    return URL(filePath: tests).deletingLastPathComponent().appending(path: "sweep-fixture")
  }()

  /// Starts a coordinator.
  /// - Parameter directory: another path of the output directory.
  func start(
    workers: Int, endpoint: String? = nil, directory: URL? = nil, environment: [String: String] = [:]
  ) throws -> Run {
    let output = (directory ?? self.directory).path
    return try launch(["run", study.path, output, "\(workers)"] + (endpoint.map { [$0] } ?? []), environment)
  }

  /// Starts a worker that is not a child of the coordinator.
  /// - Parameter directory: name of a separate directory, as on another machine; `nil` to share the coordinator's.
  /// - Parameter host: another host name, which requires root.
  func startWorker(
    _ endpoint: String, key: URL? = nil, name: String = "outside", directory: String? = nil,
    host: String? = nil, environment: [String: String] = [:]
  ) throws -> Run {
    var arguments = ["worker", "--connect", endpoint, "--name", name] + (key.map { ["--key", $0.path] } ?? [])
    if let directory {
      let url = root.appending(path: directory)
      try FileManager.default.createDirectory(at: url, withIntermediateDirectories: true)
      if !workerDirectories.contains(url) { workerDirectories.append(url) }
      arguments += ["--directory", url.path]
    }
    return try launch(arguments, environment, host: host)
  }

  private func launch(_ arguments: [String], _ environment: [String: String], host: String? = nil) throws -> Run {
    let run = try Run(arguments, environment: environment, files: root, host: host)
    runs.append(run)
    return run
  }

  /// Releases waiting trials in all directories: those with the behavior `waits`, or `waits-longer` for
  /// `release-longer`.
  func release(_ name: String = "release") throws {
    for url in [directory] + workerDirectories {
      try Data().write(to: url.appending(path: name))
    }
  }

  /// Removes the cause of failures.
  func repair() throws {
    try Data().write(to: directory.appending(path: "repaired"))
  }

  /// Waits until a trial with the behavior `waits` has saved its fifth checkpoint.
  /// - Returns: the process ID of its worker.
  func waitingProcess(_ trialID: String, sourceLocation: SourceLocation = #_sourceLocation) throws -> pid_t {
    let file = directory.appending(path: "reached-\(trialID)")
    try eventually("\(trialID) is waiting", sourceLocation) { FileManager.default.fileExists(atPath: file.path) }
    let process = try #require(pid_t(try String(contentsOf: file, encoding: .utf8)))
    try FileManager.default.removeItem(at: file)
    return process
  }

  /// A line such as `attempt 1 from step 0` per training of the trial.
  /// - Parameter directory: the worker's directory; `nil` for the coordinator's.
  func trainings(_ trialID: String, in directory: String? = nil) throws -> [String] {
    let base = directory.map { root.appending(path: $0) } ?? self.directory
    return try String(contentsOf: base.appending(path: "trainings-\(trialID)"), encoding: .utf8)
      .split(separator: "\n").map(String.init)
  }

  func stored() throws -> StoredStudy {
    try StoredStudy(directory: directory)
  }
}

/// Whether a process has exited. Includes zombies.
func hasExited(_ process: pid_t) -> Bool {
  guard let status = try? String(contentsOfFile: "/proc/\(process)/stat", encoding: .utf8) else { return true }
  return status.split(separator: ")").last?.hasPrefix(" Z") ?? true
}

/// A fault to inject into a fixture process.
struct Fault: Sendable, CustomStringConvertible {
  enum Role: String, CaseIterable, Sendable {
    case coordinator, worker
  }

  enum Action: String, Sendable {
    case kill, stop
  }

  var role: Role
  var point: FaultPoint

  /// 1 for the first time that the process reaches the fault point.
  var occurrence = 1

  var action = Action.kill

  var description: String { "\(role) \(point) \(occurrence)" }

  /// Environment that injects the fault into the first process that reaches it.
  func environment(in sweep: FixtureSweep) -> [String: String] {
    ["FIXTURE_FAULT": "\(role) \(point.rawValue) \(occurrence) \(action) \(marker(in: sweep).path)"]
  }

  /// Whether a process reached the fault point.
  func happened(in sweep: FixtureSweep) -> Bool {
    FileManager.default.fileExists(atPath: marker(in: sweep).path)
  }

  private func marker(in sweep: FixtureSweep) -> URL {
    sweep.root.appending(path: "fault")
  }
}

extension FixtureSweep {
  /// The output of a run without faults, with one worker.
  static func expectedOutput(_ trials: [String]) throws -> String {
    let sweep = try FixtureSweep(trials)
    try sweep.release()
    let run = try sweep.start(workers: 1)
    try #require(try run.exitCode() == 0, "\(run.errors)")
    return run.output
  }

  /// Whether a trial is waiting in a worker's directory.
  func isWaiting(_ trialID: String, in directory: String) -> Bool {
    exists("\(directory)/reached-\(trialID)")
  }

  /// Whether a worker's directory contains an unacknowledged result.
  func hasPendingResult(_ trialID: String, in directory: String) -> Bool {
    let paths = try? FileManager.default.subpathsOfDirectory(atPath: root.appending(path: directory).path)
    return paths?.contains { $0.hasSuffix("/\(trialID)/result.pending") } ?? false
  }

  func exists(_ path: String) -> Bool {
    FileManager.default.fileExists(atPath: root.appending(path: path).path)
  }
}

extension FixtureSweep.Run {
  /// Whether the process is paused, as by SIGSTOP.
  var isPaused: Bool {
    let status = try? String(contentsOfFile: "/proc/\(process.processIdentifier)/stat", encoding: .utf8)
    return status?.split(separator: ")").last?.hasPrefix(" T") ?? false
  }
}

/// A sweep with a tcp endpoint and keys.
final class FixtureNetwork {
  let sweep: FixtureSweep
  let keys: KeyDirectory

  /// On the loopback interface, with a port that was free.
  let endpoint: String

  init(_ trials: [String]) throws {
    sweep = try FixtureSweep(trials)
    keys = KeyDirectory(sweep.root.appending(path: "keys"))
    let probe = try Socket(.router, in: Context())
    try probe.bind("tcp://127.0.0.1:*")
    endpoint = probe.lastEndpoint
  }

  var port: UInt16 { UInt16(endpoint.split(separator: ":").last ?? "") ?? 0 }

  func makeKey(_ name: String) throws -> URL {
    try keys.makeWorkerKey(name: name)
  }

  func start(workers: Int = 0, environment: [String: String] = [:]) throws -> FixtureSweep.Run {
    let own = ["FIXTURE_KEYS": keys.url.path]
    return try sweep.start(workers: workers, endpoint: endpoint, environment: own.merging(environment) { $1 })
  }

  func startWorker(key: URL) throws -> FixtureSweep.Run {
    try sweep.startWorker(endpoint, key: key)
  }
}
