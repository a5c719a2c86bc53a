import Cluster
import Foundation
import TestKit
import Testing

/// Full disks of the coordinator and of workers. With enough space the study continues, and finished trials are not
/// trained again.
@Suite(.enabled(if: SmallDisk.isSupported, "mounting a disk requires root")) struct FullDiskTests {
  @Test func `coordinator with a full disk waits for space, and loses nothing`() throws {
    let trials = Array(repeating: "large", count: 12)
    let sweep = try FixtureSweep(trials)
    let disk = try SmallDisk(at: sweep.directory, kilobytes: 600)
    defer { withExtendedLifetime(sweep) { disk.unmount() } }
    let coordinator = try sweep.start(workers: 0, endpoint: sweep.endpoint)
    let worker = try sweep.startWorker(sweep.endpoint, directory: "worker")
    try eventually("the full disk is reported: \(coordinator.errors)") {
      coordinator.errors.contains("\(sweep.directory.path): no space left on the disk; the study continues as soon as")
    }
    #expect(coordinator.process.isRunning && worker.process.isRunning)
    let advice = "error: \(sweep.directory.path): no space left on the disk; the study continues as soon as"
    try eventually("the status names the full disk") { try statusText(sweep).contains(advice) }
    #expect(try !statusText(sweep).contains("to resume"))
    if isThorough {
      try eventually("the status is stale") {
        try StudyStatus(directory: sweep.directory, subset: { _ in nil }).staleSeconds != nil
      }
    }
    try disk.resize(kilobytes: 100_000)
    #expect(try coordinator.exitCode() == 0, "\(coordinator.errors)")
    #expect(try worker.exitCode() == 0)
    #expect(coordinator.output == (try FixtureSweep.expectedOutput(trials)))
    for number in 0..<trials.count {
      #expect(try sweep.trainings("t\(number)", in: "worker").count == 1)
    }
  }

  private func statusText(_ sweep: FixtureSweep) throws -> String {
    try StudyStatus(directory: sweep.directory) { _ in nil }.lines.joined(separator: "\n")
  }

  @Test(arguments: [0, 1]) func `status names a disk that others have filled`(localWorkers: Int) throws {
    let sweep = try FixtureSweep(["waits"])
    let disk = try SmallDisk(at: sweep.directory, kilobytes: 2000)
    defer { withExtendedLifetime(sweep) { disk.unmount() } }
    let coordinator = try sweep.start(workers: localWorkers, endpoint: sweep.endpoint)
    // That is the last file which a coordinator needs in order to start.
    let endpoint = sweep.directory.appending(path: "endpoint")
    try eventually("the coordinator runs") { (try? Data(contentsOf: endpoint))?.isEmpty == false }
    if localWorkers > 0 { _ = try sweep.waitingProcess("t0") }
    let filler = sweep.directory.appending(path: "filler")
    #expect(throws: (any Error).self) { try Data(count: 2_048_000).write(to: filler) }
    if localWorkers > 0 { #expect(try coordinator.exitCode() == 1) }
    try eventually("the status names the disk") { try statusText(sweep).contains("no space left on the disk") }
    guard localWorkers == 0 else { return }
    try FileManager.default.removeItem(at: filler)
    try eventually("the status is saved again") { try !statusText(sweep).contains("no space") }
  }

  @Test func `worker with a full disk stops and its trial resumes later`() throws {
    let trials = ["plain", "large", "plain"]
    let sweep = try FixtureSweep(trials)
    let directory = sweep.root.appending(path: "worker")
    try FileManager.default.createDirectory(at: directory, withIntermediateDirectories: false)
    // Enough space for checkpoints, but not for the result.
    let disk = try SmallDisk(at: directory, kilobytes: 96)
    defer { withExtendedLifetime(sweep) { disk.unmount() } }
    let coordinator = try sweep.start(workers: 0, endpoint: sweep.endpoint)
    let first = try sweep.startWorker(sweep.endpoint, directory: "worker")
    #expect(try first.exitCode() == 1)
    let line = try #require(first.errors.split(separator: "\n").last)
    #expect(line.contains("no space left on the disk") && line.contains(directory.path), "\(first.errors)")
    try eventually("the coordinator reports it: \(coordinator.errors)") {
      coordinator.errors.contains("outside stopped: ")
    }
    try disk.resize(kilobytes: 10_000)
    let second = try sweep.startWorker(sweep.endpoint, directory: "worker")
    #expect(try coordinator.exitCode() == 0, "\(coordinator.errors)")
    #expect(try second.exitCode() == 0)
    #expect(coordinator.output == (try FixtureSweep.expectedOutput(trials)))
    let storedTrials = try sweep.stored().trials
    #expect(storedTrials.map(\.attempts) == [1, 2, 1])
    #expect(storedTrials.allSatisfy { $0.failureReason == nil })
    // Resumes from the checkpoint that was saved before the disk was full.
    #expect(try sweep.trainings("t1", in: "worker") == ["attempt 1 from step 0", "attempt 2 from step 10"])
  }
}

/// Full disks stop the sweep with a single-line error and without losing results.
@Suite(.serialized) struct DiskFullTests {
  @Test func `query that cannot be answered stops the coordinator with a reason`() throws {
    let sweep = try FixtureSweep(["queries"])
    let run = try sweep.start(workers: 1)
    #expect(try run.exitCode() == 1)
    #expect(
      run.errors.contains("sweep-fixture: cannot store the result of the query 'size' of t0: no space left"),
      "\(run.errors)"
    )
    #expect(!run.errors.contains("install the same build"))
  }

  @Test func `full disk of a worker does not count as a failure`() throws {
    let sweep = try FixtureSweep(["plain", "fills-disk"])
    let first = try sweep.start(workers: 1)
    #expect(try first.exitCode() == 1)
    #expect(first.errors.split(separator: "\n").last?.contains("no space left on the disk") == true)
    let storedTrials = try sweep.stored().trials
    #expect(storedTrials[0].state == .done)
    try sweep.repair()
    #expect(try sweep.start(workers: 1).exitCode() == 0)
    // Not counted as a failure.
    #expect(try sweep.stored().trials[1].failureReason == nil)
  }

  @Test func `full database stops the study without losing results`() throws {
    let sweep = try FixtureSweep(Array(repeating: "large", count: 8))
    let first = try sweep.start(workers: 1, environment: ["FIXTURE_PAGE_LIMIT": "100"])
    #expect(try first.exitCode() == 1)
    let line = try #require(first.errors.split(separator: "\n").last)
    #expect(line.contains("study.sqlite: no space left on the disk"))
    let before = try sweep.stored().trials.filter { $0.state == .done }
    #expect((1..<8).contains(before.count))
    let second = try sweep.start(workers: 1)
    #expect(try second.exitCode() == 0)
    let after = try sweep.stored().trials
    #expect(after.allSatisfy { $0.state == .done })
    for trial in before {
      #expect(after[trial.number].result == trial.result)
    }
    // The result that could not be stored was kept by its worker, so no training was repeated.
    for number in 0..<8 {
      #expect(try sweep.trainings("t\(number)").count == 1)
    }
  }
}
