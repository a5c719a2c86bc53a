import Foundation
import TestKit
import Testing

/// A Slurm cluster with one node and five cores. The partition `lab` preempts jobs of `spare`.
final class SlurmCluster {
  /// The reason why Slurm cannot be started, or `nil` if it can.
  static let unavailableReason: String? = {
    let path = (ProcessInfo.processInfo.environment["PATH"] ?? "") + ":/usr/sbin"
    let directories = path.split(separator: ":").map(String.init)
    let missing = ["munged", "slurmctld", "slurmd", "sbatch"].filter { name in
      !directories.contains { FileManager.default.isExecutableFile(atPath: "\($0)/\(name)") }
    }
    if !missing.isEmpty { return "not installed: \(missing.joined(separator: ", "))" }
    return geteuid() == 0 ? nil : "only root can start slurmd"
  }()

  let sandbox: StudySandbox
  private let daemons = Process()

  /// The daemons exit when this pipe is closed, even if this process is killed.
  private let lifeline = Pipe()

  private let environment: [String: String]

  init(in sandbox: StudySandbox) throws {
    self.sandbox = sandbox
    let directory = sandbox.root.resolvingSymlinksInPath().appending(path: "slurm")
    try FileManager.default.createDirectory(at: directory, withIntermediateDirectories: true)
    environment = ProcessInfo.processInfo.environment.merging([
      "SLURM_CONF": directory.appending(path: "slurm.conf").path, "HEATSWEEP": ProgramRun.program.path,
      "HEATSWEEP_CACHE": sandbox.root.appending(path: "cache").path, "TMPDIR": sandbox.root.path,
    ]) { $1 }
    let output = Pipe()
    daemons.executableURL = repositoryRoot.appending(path: "Tests/Fixtures/slurm-cluster")
    daemons.arguments = [directory.path]
    daemons.standardInput = lifeline
    daemons.standardOutput = output
    try daemons.run()
    let line = String(decoding: output.fileHandleForReading.availableData, as: UTF8.self)
    try #require(line == "ready\n", "Slurm did not start")
  }

  deinit {
    try? lifeline.fileHandleForWriting.close()
    daemons.waitUntilExit()
  }

  /// Runs a command of this cluster in the sandbox.
  /// - Returns: the exit code, and the output including errors.
  func attempt(_ command: [String]) throws -> (code: Int32, output: String) {
    let process = Process()
    process.executableURL = URL(filePath: "/usr/bin/env")
    process.arguments = command
    process.currentDirectoryURL = sandbox.root
    process.environment = environment
    process.standardInput = FileHandle.nullDevice
    let pipe = Pipe()
    process.standardOutput = pipe
    process.standardError = pipe
    try process.run()
    let output = String(decoding: pipe.fileHandleForReading.readDataToEndOfFile(), as: UTF8.self)
    process.waitUntilExit()
    return (process.terminationStatus, output)
  }

  /// Runs a command that must succeed, and returns its output.
  @discardableResult func run(_ command: String..., sourceLocation: SourceLocation = #_sourceLocation) throws -> String
  {
    let (code, output) = try attempt(command)
    try #require(code == 0, "\(command): \(output)", sourceLocation: sourceLocation)
    return output
  }

  /// Submits the tiny study, with the coordinator in `lab` and the workers in `spare`.
  func submitStudy(workers: Int) throws -> SlurmStudy {
    let line = try run(Self.submit, "tiny.yaml", "output", "\(workers)", "--time=10", "--", "--partition=spare")
    let jobs = try #require(line.firstMatch(of: /coordinator: job (\d+); workers: array (\d+)\./), "\(line)")
    return SlurmStudy(cluster: self, coordinator: String(jobs.1), array: String(jobs.2))
  }

  static let submit = repositoryRoot.appending(path: "cluster/slurm/submit").path
}

/// A study submitted to Slurm.
struct SlurmStudy {
  let cluster: SlurmCluster

  /// The job ID of the coordinator.
  let coordinator: String

  /// The ID of the workers' job array.
  let array: String

  /// The job ID of a worker. Numbers start at 1.
  func job(_ worker: Int) -> String {
    "\(array)_\(worker)"
  }

  var coordinatorLog: String { log("coordinator-\(coordinator)") }

  func workerLog(_ worker: Int) -> String {
    log("worker-\(array)-\(worker)")
  }

