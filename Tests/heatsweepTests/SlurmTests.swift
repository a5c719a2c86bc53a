import Coordination
import Foundation
import Processes
import TestKit
import Testing

/// A Slurm cluster with one node and five cores, to which it binds jobs. The partition `lab` preempts jobs of `spare`.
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

  /// The variables with which programs find this cluster.
  private let environment: [String: String]

  init(in sandbox: StudySandbox) throws {
    self.sandbox = sandbox
    let directory = sandbox.root.resolvingSymlinksInPath().appending(path: "slurm")
    try FileManager.default.createDirectory(at: directory, withIntermediateDirectories: true)
    environment = ["SLURM_CONF": directory.appending(path: "slurm.conf").path]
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

  /// Runs a command of this cluster in the sandbox, and waits until it exits.
  func attempt(_ command: [String]) throws -> ProgramRun {
    let run = try ProgramRun(
      command, in: sandbox.root, program: URL(filePath: "/usr/bin/env"), environment: environment)
    try run.waitForExit()
    return run
  }

  /// Runs a command that must succeed, and returns its output.
  @discardableResult func run(_ command: String..., sourceLocation: SourceLocation = #_sourceLocation) throws -> String
  {
    let run = try attempt(command)
    try #require(try run.waitForExit() == 0, "\(command): \(run.errors)", sourceLocation: sourceLocation)
    return run.output
  }

  /// Runs `heatsweep run`, which must submit a study.
  /// - Parameter prefix: a command that runs the program.
  func submit(_ arguments: [String], through prefix: [String] = []) throws -> SlurmStudy {
    let run = try attempt(prefix + [Self.program, "run"] + arguments)
    try #require(try run.waitForExit() == 0, "\(run.errors)")
    let jobs = try #require(run.errors.firstMatch(of: /coordinator: job (\d+); workers: job (\d+)/), "\(run.errors)")
    return SlurmStudy(cluster: self, coordinator: String(jobs.1), array: String(jobs.2))
  }

  func status(of directory: String = "output") throws -> String {
    try run(Self.program, "status", directory)
  }

  /// Lets jobs of the default partition wait in the queue, or start.
  func setPartition(isUp: Bool) throws {
    try run("scontrol", "update", "PartitionName=lab", "State=\(isUp ? "UP" : "DOWN")")
  }

  static let program = ProgramRun.program.path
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

  /// The last process of a worker, and the last trial that it has started; `nil` if it has started none.
  func lastStart(of worker: Int) -> (process: pid_t, trial: String)? {
    let log = workerLog(worker)
    guard let start = log.matches(of: /process=(\d+)/).last, let process = pid_t(start.1),
      let trial = log[start.range.upperBound...].matches(of: /starting (\S+)\n/).last
    else { return nil }
    return (process, String(trial.1))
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
    guard let (process, trial) = lastStart(of: worker),
      let files = try? FileManager.default.contentsOfDirectory(atPath: cluster.sandbox.file("models/\(trial)").path),
      files.contains(where: { $0.hasPrefix("checkpoint") }), !files.contains("weights.safetensors")
    else { return nil }
    return WorkerProcess(identifier: process, trial: trial)
  }
}

extension EndToEndTests {
  /// `heatsweep run --slurm` on a real Slurm cluster.
  @Suite(
    .integration(
      if: SlurmCluster.unavailableReason == nil, "no Slurm can be run here: \(SlurmCluster.unavailableReason ?? "")"))
  struct SlurmTests {
    private let cluster: SlurmCluster

    private var sandbox: StudySandbox { cluster.sandbox }

    private static let quick = SmallStudy.text(arms: ["{name: a}"], trials: 1)
    private static let endless = SmallStudy.text(arms: [SmallStudy.endlessArm], trials: 1)
    private static let arguments = ["small.yaml", "--output", "output", "--device", "cpu", "--slurm", "1"]
    private static let hook = ["--on-finish", "echo $HEATSWEEP_OUTCOME >> outcomes"]

    init() throws {
      cluster = try SlurmCluster(in: StudySandbox())
    }

    @Test func `study with interrupted jobs has the reference results`() throws {
      let study = try cluster.submit([
        "tiny.yaml", "--output", "output", "--device", "cpu", "--slurm", "4", "--coordinator-option=--time=10", "--",
        "--partition=spare",
      ])
      #expect(try study.field("TimeLimit", ofJob: study.coordinator) == "00:10:00")
      #expect(try study.field("Partition", ofJob: study.coordinator) == "lab")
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

      // Simulates the time limit of the coordinator.
      try cluster.run("scancel", "--signal=TERM", study.coordinator)
      try eventually("the coordinator stops") { study.coordinatorLog.contains("stopped by Slurm") }
      kill(try #require(workers[steady]).identifier, SIGCONT)
      try eventually("the coordinator has resumed with its worker; it wrote: \(study.coordinatorLog)") {
        study.coordinatorLog.contains("resumed on its previous worker")
      }
      try study.waitForJobs()

      #expect(try String(contentsOf: sandbox.file("endpoint"), encoding: .utf8) == "complete\n")
      for worker in workers.keys {
        // Slurm may restart a requeued job more than once.
        let wasRestarted = try study.field("Restarts", ofJob: study.job(worker)) != "0"
        #expect(wasRestarted == (worker == preempted || worker == requeued), "\(worker)")
      }
      try sandbox.expectMatchesReference()
      let results = try sandbox.results()
      let attempts = workers.mapValues { results[$0.trial]?["attempts"] ?? "" }
      #expect(attempts[steady] == "1")
      // Slurm continues a paused worker before it ends it, so that one at the end of its trial may still finish that.
      #expect(Set(attempts.values).isSubset(of: ["1", "2"]), "\(attempts)")
      let interrupted = Set(workers.values.map(\.trial))
      for (key, row) in results where !interrupted.contains(key) {
        #expect(row["attempts"] == "1", "\(key)")
      }
    }

    @Test func `study is watched, stopped, and resumed by its directory`() throws {
      try sandbox.write(SmallStudy.text(arms: ["{name: a}", SmallStudy.endlessArm], trials: 1), to: "small.yaml")
      let hook = ["--on-finish", "echo $HEATSWEEP_OUTCOME $MARK > outcome", "--prologue", "export MARK=loaded"]
      let first = try cluster.submit(Self.arguments + hook + ["--", "--partition=spare", "--cpus-per-task=2"])
      try sandbox.waitForTraining(of: "size-endless-00")
      let status = try cluster.status()
      #expect(status.hasPrefix("small: running, "), "\(status)")
      #expect(status.contains("Slurm: coordinator, job \(first.coordinator): running on "), "\(status)")
      #expect(status.contains("Slurm: workers, job \(first.array): 1 running\n"), "\(status)")
      #expect(!ProcessList.all(whose: "cmdline", contains: "slurm.key\0--device\0cpu\0--threads\02\0").isEmpty)

      #expect(try cluster.run(SlurmCluster.program, "stop", "output").hasPrefix("small: stopped, "))
      #expect(try cluster.run("squeue", "--noheader") == "")
      #expect(!sandbox.checkpoints("size-endless-00").isEmpty && sandbox.text("outcome") == "")

      try sandbox.succeed(["cancel", "output", "--arm", "endless"])
      let second = try cluster.submit(["output"])
      #expect(try second.field("Partition", ofJob: second.job(1)) == "spare")
      try second.waitForJobs()
      #expect(sandbox.text("outcome") == "incomplete loaded\n", "\(second.coordinatorLog)")
    }

    @Test func `queued study ignores edits of its file, and is not submitted twice`() throws {
      try sandbox.write(Self.quick, to: "small.yaml")
      try cluster.setPartition(isUp: false)
      let stopped = try cluster.submit(Self.arguments)
      #expect(try cluster.run(SlurmCluster.program, "stop", "output").hasPrefix("small: stopped, "))
      #expect(try stopped.field("JobState", ofJob: stopped.coordinator) == "CANCELLED")

      let study = try cluster.submit(["output"])
      let status = try cluster.status()
      #expect(status.hasPrefix("small: queued, 0/1 "), "\(status)")
      // Another login node has no entries under its own name.
      try FileManager.default.removeItem(at: sandbox.root.appending(path: "state/heatsweep/studies"))
      #expect(try cluster.run(SlurmCluster.program, "list").contains(/\nsmall +queued +0\/1\s/))
      #expect(status.contains("Slurm: coordinator, job \(study.coordinator): pending"), "\(status)")
      try sandbox.write(SmallStudy.text(arms: ["{name: a}"], trials: 2), to: "small.yaml")
      for arguments in [Self.arguments, ["output"], ["output", "--local"]] {
        try expectSingleLineError(
          try cluster.attempt([SlurmCluster.program, "run"] + arguments),
          ["is in Slurm's queue already (job \(study.coordinator), pending)", "heatsweep stop"])
      }
      try cluster.setPartition(isUp: true)
      try study.waitForJobs()
      #expect(try sandbox.column("state") == ["size-a-00": "done"])

      let again = try cluster.attempt([SlurmCluster.program, "run", "output"])
      #expect(try again.waitForExit() == 0 && again.errors.contains("nothing was submitted"), "\(again.errors)")
      #expect(try cluster.run("squeue", "--noheader") == "")

      // The command for more trials names no launcher.
      let extended = try cluster.submit(["small.yaml", "--output", "output"])
      try extended.waitForJobs()
      #expect(extended.workerLog(1).contains("starting size-a-01"))
    }

    @Test func `trials that crash every worker fail, and the worker's job continues`() throws {
      let endless = ["b", "c"].map { SmallStudy.endlessArm.replacing("endless", with: $0) }
      try sandbox.write(SmallStudy.text(arms: ["{name: a}"] + endless, trials: 1), to: "small.yaml")
      let study = try cluster.submit(Self.arguments)
      var crashed: Set<pid_t> = []
      try eventually("all jobs end; the worker wrote: \(study.workerLog(1))") {
        if let (process, trial) = study.lastStart(of: 1), trial != "size-a-00", crashed.insert(process).inserted {
          kill(process, SIGABRT)
        }
        return try cluster.run("squeue", "--noheader").isEmpty
      }
      #expect(crashed.count >= 6)
      let states = try sandbox.column("state")
      #expect(states == ["size-a-00": "done", "size-b-00": "failed", "size-c-00": "failed"], "\(study.coordinatorLog)")
    }

    @Test func `worker's job outlasts six kills with finished trials in between`() throws {
      try sandbox.write(SmallStudy.text(arms: ["{name: a}", SmallStudy.endlessArm], trials: 7), to: "small.yaml")
      // Each kill looks like one for lack of memory, for which this cluster has no control groups: srun returns 1.
      let srun = #"srun() { command srun "$@"; local code=$?; return $((code == 137 ? 1 : code)); }"#
      let study = try cluster.submit(Self.arguments + ["--prologue", srun])
      var interrupted: Set<String> = []
      try eventually("all jobs end; the worker wrote: \(study.workerLog(1))") {
        // The arms take turns, so that a trial of the first one has finished before each kill.
        if let (process, trial) = study.lastStart(of: 1), trial.contains("endless"), interrupted.insert(trial).inserted
        {
          if interrupted.count <= 6 { kill(process, SIGKILL) }
          try sandbox.succeed("cancel", "output", trial)
        }
        return try cluster.run("squeue", "--noheader").isEmpty
      }
      #expect(study.workerLog(1).matches(of: /process=\d+/).count == 7, "\(study.workerLog(1))")
      let states = try sandbox.column("state").values
      #expect(states.count { $0 == "done" } == 7 && states.count { $0 == "cancelled" } == 7, "\(study.coordinatorLog)")
    }

    @Test func `workers outlast a requeue of the coordinator, but not its failure`() throws {
      try sandbox.write(Self.endless, to: "small.yaml")
      let study = try cluster.submit(
        Self.arguments + Self.hook + ["--prologue", "set -eu", "--prologue", "test ! -e refuse"])
      try sandbox.waitForTraining(of: "size-endless-00")
      try sandbox.write(Self.endless.replacing("epochs: 10000", with: "epochs: 1"), to: "small.yaml")
      try cluster.run("scontrol", "requeue", study.coordinator)
      try eventually("the coordinator is back; it wrote: \(study.coordinatorLog)") {
        study.coordinatorLog.contains("resumed on its previous worker")
      }

      try sandbox.write("", to: "refuse")
      try cluster.run("scontrol", "requeue", study.coordinator)
      try study.waitForJobs()
      #expect(try study.field("JobState", ofJob: study.job(1)) == "CANCELLED")
      let status = try cluster.status()
      #expect(status.hasPrefix("small: failed, "), "\(status)")
      #expect(sandbox.text("outcomes") == "failed\n")
      #expect(status.contains("exit code 1: --prologue: 'test ! -e refuse' has failed; see "), "\(status)")
      #expect(try cluster.run(SlurmCluster.program, "logs", "output").contains("'test ! -e refuse' has failed; see "))
    }

    @Test func `coordinator waits for a lock that is still held, and its death runs the command`() throws {
      try sandbox.write(Self.endless, to: "small.yaml")
      try cluster.setPartition(isUp: false)
      let study = try cluster.submit(Self.arguments + Self.hook)
      let path = sandbox.file("study.lock").path
      // This process stands for a coordinator on a node that Slurm has marked as down.
      try FileLock.withLock(path) {
        try cluster.setPartition(isUp: true)
        try eventually("the job waits: \(study.coordinatorLog)") { study.coordinatorLog.contains("holds the lock") }
        try eventually("the worker has started") { study.workerLog(1).contains("process=") }
      }
      try sandbox.waitForTraining(of: "size-endless-00")
      let coordinator = try #require(FileLock.holder(path))
      try #require(coordinator > 0)
      kill(coordinator, SIGKILL)
      try study.waitForJobs()
      #expect(try cluster.status().hasPrefix("small: died, "))
      #expect(sandbox.text("outcomes") == "died\n", "\(study.coordinatorLog)")
    }

    @Test func `idle worker leaves, and the time limit outlasts a requeue but not a new run`() throws {
      try sandbox.write(Self.endless + "max_time: {study: 8 h}\n", to: "small.yaml")
      let study = try cluster.submit(Array(Self.arguments.dropLast()) + ["3"] + Self.hook)
      try eventually("one of the two idle workers has left: \(study.coordinatorLog)") {
        try (1...3).count { try study.field("JobState", ofJob: study.job($0)) == "COMPLETED" } == 1
      }
      try cluster.setPartition(isUp: false)
      try cluster.run("scancel", "--signal=TERM", study.coordinator)
      try eventually("the coordinator is requeued") {
        try study.field("JobState", ofJob: study.coordinator) == "PENDING"
      }
      let file = sandbox.file("slurm-jobs/used-time.json")
      var used = try JSONDecoder().decode(UsedTime.self, from: Data(contentsOf: file))
      used.study = try #require(used.study) + .seconds(8 * 3600)
      try JSONEncoder().encode(used).write(to: file)
      try cluster.setPartition(isUp: true)
      try study.waitForJobs()
      #expect(sandbox.text("outcomes") == "incomplete\n", "\(study.coordinatorLog)")

      try cluster.setPartition(isUp: false)
      _ = try cluster.submit(["output"])
      #expect(!sandbox.exists("slurm-jobs/used-time.json"))
    }

    @Test func `jobs that have trained the models also edit and occlude`() throws {
      let local = try sandbox.runStudyWithModelTasks()
      let study = try cluster.submit(["tiny.yaml", "--output", "output", "--device", "cpu", "--slurm", "2"])
      try study.waitForJobs()
      try sandbox.expectModelTasks(of: local, in: study.coordinatorLog)
    }

    @Test func `study fails if the jobs of all its workers do`() throws {
      try sandbox.write(Self.quick, to: "small.yaml")
      try cluster.submit(Self.arguments + Self.hook + ["--prologue", #"test -z "$SLURM_ARRAY_JOB_ID""#]).waitForJobs()
      #expect(sandbox.text("outcomes") == "failed\n")
      #expect(try cluster.status().contains("error: all jobs of the workers have ended; see their logs in "))
    }

    @Test func `study file with a typo is not submitted`() throws {
      try sandbox.write(Self.quick.replacing("epochs", with: "epoch"), to: "small.yaml")
      try expectSingleLineError(
        try cluster.attempt([SlurmCluster.program, "run"] + Self.arguments), ["small.yaml:3: epoch: "])
      #expect(try cluster.run("squeue", "--noheader", "--states=all") == "")
    }

    @Test func `study is submitted from a job step that is bound to other cores`() throws {
      try sandbox.write(Self.quick, to: "small.yaml")
      let shell = ["srun", "--cpu-bind=cores", "--cpus-per-task=2", "env"]
      let variables = ["SBATCH_ARRAY_INX=1-3", "SBATCH_WAIT=1", "SRUN_CPUS_PER_TASK=9", "SQUEUE_STATES=failed"]
      let study = try cluster.submit(Self.arguments, through: shell + variables)
      try study.waitForJobs()
      #expect(try sandbox.column("state") == ["size-a-00": "done"], "\(study.coordinatorLog)")
    }

    @Test func `defaults for sbatch apply to the jobs, or are named`() throws {
      try sandbox.write(Self.quick, to: "small.yaml")
      try cluster.setPartition(isUp: false)
      let variables = ["SBATCH_TIMELIMIT=17", "SBATCH_MEM_PER_NODE=1", "SBATCH_ARRAY_INX=1-3"]
      let run = try cluster.attempt(variables + [SlurmCluster.program, "run"] + Self.arguments)
      #expect(run.errors.contains("warning: SBATCH_ARRAY_INX is ignored"), "\(run.errors)")
      #expect(try cluster.run("squeue", "--noheader", "--format=%l %m") == "17:00 1M\n17:00 1M\n")
    }

    @Test func `output directory may have characters that Slurm and shells interpret`() throws {
      try sandbox.write(Self.quick, to: "small.yaml")
      let directory = #"100% of %j's \n $HOME"#
      let study = try cluster.submit(["small.yaml", "--output", directory, "--device", "cpu", "--slurm", "1"])
      try study.waitForJobs()
      #expect(try cluster.status(of: directory).hasPrefix("small: complete, "))
      #expect(sandbox.text("\(directory)/logs/coordinator-\(study.coordinator).log").contains("report: "))
      #expect(sandbox.text("\(directory)/logs/worker-\(study.array)-1.log").contains("starting size-a-00"))
    }

    @Test func `workers reach a coordinator whose name cannot be resolved`() throws {
      // In the jobs, heatsweep takes the node for another machine, whose name cannot be resolved.
      try sandbox.write(
        """
        #define _GNU_SOURCE
        #include <errno.h>
        #include <string.h>
        #include <sys/utsname.h>
        int gethostname(char *name, size_t length) {
          struct utsname system;
          uname(&system);
          strncpy(name, strcmp(program_invocation_short_name, "heatsweep") ? system.nodename : "node.invalid", length);
          return 0;
        }

        """, to: "name.c")
      try cluster.run("cc", "-shared", "-fPIC", "name.c", "-o", "name.so")
      try sandbox.write(Self.endless, to: "small.yaml")
      let options = ["--prologue", "export LD_PRELOAD=$PWD/name.so", "--advertise", "given.invalid"]
      let study = try cluster.submit(Self.arguments + options)
      try sandbox.waitForTraining(of: "size-endless-00")
      let log = study.workerLog(1)
      #expect(log.contains(/no answer from tcp:\/\/given\.invalid:\d+; trying tcp:\/\/node\.invalid:/), "\(log)")
      #expect(try cluster.status().hasPrefix("small: running, "))
      #expect(try cluster.run(SlurmCluster.program, "stop", "output").hasPrefix("small: stopped, "))
    }

    @Test func `coordinator is cancelled if the workers are rejected`() throws {
      try sandbox.write(Self.quick, to: "small.yaml")
      let run = try cluster.attempt([SlurmCluster.program, "run"] + Self.arguments + ["--", "--partition=nowhere"])
      #expect(try run.waitForExit() == 1)
      #expect(run.errors.contains("Error: cannot submit the workers: sbatch: invalid partition"), "\(run.errors)")
      #expect(try cluster.run("squeue", "--noheader") == "")
      let export = try cluster.attempt([SlurmCluster.program, "export", "output"])
      #expect(export.errors.contains("has no trained model yet; see: heatsweep status "), "\(export.errors)")
    }
  }
}
