import Foundation
import TestKit
import Testing

/// A worker process and its current trial.
struct WorkerProcess {
  let identifier: pid_t
  let trial: String

  /// All worker processes of a run.
  static func all(of run: ProgramRun) -> [pid_t] {
    let processes = (try? FileManager.default.contentsOfDirectory(atPath: "/proc")) ?? []
    return processes.compactMap { pid_t($0) }.filter { parent(of: $0) == run.identifier }
  }

  /// Pauses a worker between the first checkpoint and the end of a trial.
  static func pausedWhileTraining(_ run: ProgramRun, _ sandbox: StudySandbox) throws -> WorkerProcess {
    var found: WorkerProcess?
    try eventually("a worker is training; the run wrote: \(run.errors)") {
      try #require(run.isRunning, "the run ended too early: \(run.errors)")
      for process in all(of: run) where isTraining(process, sandbox) != nil {
        kill(process, SIGSTOP)
        try eventually("worker \(process) is paused") { isPaused(process) }
        if let trial = isTraining(process, sandbox), !areFeaturesBeingWritten(in: sandbox) {
          found = WorkerProcess(identifier: process, trial: trial)
          return true
        }
        // The trial has just finished, or features are being written.
        kill(process, SIGCONT)
      }
      return false
    }
    return try #require(found)
  }

  /// Waits until all threads of a worker sleep, and its trainer has not run since the last look.
  static func waitUntilTrainerWaits(in process: pid_t) throws {
    func read(_ thread: pid_t, _ name: String) -> String? {
      try? String(contentsOfFile: "/proc/\(process)/task/\(thread)/\(name)", encoding: .utf8)
    }

    var previous: [String?] = []
    try eventually("the trainer waits") {
      let threads = try FileManager.default.contentsOfDirectory(atPath: "/proc/\(process)/task").compactMap {
        pid_t($0)
      }
      let switches = threads.filter { read($0, "comm") == "trainer\n" }.map { read($0, "status") }
      defer { previous = switches }
      return switches == previous && threads.allSatisfy { state(of: $0) == "S" }
    }
  }

  /// Whether a process has ended, including zombies.
  static func hasEnded(_ process: pid_t) -> Bool {
    state(of: process).map { $0 == "Z" } ?? true
  }

  /// The last trial of the worker, if it has a checkpoint but no weights yet.
  private static func isTraining(_ process: pid_t, _ sandbox: StudySandbox) -> String? {
    guard let commandLine = try? String(contentsOfFile: "/proc/\(process)/cmdline", encoding: .utf8) else { return nil }
    let arguments = commandLine.split(separator: "\0")
    guard let flag = arguments.firstIndex(of: "--name"), flag + 1 < arguments.count,
      let log = try? String(contentsOf: sandbox.file("logs/\(arguments[flag + 1]).log"), encoding: .utf8),
      let started = log.matches(of: /starting (\S+)/).last?.1,
      let trial = TinyStudy.keys.last(where: { $0[...] == started }),
      !sandbox.checkpoints(trial).isEmpty, !sandbox.exists("models/\(trial)/weights.safetensors")
    else { return nil }
    return trial
  }

  /// Whether a file of features is incomplete. If its writer were paused, the other workers would wait a minute.
  private static func areFeaturesBeingWritten(in sandbox: StudySandbox) -> Bool {
    let files = try? FileManager.default.contentsOfDirectory(atPath: sandbox.root.path + "/cache/features")
    return files?.contains { $0.hasSuffix(".partial") } ?? false
  }

  static func isPaused(_ process: pid_t) -> Bool {
    state(of: process).map { $0 == "T" || $0 == "Z" } ?? true
  }

  private static func state(of process: pid_t) -> Substring? {
    status(process)?.first
  }

  private static func parent(of process: pid_t) -> pid_t? {
    status(process).flatMap { pid_t($0[1]) }
  }

  /// The fields of `/proc/PROCESS/stat` after the process name, which can contain spaces: state, parent, ...
  private static func status(_ process: pid_t) -> [Substring]? {
    guard let text = try? String(contentsOfFile: "/proc/\(process)/stat", encoding: .utf8),
      let end = text.lastIndex(of: ")")
    else { return nil }
    let fields = text[text.index(after: end)...].split(separator: " ")
    return fields.count > 1 ? fields : nil
  }
}