  /// Pauses workers between the first checkpoint and the end of a trial.
  /// - Returns: the processes and trials by worker number.
  func workersPausedWhileTraining(workers: Int) throws -> [Int: WorkerProcess] {
    var paused: [Int: WorkerProcess] = [:]
    try eventually("\(workers) workers are training; the coordinator wrote: \(coordinatorLog)") {
      for worker in 1...workers where paused[worker] == nil {
        guard let process = training(worker) else { continue }
        kill(process.identifier, SIGSTOP)
        try eventually("worker \(worker) is paused") { WorkerProcess.isPaused(process.identifier) }
        // Otherwise, the trial has just finished.
        if training(worker)?.trial == process.trial {
          paused[worker] = process
        } else {
          kill(process.identifier, SIGCONT)
        }
      }
      return paused.count == workers
    }
    return paused
  }

  /// Waits until all jobs have ended.
  func waitForJobs(sourceLocation: SourceLocation = #_sourceLocation) throws {
    try eventually("all jobs end; the coordinator wrote: \(coordinatorLog)", sourceLocation) {
      try cluster.run("squeue", "--noheader").isEmpty
    }
  }

  /// A field of a job in the output of `scontrol`, such as `JobState`.
  func field(_ name: String, ofJob job: String) throws -> String {
    let text = try cluster.run("scontrol", "--oneliner", "show", "job", job)
    let word = text.split(whereSeparator: \.isWhitespace).first { $0.hasPrefix("\(name)=") }
    return try #require(word, "\(text)").dropFirst(name.count + 1).description
  }

  private func log(_ name: String) -> String {
    (try? String(contentsOf: cluster.sandbox.file("logs/\(name).log"), encoding: .utf8)) ?? ""
  }

  /// The process and the last trial of a worker, if the trial has a checkpoint but no weights yet.
  private func training(_ worker: Int) -> WorkerProcess? {
    let log = workerLog(worker)
    guard let process = log.matches(of: /process=(\d+)/).last.flatMap({ pid_t($0.1) }),
      let trial = log.matches(of: /starting (\S+)\n/).last.map({ String($0.1) }),
      let files = try? FileManager.default.contentsOfDirectory(atPath: cluster.sandbox.file("models/\(trial)").path),
      files.contains(where: { $0.hasPrefix("checkpoint") }), !files.contains("weights.safetensors")
    else { return nil }
    return WorkerProcess(identifier: process, trial: trial)
  }
}

extension EndToEndTests {
  /// The batch files in `cluster/slurm` on a real Slurm cluster.
  @Suite(
    .integration(
      if: SlurmCluster.unavailableReason == nil, "no Slurm can be run here: \(SlurmCluster.unavailableReason ?? "")"))
  struct SlurmTests {
    private let cluster: SlurmCluster

    private var sandbox: StudySandbox { cluster.sandbox }

    init() throws {
      cluster = try SlurmCluster(in: StudySandbox())
    }

