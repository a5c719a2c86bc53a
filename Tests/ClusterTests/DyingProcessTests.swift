import Coordination
import Foundation
import Randomness
import TestKit
import Testing

/// Kills coordinator and workers repeatedly, alone or together, at random times.
@Suite struct RandomKillTests {
  /// One trial waits until nothing is killed any more.
  private static let trials = ["diverges", "waits"] + Array(repeating: "slow", count: 30)

  private static let kills = 30

  /// The processes of a sweep, restarted after being killed.
  private struct Cluster {
    let sweep: FixtureSweep
    var coordinator: FixtureSweep.Run
    var workers: [FixtureSweep.Run] = []

    init(_ sweep: FixtureSweep, workers count: Int) throws {
      self.sweep = sweep
      coordinator = try Self.startCoordinator(sweep)
      workers = try (0..<count).map { try startWorker($0) }
    }

    private static func startCoordinator(_ sweep: FixtureSweep) throws -> FixtureSweep.Run {
      try sweep.start(workers: 1, endpoint: sweep.endpoint, environment: ["FIXTURE_LEASE": "1"])
    }

    private func startWorker(_ number: Int) throws -> FixtureSweep.Run {
      try sweep.startWorker(sweep.endpoint, name: "worker-\(number)", directory: "worker-\(number)")
    }

    /// Kills the chosen processes, then restarts them.
    mutating func kill(coordinator killsCoordinator: Bool, workers numbers: [Int]) throws {
      let killedProcesses = numbers.map { workers[$0] } + (killsCoordinator ? [coordinator] : [])
      for process in killedProcesses {
        process.signal(SIGKILL)
      }
      for process in killedProcesses {
        try process.exitCode()
      }
      if killsCoordinator { coordinator = try Self.startCoordinator(sweep) }
      for number in numbers {
        workers[number] = try startWorker(number)
      }
    }
  }

  @Test(arguments: [1, 2] as [UInt64]) func `randomly killed processes do not change the results`(seed: UInt64) throws {
    let sweep = try FixtureSweep(Self.trials)
    var random = SplitMix64(seed: seed)
    var cluster = try Cluster(sweep, workers: 2)
    for _ in 0..<Self.kills {
      Thread.sleep(forTimeInterval: Double(Int.random(in: 20...400, using: &random)) / 1000)
      let killedProcesses = [(true, []), (true, [0]), (true, [0, 1]), (false, [0]), (false, [1]), (false, [0, 1])]
      let (killsCoordinator, workers) = try #require(killedProcesses.randomElement(using: &random))
      #expect(cluster.coordinator.process.isRunning, "seed \(seed): \(cluster.coordinator.errors)")
      try cluster.kill(coordinator: killsCoordinator, workers: workers)
    }
    try sweep.release()
    #expect(try cluster.coordinator.exitCode() == 0, "seed \(seed): \(cluster.coordinator.errors)")
    #expect(cluster.coordinator.output == (try FixtureSweep.expectedOutput(Self.trials)), "seed \(seed)")
    let trials = try sweep.stored().trials
    #expect(trials.filter(\.hasResultMismatch).map(\.id) == [], "seed \(seed)")
    // Three kills without a checkpoint between them, as during the trial that waits, count as a failed attempt.
    let reasons = trials.compactMap(\.failureReason).filter { !$0.contains("workers exited while training it") }
    #expect(reasons == [], "seed \(seed)")
  }
}

/// A worker is paused until its lease has expired and another worker has finished its trial; then it delivers its own
/// result.
@Suite struct PausedWorkerTests {
  /// Pauses a worker before it sends its result, lets another worker finish the trial, then continues the first one.
  /// - Parameter isShared: whether both use the coordinator's directory.
  private func lateResult(
    of behavior: String, isShared: Bool = false
  ) throws -> (sweep: FixtureSweep, errors: String) {
    let sweep = try FixtureSweep([behavior, "waits"])
    // In a shared directory, the second worker would deliver the first one's result, so the first one is paused
    // earlier.
    let fault =
      isShared
      ? Fault(role: .worker, point: .fileDurable, occurrence: 10, action: .stop)
      : Fault(role: .worker, point: .resultSaved, action: .stop)
    let coordinator = try sweep.start(workers: 0, endpoint: sweep.endpoint, environment: ["FIXTURE_LEASE": "2"])
    let pausedWorker = try sweep.startWorker(
      sweep.endpoint, name: "paused", directory: isShared ? nil : "paused", environment: fault.environment(in: sweep))
    try eventually("the worker is paused") { pausedWorker.isPaused }
    try eventually("its lease has expired: \(coordinator.errors)") {
      coordinator.errors.contains("lost paused (")
    }
    let other = try sweep.startWorker(sweep.endpoint, name: "other", directory: isShared ? nil : "other")
    try eventually("another worker has finished the trial: \(coordinator.errors)") {
      coordinator.errors.contains("t0 done in")
    }
    pausedWorker.signal(SIGCONT)
    // In a shared directory, the second worker has removed the temporary files of the first one.
    try eventually("the late result has arrived: \(coordinator.errors)") {
      isShared || coordinator.errors.contains("paused delivered t0 again, from attempt 1")
        || coordinator.errors.contains("paused returned a different result for t0")
    }
    try sweep.release()
    #expect(try coordinator.exitCode() == 0)
    #expect(try pausedWorker.exitCode() == 0)
    #expect(try other.exitCode() == 0)
    // The result was acknowledged, so the worker has deleted it.
    #expect(!sweep.hasPendingResult("t0", in: isShared ? "output" : "paused"))
    // The weights of a fixture trial contain its result.
    let weights = try Data(contentsOf: sweep.directory.appending(path: "models/t0/weights"))
    #expect(try sweep.stored().trials[0].result == weights)
    let files = try FileManager.default.contentsOfDirectory(atPath: sweep.directory.path + "/models/t0")
    #expect(files.filter { $0.hasPrefix("weights") } == ["weights"])
    return (sweep, coordinator.errors)
  }