/// Workers with their own directories, whose coordinator is replaced. The results must be bit-identical.
@Suite struct CoordinatorReplacementTests {
  /// Ctrl-C also stops the workers; after SIGTERM, they wait for the next coordinator.
  @Test(arguments: [SIGINT, SIGTERM]) func `workers finish the study with a restarted coordinator`(signal: Int32) throws
  {
    let sandbox = try StudySandbox(tinyStudy: TinyStudy.firstRound)
    let first = try startCoordinator(sandbox)
    let worker = try startWorker("first", sandbox)
    _ = try pauseWhileTraining(worker, sandbox)
    first.signal(signal)
    try eventually("the coordinator is stopping; it wrote: \(first.errors)") {
      first.errors.contains("stopping;")
    }
    worker.signal(SIGCONT)
    #expect(try first.waitForExit() == 130)
    #expect(first.errorLines.last?.hasPrefix("stopped; progress is saved. To resume, run: ") == true)
    let second = try startCoordinator(sandbox)
    if signal == SIGINT {
      // If training ended too late for the first coordinator, the worker delivers the result to the second one. It
      // starts no other trial.
      #expect(try worker.waitForExit() == 0, "\(worker.errors)")
      #expect(worker.errors.components(separatedBy: " starting ").count == 2, "\(worker.errors)")
    }
    let other = signal == SIGINT ? try startWorker("second", sandbox) : worker
    #expect(try second.waitForExit() == 0, "\(second.errors)")
    #expect(try other.waitForExit() == 0, "\(other.errors)")
    try sandbox.expectMatchesReference()
  }

  private func startCoordinator(_ sandbox: StudySandbox) throws -> ProgramRun {
    let directory = sandbox.root.appending(path: "s")
    try FileManager.default.createDirectory(
      at: directory, withIntermediateDirectories: true, attributes: [.posixPermissions: 0o700])
    return try sandbox.start(["coordinator", "tiny.yaml", "--bind", endpoint(sandbox), "--output", "output"])
  }

  /// A socket in a private directory.
  private func endpoint(_ sandbox: StudySandbox) -> String {
    "ipc://\(sandbox.root.path)/s/socket"
  }

  private func startWorker(_ name: String, _ sandbox: StudySandbox) throws -> ProgramRun {
    let directory = sandbox.root.appending(path: name).path
    return try sandbox.start(["worker", "--connect", endpoint(sandbox), "--name", name, "--directory", directory])
  }

  /// Pauses a worker when the coordinator has a checkpoint of its trial, but no weights yet. Blocks other tests to
  /// react in time.
  /// - Returns: the ID of the trial.
  private func pauseWhileTraining(_ worker: ProgramRun, _ sandbox: StudySandbox) throws -> String {
    func trial() -> String? {
      TinyStudy.keys.first { !sandbox.checkpoints($0).isEmpty && !sandbox.exists("models/\($0)/weights.safetensors") }
    }

    var found: String?
    try eventually("the worker is training; it wrote: \(worker.errors)") {
      try #require(worker.isRunning, "the process ended too early: \(worker.errors)")
      guard trial() != nil else { return false }
      worker.signal(SIGSTOP)
      found = trial()
      // The trial has just finished.
      if found == nil { worker.signal(SIGCONT) }
      return found != nil
    }
    return try #require(found)
  }
}

/// A database that was truncated after a crash.
@Suite struct TruncatedDatabaseTests {
  @Test func `truncated database is rejected, and the study resumes from a copy`() throws {
    let sandbox = try StudySandbox(tinyStudy: TinyStudy.light)
    try killInTheMiddle(try sandbox.startStudy())
    let file = sandbox.file("study.sqlite")
    let log = sandbox.file("study.sqlite-wal")
    let originalFile = try Data(contentsOf: file)
    let originalLog = try Data(contentsOf: log)
    // Lengths within the header, at page boundaries and within pages.
    for length in [0, 50, 4096, 4097, 8192, originalFile.count / 2, originalFile.count - 4096, originalFile.count - 1] {
      for suffix in ["-wal", "-shm"] {
        try? FileManager.default.removeItem(atPath: file.path + suffix)
      }
      try originalFile.prefix(length).write(to: file)
      let run = try sandbox.startStudy()
      #expect(try run.waitForExit() == 1, "\(length): \(run.errors)")
      #expect(run.errorLines.count == 1, "\(length): \(run.errors)")
      #expect(run.errors.contains("output/study.sqlite: is damaged"), "\(length): \(run.errors)")
      #expect(try Data(contentsOf: file) == originalFile.prefix(length), "\(length)")
    }
    // With a truncated write-ahead log, missing results are sent or computed again.
    try? FileManager.default.removeItem(at: sandbox.file("study.sqlite-shm"))
    try originalFile.write(to: file)
    try originalLog.prefix(originalLog.count * 2 / 3).write(to: log)
    let second = try sandbox.startStudy()
    #expect(try second.waitForExit() == 0, "\(second.errors)")
    try sandbox.expectMatchesReference()
  }