    @Test func `study with interrupted jobs has the reference results`() throws {
      let study = try cluster.submitStudy(workers: 4)
      let workers = try study.workersPausedWhileTraining(workers: 4)

      // All five cores are in use, so a job in the other partition preempts one of the workers.
      try cluster.run("sbatch", "--partition=lab", "--output=/dev/null", "--wrap=true")
      var preempted: Int?
      try eventually("a worker is preempted") {
        preempted = workers.first { WorkerProcess.hasEnded($0.value.identifier) }?.key
        return preempted != nil
      }
      let others = workers.keys.filter { $0 != preempted }.sorted()
      let requeued = others[0]
      let cancelled = others[1]
      let steady = others[2]
      try cluster.run("scontrol", "requeue", study.job(requeued))
      try cluster.run("scancel", study.job(cancelled))
      for worker in [requeued, cancelled] {
        try eventually("worker \(worker) ends") { WorkerProcess.hasEnded(workers[worker]?.identifier ?? 0) }
      }

      // Simulates the time limit of the coordinator, which restarts on another port.
      try cluster.run("scancel", "--signal=TERM", study.coordinator)
      try eventually("the coordinator stops") { study.coordinatorLog.contains("stopped; progress is saved") }
      kill(try #require(workers[steady]).identifier, SIGCONT)
      try eventually("the coordinator has resumed with its worker; it wrote: \(study.coordinatorLog)") {
        study.coordinatorLog.contains("resumed on its previous worker")
      }
      try study.waitForJobs()

      #expect(try String(contentsOf: sandbox.file("endpoint"), encoding: .utf8) == "complete\n")
      #expect(study.workerLog(steady).matches(of: /connecting to/).count == 2, "\(study.workerLog(steady))")
      for (worker, state, restarts) in [
        (preempted, "COMPLETED", "1"), (requeued, "COMPLETED", "1"), (cancelled, "CANCELLED", "0"),
        (steady, "COMPLETED", "0"),
      ] {
        let job = study.job(try #require(worker))
        let end = try ["JobState", "Restarts"].map { try study.field($0, ofJob: job) }
        // Slurm may restart a requeued job more than once.
        #expect(end[0] == state && (end[1] == "0") == (restarts == "0"), "\(job): \(end)")
      }
      try sandbox.expectMatchesReference()
      let results = try sandbox.results()
      for (worker, process) in workers {
        #expect(results[process.trial]?["attempts"] == (worker == steady ? "1" : "2"), "\(process.trial)")
      }
      let interrupted = Set(workers.values.map(\.trial))
      for (key, row) in results where !interrupted.contains(key) {
        #expect(row["attempts"] == "1", "\(key)")
      }
    }

    @Test func `cancelled study resumes when it is submitted again`() throws {
      let first = try cluster.submitStudy(workers: 2)
      let workers = try first.workersPausedWhileTraining(workers: 2)
      try cluster.run("scancel", first.array)
      for (worker, process) in workers {
        try eventually("worker \(worker) ends") { WorkerProcess.hasEnded(process.identifier) }
        #expect(first.workerLog(worker).contains("stopped trial"))
      }
      try cluster.run("scancel", first.coordinator)
      try first.waitForJobs()
      #expect(!sandbox.hasFinalReport)
      let second = try cluster.submitStudy(workers: 3)
      try second.waitForJobs()
      try sandbox.expectMatchesReference()
      // A finished study is not repeated.
      let table = try Data(contentsOf: sandbox.file("results.csv"))
      let third = try cluster.submitStudy(workers: 1)
      try third.waitForJobs()
      #expect(third.coordinatorLog.contains("8 already finished"))
      #expect(try third.field("JobState", ofJob: third.job(1)) == "COMPLETED")
      #expect(try Data(contentsOf: sandbox.file("results.csv")) == table)
    }

    @Test func `coordinator is cancelled if the workers are rejected`() throws {
      let (code, output) = try cluster.attempt(
        [SlurmCluster.submit, "tiny.yaml", "output", "2", "--", "--partition=nowhere"])
      #expect(code == 1)
      #expect(
        output.hasSuffix("submit: Slurm rejected the workers; cancelled the coordinator\n"), "\(output)")
      try eventually("the queue is empty") { try cluster.run("squeue", "--noheader").isEmpty }
    }
  }
}

/// Errors of `cluster/slurm/submit` that do not need Slurm.
@Suite struct SubmitErrorTests {
  @Test(arguments: [
    (["tiny.yaml", "output"], "usage: submit STUDY OUTPUT WORKERS [OPTION...] [-- OPTION...]"),
    (["none.yaml", "output", "2"], "study file 'none.yaml' not found"),
    (["tiny.yaml", "output", "two"], "expected a number of workers, found 'two'"),
    (["tiny.yaml", "output", "0"], "expected a number of workers, found '0'"),
    (["tiny.yaml", "output", "2"], "program 'no/heatsweep' not found; set HEATSWEEP to its path"),
  ])
  func `invalid argument is a one-line error`(arguments: [String], line: String) throws {
    let sandbox = try StudySandbox()
    let process = Process()
    process.executableURL = URL(filePath: SlurmCluster.submit)
    process.arguments = arguments
    process.currentDirectoryURL = sandbox.root
    process.environment = ProcessInfo.processInfo.environment.merging(["HEATSWEEP": "no/heatsweep"]) { $1 }
    let pipe = Pipe()
    process.standardError = pipe
    try process.run()
    let output = String(decoding: pipe.fileHandleForReading.readDataToEndOfFile(), as: UTF8.self)
    process.waitUntilExit()
    #expect(process.terminationStatus == 1)
    #expect(output == "submit: \(line)\n")
    #expect(!FileManager.default.fileExists(atPath: sandbox.output.path))
  }
}
