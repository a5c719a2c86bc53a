import Foundation
import TestKit
import Testing

/// Kills real processes. The results must be the same as without faults.
@Suite(.serialized) struct ProcessTests {
  private static let trials = ["plain", "waits", "plain", "diverges", "waits", "plain"]

  private static func expectedOutput() throws -> String {
    let sweep = try FixtureSweep(trials)
    try sweep.release()
    let run = try sweep.start(workers: 1)
    try #require(try run.exitCode() == 0, "\(run.errors)")
    return run.output
  }

  @Test func `sweep without faults completes`() throws {
    let output = try Self.expectedOutput().split(separator: "\n")
    #expect(output.count == 6)
    #expect(output.allSatisfy { $0.contains(" done ") })
    #expect(output[3].hasPrefix("t3 done true"))
  }

  @Test func `trial of a killed worker resumes from its checkpoint`() throws {
    let sweep = try FixtureSweep(Self.trials)
    let run = try sweep.start(workers: 2)
    kill(try sweep.waitingProcess("t1"), SIGKILL)
    // The next worker reaches this step well before the lease would have expired.
    _ = try sweep.waitingProcess("t1")
    try sweep.release()
    #expect(try run.exitCode() == 0)
    #expect(run.output == (try Self.expectedOutput()))
    #expect(try sweep.trainings("t1").prefix(1) == ["attempt 1 from step 0"])
    #expect(try sweep.trainings("t1").last == "attempt 2 from step 5")
    #expect(try sweep.stored().trials.map(\.attempts) == [1, 2, 1, 1, 1, 1])
  }

  @Test func `local workers exit with a killed coordinator, and the next one resumes`() throws {
    let sweep = try FixtureSweep(Self.trials)
    let first = try sweep.start(workers: 2)
    let workers = try [sweep.waitingProcess("t1"), sweep.waitingProcess("t4")]
    first.signal(SIGKILL)
    #expect(try first.exitCode() == -SIGKILL)
    for worker in workers {
      try eventually("worker \(worker) has exited") { hasExited(worker) }
    }
    #expect(
      try FileManager.default.contentsOfDirectory(atPath: sweep.root.path).allSatisfy { !$0.hasPrefix("heatsweep.") })
    try sweep.release()
    let second = try sweep.start(workers: 2)
    #expect(try second.exitCode() == 0)
    #expect(second.output == (try Self.expectedOutput()))
    #expect(try sweep.trainings("t1") == ["attempt 1 from step 0", "attempt 2 from step 5"])
    #expect(try sweep.trainings("t0") == ["attempt 1 from step 0"])
    #expect(try sweep.stored().generation == 2)
  }

  @Test func `sweep resumes from checkpoints after Ctrl-C`() throws {
    let sweep = try FixtureSweep(Self.trials)
    let first = try sweep.start(workers: 2)
    let workers = try [sweep.waitingProcess("t1"), sweep.waitingProcess("t4")]
    first.signal(SIGINT)
    #expect(try first.exitCode() == 130)
    #expect(workers.allSatisfy(hasExited))
    #expect(first.errors.contains("workers are saving checkpoints"))
    try sweep.release()
    let second = try sweep.start(workers: 1)
    #expect(try second.exitCode() == 0)
    #expect(second.output == (try Self.expectedOutput()))
    #expect(try sweep.trainings("t4") == ["attempt 1 from step 0", "attempt 2 from step 5"])
  }

  @Test func `finished sweep trains nothing again`() throws {
    let sweep = try FixtureSweep(["plain", "plain"])
    let first = try sweep.start(workers: 2)
    #expect(try first.exitCode() == 0)
    let second = try sweep.start(workers: 2)
    #expect(try second.exitCode() == 0)
    #expect(second.output == first.output)
    #expect(try sweep.trainings("t0").count == 1)
  }

  @Test func `failing and crashing trials do not stop the sweep`() throws {
    let sweep = try FixtureSweep(["crashes", "fails", "plain"])
    let run = try sweep.start(workers: 2)
    #expect(try run.exitCode() == 0)
    let storedTrials = try sweep.stored().trials
    #expect(storedTrials.map(\.state) == [.failed, .failed, .done])
    #expect(storedTrials.map(\.attempts) == [3, 3, 1])
    #expect(storedTrials[0].failureReason?.contains("signal 6") == true)
    #expect(storedTrials[0].failureReason?.contains("about to crash") == true)
    #expect(storedTrials[1].failureReason?.contains("this trial always fails") == true)
    // Running a sweep without other pending trials retries the failed ones.
    #expect(try sweep.start(workers: 2).exitCode() == 0)
    #expect(try sweep.stored().trials.map(\.state) == [.failed, .failed, .done])
    #expect(try sweep.stored().trials.map(\.attempts) == [6, 6, 1])
  }

  /// More such trials than restarts of a worker that never gets a trial.
  @Test(arguments: [("exits", "exit code 3"), ("is-killed", "signal 9")])
  func `trials that end every worker fail with the reason, and the others complete`(behavior: String, reason: String)
    throws
  {
    let sweep = try FixtureSweep([behavior, behavior, "plain", behavior, "plain"])
    let run = try sweep.start(workers: 1)
    #expect(try run.exitCode() == 0, "\(run.errors)")
    let trials = try sweep.stored().trials
    #expect(trials.map(\.state) == [.failed, .failed, .done, .failed, .done])
    for trial in trials where trial.state == .failed {
      #expect(trial.failureReason?.contains("worker-1 ended with \(reason)") == true, "\(trial)")
    }
    try sweep.repair()
    #expect(try sweep.start(workers: 1).exitCode() == 0)
    #expect(try sweep.stored().trials.allSatisfy { $0.state == .done })
  }

  @Test func `sweep stops with a reason if its workers keep exiting before they get a trial`() throws {
    let sweep = try FixtureSweep(["plain"])
    let run = try sweep.start(workers: 1, environment: ["FIXTURE_WORKER_EXIT": "3"])
    #expect(try run.exitCode() == 1)
    #expect(run.errors.contains("keep exiting"))
    #expect(run.errors.contains("exit code 3"))
    #expect(try sweep.start(workers: 1).exitCode() == 0)
  }

  @Test func `worker with a different build is rejected`() throws {
    let sweep = try FixtureSweep(["plain"])
    let run = try sweep.start(workers: 1, environment: ["FIXTURE_WORKER_BUILD": "other"])
    #expect(try run.exitCode() == 1)
    #expect(run.errors.contains("the worker has build other, the coordinator has fixture"))
  }
}