  /// Blocks other tests to react in time, since the study takes only a few seconds.
  private func killInTheMiddle(_ run: ProgramRun) throws {
    try eventually("a trial is done: \(run.errors)") { run.errors.contains(" done in ") }
    let workers = WorkerProcess.all(of: run)
    for process in [run.identifier] + workers {
      kill(process, SIGKILL)
    }
    try #require(try run.waitForExit() == -SIGKILL, "the process ended too early: \(run.errors)")
    for process in workers {
      try eventually("worker \(process) ends") { WorkerProcess.hasEnded(process) }
    }
  }
}

extension EndToEndTests {
  @Suite(.enabled(if: SmallDisk.isSupported, "mounting a disk requires root")) struct FullDiskTests {
    @Test func `study on a full disk stops and resumes without losing results`() throws {
      let sandbox = try StudySandbox()
      try FileManager.default.createDirectory(at: sandbox.output, withIntermediateDirectories: false)
      let disk = try SmallDisk(at: sandbox.output, kilobytes: 200 << 10)
      defer { withExtendedLifetime(sandbox) { disk.unmount() } }
      let first = try sandbox.startStudy()
      try eventually("a trial is done; the program wrote: \(first.errors)") {
        try sandbox.run("status", "output", "--json").output.contains(/"done" : [1-7],/)
      }
      try eventually("the program ends; it wrote: \(first.errors)") {
        // Repeatedly, since finished trials free space.
        disk.fill()
        return !first.isRunning
      }
      #expect(try first.waitForExit() == 1)
      let lines = first.errorLines.filter { $0.hasPrefix("Error: ") }
      #expect(lines.count == 1, "\(first.errors)")
      #expect(lines.first?.lowercased().contains("no space left on") == true, "\(first.errors)")
      #expect(lines.first?.contains(sandbox.output.path) == true, "\(first.errors)")
      #expect(!first.errors.contains("Fatal error"))

      let done = try sandbox.run("status", "output", "--json")
      #expect(done.output.contains(/"done" : [1-7],/), "\(done.output)\(done.errors)")
      disk.free()
      let second = try sandbox.startStudy()
      #expect(try second.waitForExit() == 0, "\(second.errors)")
      #expect(second.errorLines.first?.contains("already finished") == true)
      try sandbox.expectMatchesReference()
    }
  }
}

extension EndToEndTests {
  @Suite struct DamagedCheckpointTests {
    @Test(arguments: isThorough ? [true, false] : [false])
    func `damaged checkpoint is quarantined and the trial restarts from an older one`(isTruncated: Bool) throws {
      let sandbox = try StudySandbox(tinyStudy: TinyStudy.light)
      let first = try sandbox.startStudy()
      let worker = try WorkerProcess.pausedWhileTraining(first, sandbox)
      let workers = WorkerProcess.all(of: first)
      for process in [first.identifier] + workers {
        kill(process, SIGKILL)
      }
      try first.waitForExit()
      for process in workers {
        try eventually("worker \(process) ends") { WorkerProcess.hasEnded(process) }
      }

      let path = try #require(sandbox.checkpoints(worker.trial).first)
      var bytes = try Data(contentsOf: sandbox.file(path))
      if isTruncated {
        bytes = bytes.prefix(bytes.count / 3)
      } else {
        bytes[bytes.count / 2] ^= 0x10
      }
      try bytes.write(to: sandbox.file(path))
      let second = try sandbox.startStudy()
      #expect(try second.waitForExit() == 0, "\(second.errors)")
      #expect(!second.errors.contains("Fatal error"))
      #expect(try Data(contentsOf: sandbox.file("\(path).damaged")) == bytes)
      try sandbox.expectMatchesReference()
      let logs = try FileManager.default.contentsOfDirectory(atPath: sandbox.file("logs/trials").path)
      let texts = try logs.map { try String(contentsOf: sandbox.file("logs/trials/\($0)"), encoding: .utf8) }
      #expect(texts.contains { $0.contains(".damaged and continuing without it") })
    }
  }
}
