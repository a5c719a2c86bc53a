import Coordination
import TestKit
import Testing

/// Faulty coordinators, to verify that `HistoryChecker` detects each kind of fault within a few seeds.
struct FaultyCoordinatorTests {
  private typealias FaultInjector = @Sendable (inout CoordinatorActions) -> Void

  /// The invariants violated with the first seed that violates `invariant`, or any if it is `nil`.
  private func firstViolations(
    of invariant: HistoryViolation.Invariant? = nil, acceptsAnyToken: Bool = false,
    _ faultInjector: @escaping FaultInjector = { _ in }
  ) throws -> Set<HistoryViolation.Invariant> {
    for seed in UInt64(0)..<200 {
      let scenario = SimulatedScenario(seed: seed)
      var cluster = scenario.cluster
      cluster.faultInjector = faultInjector
      cluster.acceptsAnyToken = acceptsAnyToken
      try cluster.run()
      let violated = Set(scenario.violations(in: cluster.history).map(\.invariant))
      if invariant.map(violated.contains) ?? !violated.isEmpty { return violated }
    }
    return []
  }

  @Test func `acknowledging results without storing them is detected`() throws {
    let violated = try firstViolations { actions in
      actions.changes.removeAll { if case .accepted = $0 { true } else { false } }
    }
    #expect(violated.contains(.noResultIsLost))
  }

  @Test func `leases that are not stored are detected`() throws {
    let violated = try firstViolations { actions in
      actions.changes.removeAll { if case .leased = $0 { true } else { false } }
    }
    #expect(violated.contains(.leasesAreExclusive))
  }

  @Test func `requeued trials that are not stored are detected`() throws {
    // The fault may first show elsewhere: a trial that seems to run on reaches its time limit.
    let violated = try firstViolations(of: .leasesAreExclusive) { actions in
      actions.changes.removeAll { if case .requeued = $0 { true } else { false } }
    }
    #expect(violated.contains(.leasesAreExclusive))
  }

  @Test func `counting lost workers as failures is detected`() throws {
    let violated = try firstViolations { actions in
      actions.changes = actions.changes.map { change in
        guard case .requeued(let trial) = change else { return change }
        let attempt = TrialAttempt(trialNumber: trial, number: 1)
        return .failed(
          attempt, failures: 1, reason: "", domains: [FailureDomain(host: "h")], state: .backoff)
      }
    }
    #expect(violated.contains(.failuresHaveCauses))
  }

  @Test func `missing acknowledgements are detected`() throws {
    let violated = try firstViolations { actions in
      actions.messages.removeAll { if case .acknowledge = $0.message { true } else { false } }
    }
    #expect(violated.contains(.noResultIsLost) && violated.contains(.everyTrialEndsOnce))
  }

  @Test func `accepting any token is detected`() throws {
    #expect(try !firstViolations(acceptsAnyToken: true).isEmpty)
  }

  @Test func `unpublished weights are detected`() throws {
    let violated = try firstViolations { actions in
      actions.fileTasks.removeAll { if case .publish = $0 { true } else { false } }
    }
    #expect(violated == [.weightsMatchResult])
  }

  @Test func `leases that expire too late are detected`() throws {
    // Longer than the lease, because the worker's successor gets the trial earlier, as a backup.
    var slow = SimulatedScenario(seed: 1, trials: [SimulatedTrial(seconds: 90, behavior: .succeeds)], workers: 1)
    slow.faults.workerKillIndex = 6
    slow.faults.exitReport = 0
    let normal = slow
    slow.timing.leaseDuration = .seconds(60)
    #expect(normal.violations(in: try normal.history()).isEmpty)
    #expect(normal.violations(in: try slow.history()).map(\.invariant) == [.leasesExpire])
  }
}
