import Foundation
import Randomness
import TestKit
import Testing

/// Simulated sweeps with random faults, verified by `HistoryChecker`.
///
/// `SIMULATION_SEED=N scripts/test --filter SimulationTests` simulates only the cluster with this seed and prints its
/// history.
struct SimulationTests {
  private static let seeds: Range<UInt64> = 0..<(isThorough ? 10_000 : 400)

  /// The seed requested by the environment.
  private static let requestedSeed = ProcessInfo.processInfo.environment["SIMULATION_SEED"]

  private static let runsAllSeeds = requestedSeed == nil

  @Test(.enabled(if: runsAllSeeds, "SIMULATION_SEED is set")) func `random clusters violate no invariant`() async throws
  {
    let processors = ProcessInfo.processInfo.activeProcessorCount
    let counts = try await withThrowingTaskGroup(of: EventCounts.self) { group in
      for first in 0..<processors {
        group.addTask {
          var counts = EventCounts()
          for seed in Self.seeds.dropFirst(first) where Int(seed) % processors == first {
            try counts.add(SimulatedScenario(seed: seed))
          }
          return counts
        }
      }
      return try await group.reduce(into: EventCounts()) { $0.add($1) }
    }
    // All kinds of faults occurred.
    let clusters = Self.seeds.count
    for (event, count) in counts.faults {
      #expect(count > clusters / 10, "\(event) occurred only \(count) times")
    }
    #expect(counts.mismatches > clusters / 500)
    // Trials fail by mistake only if their workers are killed or cut off again and again.
    #expect(counts.mistakes < clusters / 100)
  }

  /// 4003: lost answers stall a worker twice. 4385: workers exit while the coordinator is paused. 5116: a cancelled
  /// trial crashes a worker to which another trial has been assigned in the meantime.
  @Test(.enabled(if: runsAllSeeds, "SIMULATION_SEED is set"), arguments: [4003, 4385, 5116] as [UInt64])
  func `rare cluster violates no invariant`(seed: UInt64) throws {
    let scenario = SimulatedScenario(seed: seed)
    #expect(scenario.violations(in: try scenario.history()).isEmpty)
  }

  @Test(.enabled(if: !runsAllSeeds, "needs SIMULATION_SEED")) func `cluster with the seed of the environment`() throws {
    let seed = try #require(Self.requestedSeed.flatMap { UInt64($0) }, "SIMULATION_SEED must be a non-negative integer")
    let scenario = SimulatedScenario(seed: seed)
    let history = try scenario.history()
    print(scenario.description)
    print(history.lines.joined(separator: "\n"))
    for violation in scenario.violations(in: history) {
      Issue.record("\(violation)")
    }
  }

  @Test(
    .enabled(if: runsAllSeeds, "SIMULATION_SEED is set"), arguments: isThorough ? [(500, 1), (500, 2)] : [(200, 1)])
  func `cluster with hundreds of workers violates no invariant`(workers: Int, seed: UInt64) throws {
    var random = SplitMix64(seed: seed)
    let trials = (0..<workers + 100).map { _ in SimulatedTrial.random(using: &random) }
    var faults = SimulatedFaults()
    faults.loss = 0.02
    faults.duplication = 0.02
    faults.maxDelay = 1
    faults.interruption = 0.001
    faults.workerKill = 0.0005
    faults.workerPause = 0.0005
    faults.workerDiskFull = 0.001
    // Adjusted to the large number of messages.
    faults.coordinatorKill = 0.00002
    faults.faultsEnd = 60
    let scenario = SimulatedScenario(seed: seed, trials: trials, workers: workers, faults: faults)
    let history = try scenario.history()
    let violations = scenario.violations(in: history)
    #expect(violations.isEmpty, "\(violations.count) violations; the first one: \(violations.first?.description ?? "")")
  }

