import TestKit
import Testing

/// Simulated clusters of three hosts with a worker each, whose trials take 20 s on a fast host.
struct SlowHostTests {
  /// Returns the number of backups, and the time from the assignment of the last pending trial to the last result.
  private func simulate(seed: UInt64, _ fault: HostFault?) throws -> (backups: Int, tail: Duration) {
    var faults = SimulatedFaults()
    faults.hostFaults[2] = fault
    let trials = Array(repeating: SimulatedTrial(seconds: 20, behavior: .succeeds), count: 20 + Int(seed))
    let scenario = SimulatedScenario(seed: seed, trials: trials, workers: 3, hosts: 3, faults: faults)
    let history = try scenario.history()
    #expect(scenario.violations(in: history).isEmpty, "seed \(seed)")
    var backups = 0
    var lastStart = Duration.zero
    var end = Duration.zero
    for entry in history.entries {
      switch entry.event {
      case .leased(let attempt, _) where attempt.number == 1: lastStart = entry.time
      case .leased: backups += 1
      case .accepted: end = entry.time
      default: break
      }
    }
    return (backups, end - lastStart)
  }

  /// A pace is known after two steps, which take 40 s on the slow host. Without a backup, its trial takes 200 s.
  @Test(arguments: [HostFault.isSlow(factor: 10), .isSlow(factor: 10, after: 100)])
  func `slow host does not hold up the end`(fault: HostFault) throws {
    for seed in UInt64(0)..<12 {
      let (backups, tail) = try simulate(seed: seed, fault)
      #expect(backups <= 1 && tail <= .seconds(65), "seed \(seed)")
    }
  }

  @Test func `equal hosts run no backups`() throws {
    for seed in UInt64(0)..<3 {
      #expect(try simulate(seed: seed, nil).backups == 0)
    }
  }
}
