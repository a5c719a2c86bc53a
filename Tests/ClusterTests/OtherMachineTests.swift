import Cluster
import Files
import Foundation
import Processes
import TestKit
import Testing

/// Trials resume on other machines from the coordinator's checkpoints.
@Suite struct OtherMachineTests {
  @Test func `trial of a killed worker resumes elsewhere from the coordinator's checkpoint`() throws {
    let sweep = try FixtureSweep(["waits", "plain"])
    let lease = ["FIXTURE_LEASE": "2"]
    let coordinator = try sweep.start(workers: 0, endpoint: sweep.endpoint, environment: lease)
    let first = try sweep.startWorker(sweep.endpoint, name: "first", directory: "first")
    try eventually("the last checkpoint has been uploaded") { sweep.exists("output/models/t0/checkpoint-5") }
    first.signal(SIGKILL)
    try first.exitCode()
    try eventually("its lease has expired: \(coordinator.errors)") { coordinator.errors.contains("lost first (") }
    let second = try sweep.startWorker(sweep.endpoint, name: "second", directory: "second")
    try eventually("the trial is waiting") { sweep.isWaiting("t0", in: "second") }
    #expect(try sweep.trainings("t0", in: "second") == ["attempt 2 from step 5"])
    try sweep.release()
    #expect(try coordinator.exitCode() == 0)
    #expect(try second.exitCode() == 0)
    #expect(coordinator.output == (try FixtureSweep.expectedOutput(["waits", "plain"])))
  }

  @Test func `checkpoints that are damaged on a host are replaced by the coordinator's`() throws {
    let sweep = try FixtureSweep(["waits"])
    let coordinator = try sweep.start(workers: 0, endpoint: sweep.endpoint, environment: ["FIXTURE_LEASE": "2"])
    let first = try sweep.startWorker(sweep.endpoint, name: "first", directory: "host")
    try eventually("the last checkpoint has been uploaded") { sweep.exists("output/models/t0/checkpoint-5") }
    first.signal(SIGKILL)
    try first.exitCode()
    let host = sweep.root.appending(path: "host")
    for path in try FileManager.default.subpathsOfDirectory(atPath: host.path) where path.contains("checkpoint-") {
      try Data("damaged".utf8).write(to: host.appending(path: path))
    }
    let second = try sweep.startWorker(sweep.endpoint, name: "second", directory: "host")
    try eventually("the trial starts again") { (try? sweep.trainings("t0", in: "host").count) == 2 }
    #expect(try sweep.trainings("t0", in: "host").last == "attempt 2 from step 5")
    try sweep.release()
    #expect(try coordinator.exitCode() == 0 && second.exitCode() == 0)
  }

  @Test func `trial resumes from the previous checkpoint if the latest is damaged`() throws {
    let sweep = try FixtureSweep(["waits", "plain"])
    let first = try sweep.start(workers: 1)
    let process = try waitingProcess(sweep)
    first.signal(SIGKILL)
    try first.exitCode()
    try eventually("its worker has exited") { hasExited(process) }
    let file = sweep.directory.appending(path: "models/t0/checkpoint-5")
    var bytes = try Data(contentsOf: file)
    bytes[3] ^= 1
    try bytes.write(to: file)
    // Another machine, which downloads the damaged checkpoint and then the previous one.
    let other = sweep.root.appending(path: "other")
    try FileManager.default.createDirectory(at: other, withIntermediateDirectories: false)
    try Data().write(to: other.appending(path: "release"))
    let second = try sweep.start(workers: 1, environment: ["FIXTURE_WORKER_DIRECTORY": other.path])
    #expect(try second.exitCode() == 0)
    // Checkpoints in quick succession are not all recorded.
    #expect(try sweep.trainings("t0", in: "other").first?.contains(/^attempt 2 from step [0-4]$/) == true)
    #expect(second.output == (try FixtureSweep.expectedOutput(["waits", "plain"])))
  }

  @Test func `large result of another machine is delivered`() throws {
    let sweep = try FixtureSweep(["large"])
    let coordinator = try sweep.start(workers: 0, endpoint: sweep.endpoint)
    let worker = try sweep.startWorker(sweep.endpoint, directory: "other")
    #expect(try coordinator.exitCode() == 0)
    #expect(try worker.exitCode() == 0)
    #expect(try sweep.stored().trials[0].result?.count ?? 0 > 100_000)
    // Only the published weights are left.
    let files = try FileManager.default.contentsOfDirectory(atPath: sweep.directory.appending(path: "models/t0").path)
    #expect(files == ["weights"])
  }

  @Test func `study stops if its directory is moved, and resumes at the new place`() throws {
    let sweep = try FixtureSweep(["waits", "plain"])
    let first = try sweep.start(workers: 1)
    _ = try waitingProcess(sweep)
    let moved = sweep.root.appending(path: "moved")
    try FileManager.default.moveItem(at: sweep.directory, to: moved)
    #expect(try first.exitCode() == 1)
    #expect(first.errors.contains("was moved to \(moved.path) during the study"))
    #expect(!FileManager.default.fileExists(atPath: sweep.directory.path), "nothing is written to the old path")
    try Data().write(to: moved.appending(path: "release"))
    let second = try sweep.start(workers: 1, directory: moved)
    #expect(try second.exitCode() == 0)
    #expect(second.output == (try FixtureSweep.expectedOutput(["waits", "plain"])))
    #expect(try sweep.trainings("t0", in: "moved").last == "attempt 2 from step 5")
  }