  /// A checkpoint, the weights and the payload of a result each take more than a minute, and the connection fails for
  /// up to a minute at a time.
  @Test(
    .enabled(if: runsAllSeeds, "SIMULATION_SEED is set"),
    arguments: [(workers: 2, bandwidth: 8000.0, isShared: false), (16, 125_000, true)])
  func `everything is delivered over slow lines`(workers: Int, bandwidth: Double, isShared: Bool) throws {
    for seed in UInt64(0)..<2 {
      let trials = (0..<workers * 2).map { _ in
        SimulatedTrial(seconds: 20, behavior: .succeeds, fileSize: 600_000)
      }
      var faults = SimulatedFaults()
      faults.bandwidth = bandwidth
      faults.isLineShared = isShared
      faults.interruption = 0.005
      faults.coordinatorKill = 0.0005
      faults.faultsEnd = 3000
      let scenario = SimulatedScenario(seed: seed, trials: trials, workers: workers, faults: faults)
      let violations = scenario.violations(in: try scenario.history())
      #expect(violations.isEmpty, "seed \(seed): \(violations)")
    }
  }

  /// Kills the coordinator or a worker before its first action, before its second one, and so on.
  @Test(.enabled(if: runsAllSeeds, "SIMULATION_SEED is set")) func `killing a process before any action loses nothing`()
    throws
  {
    let trials = [
      SimulatedTrial(seconds: 3, behavior: .succeeds), SimulatedTrial(seconds: 6, behavior: .fails(times: 1)),
      SimulatedTrial(seconds: 2, behavior: .crashes(times: 1)), SimulatedTrial(seconds: 4, behavior: .diverges),
    ]
    let faultless = SimulatedScenario(seed: 1, trials: trials, workers: 2)
    var cluster = faultless.cluster
    try cluster.run()
    try #require(cluster.coordinatorActions > 100 && cluster.workerActions > 50)
    for action in 0..<max(cluster.coordinatorActions, cluster.workerActions) {
      for killIndex: WritableKeyPath<SimulatedFaults, Int?> in [\.coordinatorKillIndex, \.workerKillIndex] {
        var scenario = faultless
        scenario.faults[keyPath: killIndex] = action
        let violations = scenario.violations(in: try scenario.history())
        try #require(violations.isEmpty, "\(killIndex) action \(action): \(violations)")
      }
    }
  }

  @Test(.enabled(if: runsAllSeeds, "SIMULATION_SEED is set")) func `encoding messages changes no history`() throws {
    for seed in UInt64(0)..<10 {
      var cluster = SimulatedScenario(seed: seed).cluster
      cluster.usesCodec = true
      try cluster.run()
      #expect(cluster.history.lines == (try SimulatedScenario(seed: seed).history().lines))
    }
  }

  @Test(.enabled(if: runsAllSeeds, "SIMULATION_SEED is set")) func `same seed gives the same history`() throws {
    for seed in UInt64(0)..<5 {
      let histories = try (0..<2).map { _ in try SimulatedScenario(seed: seed).history().lines }
      #expect(histories[0] == histories[1])
    }
  }
}

/// Event counts over many simulations.
private struct EventCounts {
  var faults = [
    "killed coordinators": 0, "killed workers": 0, "pauses": 0, "lost leases": 0, "crashes": 0, "failures": 0,
    "cancellations": 0, "shared files": 0,
  ]

  var mismatches = 0

  /// Trials that failed although they can succeed.
  var mistakes = 0

  mutating func add(_ other: EventCounts) {
    faults.merge(other.faults, uniquingKeysWith: +)
    mismatches += other.mismatches
    mistakes += other.mistakes
  }

  /// Runs a scenario and checks its history.
  mutating func add(_ scenario: SimulatedScenario) throws {
    let history = try scenario.history()
    let violations = scenario.violations(in: history)
    try #require(
      violations.isEmpty,
      "seed \(scenario.seed): \(violations); SIMULATION_SEED=\(scenario.seed) scripts/test --filter SimulationTests")
    for entry in history.entries {
      switch entry.event {
      case .coordinatorKilled: faults["killed coordinators", default: 0] += 1
      case .workerKilled: faults["killed workers", default: 0] += 1
      case .coordinatorResumed, .workerResumed: faults["pauses", default: 0] += 1
      case .requeued: faults["lost leases", default: 0] += 1
      case .trainingCrashed: faults["crashes", default: 0] += 1
      case .failed(let attempt, _, let isFinal):
        faults["failures", default: 0] += 1
        if isFinal, !scenario.trials[attempt.trialNumber].mustFail { mistakes += 1 }
      case .cancelled: faults["cancellations", default: 0] += 1
      case .sharedFileStored: faults["shared files", default: 0] += 1
      case .mismatched: mismatches += 1
      default: break
      }
    }
  }
}