  @Test func `late result of a paused worker is a duplicate`() throws {
    let (sweep, errors) = try lateResult(of: "plain")
    let study = try sweep.stored()
    #expect(study.trials.map(\.hasResultMismatch) == [false, false])
    #expect(study.trials.map(\.attempts) == [2, 1])
    #expect(study.trials[0].worker == "other")
    #expect(errors.contains("2/2 trials finished"))
    #expect(errors.components(separatedBy: "t0 done in").count == 2, "counted twice: \(errors)")
  }

  @Test func `weights in a shared directory match the accepted result`() throws {
    let (sweep, _) = try lateResult(of: "varies", isShared: true)
    #expect(try sweep.stored().trials[0].worker == "other")
  }

  @Test func `late result that differs is stored with a warning`() throws {
    let (sweep, errors) = try lateResult(of: "varies")
    let study = try sweep.stored()
    #expect(study.trials.map(\.hasResultMismatch) == [true, false])
    #expect(study.trials[0].worker == "other")
    #expect(errors.contains("WARNING: paused returned a different result for t0"))
    #expect(errors.contains("2/2 trials finished"))
  }
}

/// Workers continue training while the coordinator is down, and no training is repeated.
@Suite struct CoordinatorDownTests {
  // 40 s exceed the lease duration of 30 s and all timeouts of the transport.
  @Test(arguments: [0, 5, 40]) func `workers continue training while the coordinator is down`(seconds: Int) throws {
    let sweep = try FixtureSweep(["waits", "waits-longer", "plain", "plain"])
    let first = try sweep.start(workers: 0, endpoint: sweep.endpoint)
    // Separate directories, so that each worker has to deliver its own results.
    let workers = try ["a", "b"].map { try sweep.startWorker(sweep.endpoint, name: $0, directory: $0) }
    try eventually("both workers are training") {
      ["t0", "t1"].allSatisfy { key in ["a", "b"].contains { sweep.isWaiting(key, in: $0) } }
    }
    first.signal(SIGKILL)
    #expect(try first.exitCode() == -SIGKILL)
    // One of the workers finishes in the meantime.
    try sweep.release()
    try eventually("the result is on disk") {
      ["a", "b"].contains { sweep.hasPendingResult("t0", in: $0) }
    }
    Thread.sleep(forTimeInterval: Double(seconds))
    #expect(workers.allSatisfy { $0.process.isRunning })
    let second = try sweep.start(workers: 0, endpoint: sweep.endpoint)
    try eventually("the other worker has reconnected: \(second.errors)") {
      second.errors.contains("t1 resumed on its previous worker")
    }
    try sweep.release("release-longer")
    #expect(try second.exitCode() == 0)
    for worker in workers {
      #expect(try worker.exitCode() == 0)
    }
    #expect(second.output == (try FixtureSweep.expectedOutput(["waits", "plain", "plain", "plain"])))
    #expect(try sweep.stored().trials.map(\.attempts) == [1, 1, 1, 1])
    #expect(try sweep.stored().generation == 2)
  }
}

/// Only one coordinator can use a directory; others are rejected with a single-line error and change nothing.
@Suite struct TwoCoordinatorsTests {
  private func expectRejected(_ run: FixtureSweep.Run, _ first: FixtureSweep.Run) throws {
    #expect(try run.exitCode() == 1)
    #expect(run.errors.hasPrefix("sweep-fixture: "), "\(run.errors)")
    #expect(run.errors.contains(/: another coordinator is using this directory \(process \d+\)/), "\(run.errors)")
    #expect(run.errors.contains("(process \(first.process.processIdentifier))"), "\(run.errors)")
    #expect(run.errors.split(separator: "\n").count == 1, "\(run.errors)")
  }

  @Test func `second coordinator on a directory is rejected`() throws {
    let sweep = try FixtureSweep(["waits"])
    let link = sweep.root.appending(path: "link")
    try FileManager.default.createSymbolicLink(at: link, withDestinationURL: sweep.directory)
    let first = try sweep.start(workers: 1)
    try eventually("the trial is waiting") { sweep.exists("output/reached-t0") }
    try expectRejected(try sweep.start(workers: 1), first)
    try expectRejected(try sweep.start(workers: 1, directory: link), first)
    try expectRejected(try sweep.start(workers: 0, endpoint: sweep.endpoint), first)
    // A paused coordinator may continue at any time.
    first.signal(SIGSTOP)
    try eventually("the coordinator is paused") { first.isPaused }
    try expectRejected(try sweep.start(workers: 1), first)
    first.signal(SIGCONT)
    try sweep.release()
    #expect(try first.exitCode() == 0)
    #expect(try sweep.stored().generation == 1)
    #expect(try sweep.stored().trials.map(\.attempts) == [1])
  }

  @Test func `only one of several simultaneous coordinators runs`() throws {
    let sweep = try FixtureSweep(["waits"])
    let runs = try (0..<6).map { _ in try sweep.start(workers: 1) }
    try eventually("all but one are rejected") { runs.count { $0.process.isRunning } == 1 }
    try sweep.release()
    for run in runs {
      try run.exitCode()
    }
    #expect(runs.count { $0.process.terminationStatus == 0 } == 1)
    for run in runs where run.process.terminationStatus != 0 {
      #expect(run.errors.contains("another coordinator is using this directory"), "\(run.errors)")
      #expect(run.errors.split(separator: "\n").count == 1, "\(run.errors)")
    }
    #expect(try sweep.stored().generation == 1)
  }
}