/// A trial that causes a segmentation fault is retried, then fails; the others complete.
@Suite struct SegmentationFaultTests {
  @Test func `trial with a segmentation fault fails and the others complete`() throws {
    let sweep = try FixtureSweep(["plain", "segfaults", "plain", "plain"])
    let run = try sweep.start(workers: 2)
    #expect(try run.exitCode() == 0, "\(run.errors)")
    let storedTrials = try sweep.stored().trials
    #expect(storedTrials.map(\.state) == [.done, .failed, .done, .done])
    #expect(storedTrials[1].attempts == 3)
    #expect(storedTrials[1].failureReason?.contains("signal 11") == true, "\(storedTrials[1].failureReason ?? "")")
    #expect(run.errors.contains("t1 failed on worker-"))
    #expect(run.errors.contains("; not retried ("))
    var expected = try FixtureSweep.expectedOutput(["plain", "plain", "plain", "plain"]).split(separator: "\n")
    expected[1] = "t1 failed false -"
    #expect(run.output.split(separator: "\n") == expected)
  }

  /// Crashes of workers without a supervisor are reported by the next process on the machine.
  @Test func `crash of an unsupervised worker is reported by the next process`() throws {
    let sweep = try FixtureSweep(["segfaults", "plain"])
    let run = try sweep.start(workers: 0, endpoint: sweep.endpoint)
    var names = ["first", "second", "third", "fourth"]
    while run.process.isRunning, !names.isEmpty {
      let worker = try sweep.startWorker(sweep.endpoint, name: names.removeFirst(), directory: "machine")
      try worker.exitCode()
    }
    #expect(try run.exitCode() == 0, "\(run.errors)")
    let storedTrials = try sweep.stored().trials
    #expect(storedTrials.map(\.state) == [.failed, .done])
    #expect(storedTrials[0].attempts == 3)
    #expect(storedTrials[0].failureReason?.contains("signal 11") == true, "\(storedTrials[0].failureReason ?? "")")
  }

  /// A process that was killed externally has not crashed.
  @Test func `killed unsupervised worker does not count as a failure`() throws {
    let sweep = try FixtureSweep(["waits"])
    let run = try sweep.start(workers: 0, endpoint: sweep.endpoint, environment: ["FIXTURE_LEASE": "1"])
    for number in 1...3 {
      let worker = try sweep.startWorker(sweep.endpoint, name: "external", directory: "machine")
      try eventually("the trial is waiting") { sweep.isWaiting("t0", in: "machine") }
      if number == 3 {
        try sweep.release()
        #expect(try worker.exitCode() == 0)
      } else {
        worker.signal(SIGKILL)
        try worker.exitCode()
        try FileManager.default.removeItem(at: sweep.root.appending(path: "machine/reached-t0"))
      }
    }
    #expect(try run.exitCode() == 0, "\(run.errors)")
    #expect(try sweep.stored().trials[0].failureReason == nil)
    #expect(try FileManager.default.contentsOfDirectory(atPath: sweep.root.path + "/machine/crashes").isEmpty)
  }
}