  private func waitingProcess(_ sweep: FixtureSweep) throws -> pid_t {
    try eventually("the trial is waiting") { sweep.exists("output/reached-t0") }
    return try #require(
      pid_t(try String(contentsOf: sweep.directory.appending(path: "reached-t0"), encoding: .utf8)))
  }
}

/// Pending results are delivered only if they are complete and belong to the study.
final class PendingResultFileTests {
  private let directory = FileManager.default.temporaryDirectory.appending(path: "outcome-\(UUID().uuidString)")
  private let outcome = TrialOutcome(payload: Data("payload".utf8), reproducible: Data("part".utf8), kind: .diverged)

  init() throws {
    try FileManager.default.createDirectory(at: directory, withIntermediateDirectories: true)
  }

  deinit {
    try? FileManager.default.removeItem(at: directory)
  }

  @Test func `pending result can be written, read and removed`() throws {
    #expect(PendingResultFile.read(from: directory, fingerprint: "f", trialID: "k") == nil)
    let file = PendingResultFile(fingerprint: "f", trialID: "k", outcome: outcome)
    try file.write(to: directory)
    #expect(PendingResultFile.read(from: directory, fingerprint: "f", trialID: "k") == file)
    PendingResultFile.remove(from: directory)
    #expect(PendingResultFile.read(from: directory, fingerprint: "f", trialID: "k") == nil)
  }

  @Test func `pending result of another study or trial is ignored`() throws {
    try PendingResultFile(fingerprint: "f", trialID: "k", outcome: outcome).write(to: directory)
    #expect(PendingResultFile.read(from: directory, fingerprint: "g", trialID: "k") == nil)
    #expect(PendingResultFile.read(from: directory, fingerprint: "f", trialID: "l") == nil)
  }

  @Test func `truncated pending result is ignored`() throws {
    try PendingResultFile(fingerprint: "f", trialID: "k", outcome: outcome).write(to: directory)
    let path = directory.appending(path: "result.pending")
    let bytes = try Data(contentsOf: path)
    for length in 0..<bytes.count {
      try bytes.prefix(length).write(to: path)
      #expect(PendingResultFile.read(from: directory, fingerprint: "f", trialID: "k") == nil)
    }
  }

  @Test func `digest covers only the reproducible part`() {
    var other = outcome
    other.payload = Data("other time".utf8)
    let digests = [outcome, other].map { PendingResultFile(fingerprint: "f", trialID: "k", outcome: $0).digest }
    #expect(digests[0] == digests[1])
    other.reproducible = Data("other result".utf8)
    #expect(PendingResultFile(fingerprint: "f", trialID: "k", outcome: other).digest != digests[0])
  }

  @Test func `errors of full disks are recognized`() {
    #expect(POSIXError(.ENOSPC).isDiskFull)
    #expect(CocoaError(.fileWriteOutOfSpace).isDiskFull)
    let wrapped = CocoaError(.fileWriteUnknown, userInfo: [NSUnderlyingErrorKey: POSIXError(.ENOSPC)])
    #expect(wrapped.isDiskFull)
    #expect(!POSIXError(.ENOENT).isDiskFull)
    #expect(!CancellationError().isDiskFull)
  }

  @Test func `last lines of a log are sanitized`() throws {
    let log = directory.appending(path: "log").path
    #expect(LogTail.lines(of: log) == [])
    try Data((0..<5000).map { "line \($0)\n" }.joined().utf8).write(to: URL(filePath: log))
    #expect(LogTail.lines(of: log, count: 2) == ["line 4998", "line 4999"])
    try Data([0xFF, 0x1B, 0x41, 0x0A]).write(to: URL(filePath: log))
    #expect(LogTail.lines(of: log) == ["\u{FFFD} A"])
  }

  @Test func `the reason of a crash is found before its backtrace`() {
    let crash = ["info: process=1 [Worker] started", "Fatal error: no memory", "0 libswiftCore.so", "1 libc.so.6"]
    #expect(LogTail.fatalError(in: crash) == "no memory")
    #expect(LogTail.fatalError(in: ["Kernels/Buffer.swift:7: Fatal error: no memory", "1 libc.so.6"]) == "no memory")
  }

  @Test func `crash is not explained by that of an earlier process`() throws {
    let logs = FileManager.default.temporaryDirectory.appending(path: UUID().uuidString)
    try FileManager.default.createDirectory(at: logs, withIntermediateDirectories: true)
    defer { try? FileManager.default.removeItem(at: logs) }
    let slot = WorkerSlot(name: "w", in: logs)
    let first = "Fatal error: no memory\n"
    try first.write(toFile: slot.logPath, atomically: false, encoding: .utf8)
    #expect(slot.recordExit(.signalled(SIGILL)).description.hasSuffix(": no memory"))
    try (first + "0 heatsweep\n").write(toFile: slot.logPath, atomically: false, encoding: .utf8)
    #expect(slot.recordExit(.signalled(SIGILL)).description.hasSuffix("its log ends: 0 heatsweep"))
  }
}
