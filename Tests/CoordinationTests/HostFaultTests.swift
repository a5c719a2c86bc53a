import TestKit
import Testing

/// Simulated clusters with permanent faults of trials and hosts, each with several seeds.
struct HostFaultTests {
  private static let seeds = UInt64(0)..<40

  /// Simulates hosts with two workers each.
  /// - Returns: the histories, which violate no invariant.
  private func histories(
    trials: [SimulatedTrial], hosts: Int,
    _ fill: (inout SimulatedFaults) -> Void = { _ in }
  ) throws -> [History] {
    var faults = SimulatedFaults()
    fill(&faults)
    return try Self.seeds.map { seed in
      let scenario = SimulatedScenario(
        seed: seed, trials: trials, workers: 2 * hosts, hosts: hosts, faults: faults)
      let history = try scenario.history()
      let violations = scenario.violations(in: history)
      try #require(violations.isEmpty, "seed \(seed): \(violations)\n\(history.lines.joined(separator: "\n"))")
      return history
    }
  }

  private func trials(_ count: Int, seconds: Double = 4) -> [SimulatedTrial] {
    Array(repeating: SimulatedTrial(seconds: seconds, behavior: .succeeds), count: count)
  }

  private func count(_ history: History, _ matches: (HistoryEvent) -> Bool) -> Int {
    history.entries.count { matches($0.event) }
  }

  /// `everyTrialEndsOnce` requires that each chunk has the result of an undisturbed run.
  @Test func `external test ends although one of three hosts disappears and the coordinator is killed`() throws {
    var chunk = SimulatedTrial(seconds: 6, behavior: .succeeds, fileSize: 20_000)
    chunk.isTestChunk = true
    let histories = try histories(trials: Array(repeating: chunk, count: 15), hosts: 3) {
      $0.hostFaults[1] = .disappears(after: 8)
      $0.coordinatorKill = 0.002
    }
    #expect(histories.contains { count($0) { if case .coordinatorKilled = $0 { true } else { false } } > 0 })
    for history in histories {
      #expect(count(history) { if case .accepted = $0 { true } else { false } } == 15)
      #expect(count(history) { if case .fileRecorded = $0 { true } else { false } } == 0)
    }
  }

  /// `failuresHaveCauses` and `everyTrialEndsOnce` require that the trial fails and all others succeed.
  @Test(arguments: [1, 3]) func `trial that ends every worker fails after a few, and the others succeed`(
    hosts: Int
  )
    throws
  {
    for (behavior, maxDeaths) in [(SimulatedTrial.Behavior.isKilled, 6), (.crashes(times: .max), 3)] {
      var trials = trials(8)
      trials[1].behavior = behavior
      for history in try histories(trials: trials, hosts: hosts, { $0.exitReport = 1 }) {
        let deaths = count(history) { if case .trainingCrashed = $0 { true } else { false } }
        #expect(deaths <= maxDeaths, "\(behavior)")
      }
    }
  }

  @Test(arguments: [HostFault.failsTrials, .endsWorkers], [[0], [0, 1]])
  func `no trial fails for good because of sick hosts`(fault: HostFault, sickHosts: [Int]) throws {
    _ = try histories(trials: trials(12), hosts: 3) { faults in
      for host in sickHosts {
        faults.hostFaults[host] = fault
      }
    }
  }

  @Test func `no trial fails for good while only sick hosts are present`() throws {
    let faults: [Int: HostFault] = [0: .failsTrials, 1: .endsWorkers, 2: .isLate(seconds: 120)]
    _ = try histories(trials: trials(12), hosts: 3) { $0.hostFaults = faults }
  }

  @Test func `last trials do not wait for a host that is gone`() throws {
    let disappearance = 7.0
    for history in try histories(
      trials: trials(4, seconds: 10), hosts: 2, { $0.hostFaults = [0: .disappears(after: disappearance)] })
    {
      let lastResult = history.entries.last { if case .accepted = $0.event { true } else { false } }
      // Silence is noticed after 5 s, and the trials take 10 s. Their leases would expire after 30 s.
      let maxSeconds = disappearance + 5 + 10 + 10 + 3
      #expect((lastResult?.time ?? .zero) < .seconds(maxSeconds))
    }
  }

  /// Results are accepted from a worker that returns its trials only while it holds them, so none of its invented
  /// results may be accepted.
  @Test func `invented results of returned trials are rejected`() throws {
    _ = try histories(trials: trials(8), hosts: 2) { faults in
      faults.dishonesty = 0.8
      faults.coordinatorKill = 0.001
    }
  }
}
