import Cluster
import Coordination
import Foundation
import Terminal
import TestKit
import Testing

/// Status reports of real coordinators and workers.
@Suite(.serialized) struct StatusProcessTests {
  private func directoryStatus(_ sweep: FixtureSweep) throws -> StudyStatus {
    try StudyStatus(directory: sweep.directory) { _ in nil }
  }

  @Test func `output directory contains the status`() throws {
    let sweep = try FixtureSweep(["plain", "fails", "diverges", "waits", "plain"])
    let run = try sweep.start(workers: 1)
    let process = try sweep.waitingProcess("t3")
    var status = try directoryStatus(sweep)
    try eventually("the progress is reported") {
      status = try directoryStatus(sweep)
      return status.workers.first?.description == "step 5"
    }
    #expect(status.study == "fixture" && status.isRunning && status.generation == 1)
    let trials = status.trials
    #expect(trials.planned == 5 && trials.done == 1 && trials.diverged == 1 && trials.running == 1)
    #expect(trials.finished + trials.running + trials.pending == 5)
    let worker = try #require(status.workers.first)
    #expect(status.workers.count == 1 && worker.name == "worker-1" && worker.pid == Int(process))
    #expect(worker.trial == "t3" && worker.fraction == 0.5 && worker.finished == 2 && !worker.isSilent)
    #expect(worker.trialsPerHour ?? 0 > 0 && status.trialsPerHour ?? 0 > 0 && status.secondsLeft != nil)
    #expect(status.failures.map(\.trial) == ["t1"] && status.incidents.failuresRetried > 0)
    try sweep.release()
    #expect(try run.exitCode() == 0)
    let end = try directoryStatus(sweep)
    #expect(!end.isRunning && end.isComplete && end.workers.isEmpty && end.secondsLeft == nil)
    #expect(end.trials.done == 3 && end.trials.diverged == 1 && end.trials.failed == 1)
    #expect(end.incidents.failuresRetried == 2 && end.incidents.trialsFailed == 1)
  }

  @Test func `status that a running coordinator no longer saves is stale`() throws {
    let sweep = try FixtureSweep(["waits"])
    let run = try sweep.start(workers: 1)
    _ = try sweep.waitingProcess("t0")
    try eventually("the worker is listed") { try !directoryStatus(sweep).workers.isEmpty }
    var last = try directoryStatus(sweep)
    run.signal(SIGINT)
    #expect(try run.exitCode() == 130)
    last.time -= 3600
    last.secondsLeft = 13
    try withExtendedLifetime(StudyStore.lock(sweep.directory)) {
      try StudyStore(StoredStudy(directory: sweep.directory)).save(status: last.json())
      let text = try directoryStatus(sweep).lines.joined(separator: "\n")
      #expect(text.contains("(stale for 1 h") && text.contains("last seen 1 h") && !text.contains(" left"), "\(text)")
    }
  }

  @Test func `incidents are counted across restarts`() throws {
    let sweep = try FixtureSweep(["waits"])
    let first = try sweep.start(workers: 1)
    kill(try sweep.waitingProcess("t0"), SIGKILL)
    let second = try sweep.waitingProcess("t0")
    #expect(try directoryStatus(sweep).incidents.workersLost == 1)
    #expect(try directoryStatus(sweep).incidents.trialsRequeued == 1)
    first.signal(SIGKILL)
    #expect(try first.exitCode() == -SIGKILL)
    try eventually("its worker has exited") { hasExited(second) }
    #expect(try directoryStatus(sweep).trials.pending == 1)
    try sweep.release()
    #expect(try sweep.start(workers: 1).exitCode() == 0)
    let incidents = try directoryStatus(sweep).incidents
    #expect(incidents.workersLost == 1 && incidents.trialsRequeued == 2)
    #expect(incidents.duplicateResults == 0 && incidents.resultMismatches == 0)
  }

  @Test func `late result is a duplicate, and a repeated message is none`() throws {
    let sweep = try FixtureSweep(["waits", "waits"])
    let endpoint = sweep.endpoint
    _ = try sweep.start(workers: 0, endpoint: endpoint, environment: ["FIXTURE_LEASE": "1"])
    let silentWorker = try ScriptedWorker("silent", endpoint)
    let lateAttempt = try silentWorker.requestTrial()
    #expect(lateAttempt == TrialAttempt(trialNumber: 0, number: 1))
    // The lease expires without heartbeats.
    try eventually("the lease has expired") { try directoryStatus(sweep).incidents.workersLost == 1 }
    let otherWorker = try ScriptedWorker("other", endpoint)
    let attempt = try otherWorker.requestTrial()
    #expect(attempt == TrialAttempt(trialNumber: 0, number: 2))
    #expect(try otherWorker.deliver(attempt) == .accepted)
    #expect(try otherWorker.deliver(attempt) == .duplicate)
    #expect(try directoryStatus(sweep).incidents.duplicateResults == 0)
    try silentWorker.register()
    #expect(try silentWorker.deliver(lateAttempt) == .duplicate)
    let incidents = try directoryStatus(sweep).incidents
    #expect(incidents.duplicateResults == 1 && incidents.resultMismatches == 0)
  }
}
