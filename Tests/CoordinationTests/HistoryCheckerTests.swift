import Coordination
import TestKit
import Testing

/// Handwritten histories: a valid one, and variations that violate exactly one invariant.
struct HistoryCheckerTests {
  private typealias Step = (second: Double, event: HistoryEvent)

  private static let a = WorkerProcess(slot: 0, incarnation: 1)
  private static let b = WorkerProcess(slot: 1, incarnation: 1)
  private static let first = TrialAttempt(trialNumber: 0, number: 1)
  private static let second = TrialAttempt(trialNumber: 0, number: 2)
  private static let other = TrialAttempt(trialNumber: 1, number: 1)
  private static let digest = trials[0].digest(of: 0) ?? ""
  private static let checkpoint = "checkpoint-0001"

  private static let weights = HistoryEvent.fileWritten(
    trial: 0, "weights", digest: TrialFile.digest(TrialFile.weights(of: digest)))

  private static let trials = [
    SimulatedTrial(seconds: 1, behavior: .succeeds), SimulatedTrial(seconds: 1, behavior: .fails(times: 3)),
  ]

  /// Trial 0 loses its first worker and is finished by the second one; trial 1 fails three times.
  private static let validHistory: [Step] = [
    (0, .coordinatorStarted(generation: 1)), (0, .workerStarted(a)), (0, .workerStarted(b)), (1, .messageReceived(a)),
    (1, .messageReceived(b)),
    (1, .leased(first, a)), (1, .assigned(first, a)), (1, .leased(other, b)), (1, .assigned(other, b)),
    (2, .trainingStarted(first, a, step: 0)), (2, .fileWritten(trial: 0, checkpoint, digest: "d")),
    (2, .fileRecorded(first, checkpoint, digest: "c")), (2, .receiptSent(trial: 0, digest: "c", a)),
    (2, .trainingStarted(other, b, step: 0)), (3, .trainingFailed(other, b)), (3, .messageReceived(b)),
    (3, .failed(other, failures: 1, isFinal: false)), (3, .acknowledged(other, .attemptFailed, b)),
    (9, .messageReceived(b)), (9, .leased(TrialAttempt(trialNumber: 1, number: 2), b)),
    (10, .trainingFailed(TrialAttempt(trialNumber: 1, number: 2), b)),
    (11, .messageReceived(b)), (11, .failed(TrialAttempt(trialNumber: 1, number: 2), failures: 2, isFinal: false)),
    (18, .messageReceived(b)), (19, .leased(TrialAttempt(trialNumber: 1, number: 3), b)),
    (20, .trainingFailed(TrialAttempt(trialNumber: 1, number: 3), b)),
    (20, .messageReceived(b)), (20, .failed(TrialAttempt(trialNumber: 1, number: 3), failures: 3, isFinal: true)),
    (31.5, .requeued(trial: 0)), (32, .messageReceived(b)), (32, .leased(second, b)), (32, .assigned(second, b)),
    (33, .trainingStarted(second, b, step: 1)), (33, weights),
    (33, .fileRecorded(second, "weights", digest: "w")), (33, .receiptSent(trial: 0, digest: "w", b)),
    (34, .resultStored(second, digest: digest, b)), (34, .messageReceived(b)),
    (34, .accepted(second, digest: digest)), (34, .fileRemoved(trial: 0, checkpoint)),
    (34, .acknowledged(second, .accepted, b)), (35, .resultDeleted(second, b)),
    (36, .workerExited(b, hasDelivered: true)), (36, .ended),
  ]

  private func violatedInvariants(
    _ steps: [Step], _ trials: [SimulatedTrial] = trials, hosts: Int = 1
  ) -> [HistoryViolation.Invariant] {
    var history = History()
    for step in steps {
      history.add(step.event, at: .seconds(step.second))
    }
    return HistoryChecker(trials: trials, hosts: hosts, timing: Timing()).violations(in: history).map(\.invariant)
  }

  /// The valid history with an event replaced by others.
  private func replacing(_ event: HistoryEvent, by steps: Step...) throws -> [Step] {
    let index = try #require(Self.validHistory.firstIndex { $0.event == event })
    return Self.validHistory[..<index] + steps + Self.validHistory[(index + 1)...]
  }

  /// The valid history with events inserted after another one.
  private func adding(_ steps: Step..., after event: HistoryEvent) throws -> [Step] {
    let index = try #require(Self.validHistory.firstIndex { $0.event == event })
    return Self.validHistory[...index] + steps + Self.validHistory[(index + 1)...]
  }

  private let accepted = HistoryEvent.accepted(second, digest: digest)
  private let requeued = HistoryEvent.requeued(trial: 0)

  @Test func `valid history violates no invariant`() {
    #expect(violatedInvariants(Self.validHistory).isEmpty)
  }

  @Test func `everyTrialEndsOnce detects repeated, missing and wrong results`() throws {
    let histories = [
      try replacing(.ended),
      try adding((34, accepted), after: accepted),
      try adding((34, requeued), after: accepted),
      try adding((35, .leased(TrialAttempt(trialNumber: 0, number: 3), Self.b)), (35, requeued), after: accepted).filter
      {
        $0.second != 35 || $0.event != requeued
      },
      try adding((35, .mismatched(Self.first, digest: Self.digest)), after: accepted),
    ]
    for history in histories {
      #expect(Set(violatedInvariants(history)) == [.everyTrialEndsOnce])
    }
    let otherDigest = try replacing(accepted, by: (34, .accepted(Self.second, digest: "other")))
    #expect(Set(violatedInvariants(otherDigest)) == [.everyTrialEndsOnce, .weightsMatchResult])
    // A trial that failed although it should succeed, and an unfinished trial that should fail.
    let failing = Self.trials[1]
    #expect(violatedInvariants(Self.validHistory, [failing, failing]) == [.everyTrialEndsOnce])
    #expect(violatedInvariants(Self.validHistory, [Self.trials[0], Self.trials[0]]) == [.everyTrialEndsOnce])
  }

  @Test func `noResultIsLost detects undelivered and deleted results`() throws {
    let acknowledged = HistoryEvent.acknowledged(Self.second, .accepted, Self.b)
    let early = try replacing(accepted, by: (34, acknowledged), (34, accepted))
    #expect(Set(violatedInvariants(early)) == [.noResultIsLost])
    #expect(violatedInvariants(try replacing(acknowledged)) == [.noResultIsLost], "deleted without an acknowledgement")
    #expect(
      violatedInvariants(try replacing(acknowledged, by: (34, .acknowledged(Self.second, .mismatch, Self.b)))) == [
        .noResultIsLost
      ])
    #expect(
      violatedInvariants(try replacing(acknowledged, by: (34, .acknowledged(Self.second, .unknownTrial, Self.b)))) == [
        .noResultIsLost
      ])
    // Never delivered by a running worker, or by one that exited normally.
    let undelivered = try replacing(.resultDeleted(Self.second, Self.b))
    #expect(Set(violatedInvariants(undelivered)) == [.noResultIsLost])
    #expect(
      Set(violatedInvariants(undelivered.filter { $0.event != .workerExited(Self.b, hasDelivered: true) })) == [
        .noResultIsLost
      ])
    // The result of a killed worker may stay on its disk.
    let killed = try replacing(.resultDeleted(Self.second, Self.b), by: (34, .workerKilled(Self.b)))
    #expect(violatedInvariants(killed).isEmpty)
  }

  @Test func `leasesAreExclusive detects overlapping leases`() throws {
    let lease = HistoryEvent.leased(Self.second, Self.b)
    #expect(
      violatedInvariants(try replacing(requeued, by: (31.5, .messageReceived(Self.a)))).contains(.leasesAreExclusive),
      "leased while another worker has the lease and responds")
    #expect(!violatedInvariants(try replacing(requeued)).contains(.leasesAreExclusive), "a backup for a silent worker")
    #expect(violatedInvariants(try replacing(lease)).contains(.leasesAreExclusive), "sent but not stored")
    #expect(
      Set(violatedInvariants(try replacing(lease, by: (32, .leased(Self.first, Self.b))))) == [.leasesAreExclusive],
      "an outdated attempt")
    #expect(
      violatedInvariants(try replacing(.assigned(Self.second, Self.b), by: (32, .assigned(Self.second, Self.a)))) == [
        .leasesAreExclusive
      ])
    // A worker may get the same attempt again after a restart of the coordinator.
    #expect(violatedInvariants(try adding((32.5, lease), after: .assigned(Self.second, Self.b))).isEmpty)
  }

  @Test func `leasesExpire detects late requeueing`() throws {
    let before = Array(Self.validHistory.prefix { $0.event != requeued })

    func isTooLate(_ steps: Step...) -> Bool {
      violatedInvariants(before + steps).contains(.leasesExpire)
    }

    #expect(!isTooLate((32, requeued)))
    #expect(isTooLate((32.1, requeued)))
    // Silence is measured from the start of the coordinator or the end of its pause.
    let restart: [Step] = [(20, .coordinatorKilled), (40, .coordinatorStarted(generation: 2))]
    #expect(!isTooLate(restart[0], restart[1], (71, requeued)))
    #expect(isTooLate(restart[0], restart[1], (71.1, requeued)))
    #expect(!isTooLate((50, .coordinatorResumed), (81, requeued)))
    #expect(isTooLate((50, .coordinatorResumed), (81.1, requeued)))
    // A lease that never expires.
    #expect(isTooLate((90, .coordinatorKilled)))
  }

  @Test func `noFileIsLost detects missing files`() throws {
    let recorded = HistoryEvent.fileRecorded(Self.first, Self.checkpoint, digest: "c")
    let receipt = HistoryEvent.receiptSent(trial: 0, digest: "c", Self.a)
    let removed = HistoryEvent.fileRemoved(trial: 0, Self.checkpoint)
    let histories = [
      try replacing(.fileWritten(trial: 0, Self.checkpoint, digest: "d")),
      try replacing(recorded, by: (2, receipt), (2, recorded)),
      try adding((3, removed), after: receipt),
      try replacing(
        .fileRecorded(Self.second, "weights", digest: "w"),
        by: (33, .fileRecorded(Self.first, "weights", digest: "v"))),
      try replacing(.fileRecorded(Self.second, "weights", digest: "w")),
      try replacing(
        .trainingStarted(Self.second, Self.b, step: 1), by: (33, .trainingStarted(Self.second, Self.b, step: 0))),
    ]
    for history in histories {
      #expect(Set(violatedInvariants(history)) == [.noFileIsLost])
    }
    // Only the last two checkpoints are needed.
    let more = (2...3).flatMap { number -> [Step] in
      let name = "checkpoint-000\(number)"
      return [(2, .fileWritten(trial: 0, name, digest: "d")), (2, .fileRecorded(Self.first, name, digest: name))]
    }
    let index = try #require(Self.validHistory.firstIndex { $0.event == receipt })
    let trimmed = Self.validHistory[...index] + more + [(2, removed)] + Self.validHistory[(index + 1)...]
    #expect(violatedInvariants(Array(trimmed)) == [.noFileIsLost], "the second worker starts from an older checkpoint")
    #expect(violatedInvariants(trimmed.filter { $0.event != .trainingStarted(Self.second, Self.b, step: 1) }).isEmpty)
  }

  @Test func `weightsMatchResult detects weights of another result`() throws {
    let late = HistoryEvent.fileWritten(trial: 0, "weights", digest: "other")
    #expect(violatedInvariants(try replacing(Self.weights)).contains(.weightsMatchResult))
    #expect(violatedInvariants(try adding((35, late), after: accepted)) == [.weightsMatchResult])
    #expect(violatedInvariants(try adding((33, late), (33, Self.weights), after: Self.weights)).isEmpty)
  }

  @Test func `failuresHaveCauses detects failures without a cause`() throws {
    #expect(violatedInvariants(try replacing(.trainingFailed(Self.other, Self.b))) == [.failuresHaveCauses])
    let crashed = try replacing(.trainingFailed(Self.other, Self.b), by: (3, .trainingCrashed(Self.other, Self.b)))
    #expect(violatedInvariants(crashed).isEmpty)
    let failed = HistoryEvent.failed(Self.other, failures: 1, isFinal: false)
    #expect(
      violatedInvariants(try replacing(failed, by: (3, .failed(Self.other, failures: 2, isFinal: false)))) == [
        .failuresHaveCauses, .failuresHaveCauses,
      ])
    #expect(Set(violatedInvariants(try adding((3, failed), after: failed))) == [.failuresHaveCauses])
    let early = HistoryEvent.failed(Self.other, failures: 1, isFinal: true)
    #expect(violatedInvariants(try replacing(failed, by: (3, early))).contains(.failuresHaveCauses))
    // The host of this worker may be at fault, since it finishes no trial.
    let sick = WorkerProcess(slot: 2, incarnation: 1)
    let steps = Self.validHistory.map { step -> Step in
      switch step.event {
      case .leased(let attempt, _) where attempt.trialNumber == 1: (step.second, .leased(attempt, sick))
      case .assigned(Self.other, _): (step.second, .assigned(Self.other, sick))
      default: step
      }
    }
    #expect(violatedInvariants(steps, hosts: 1).isEmpty)
    #expect(violatedInvariants(steps, hosts: 2) == [.failuresHaveCauses])
  }

  @Test func `failuresHaveCauses detects endless retries`() throws {
    let attempts = (1...9).map { TrialAttempt(trialNumber: 1, number: $0) }

    func history(isFinal: Bool) -> [Step] {
      let failures = attempts.flatMap { attempt -> [Step] in
        let second = Double(attempt.number)
        return [
          (second, .leased(attempt, Self.b)), (second, .trainingFailed(attempt, Self.b)),
          (second, .failed(attempt, failures: attempt.number, isFinal: isFinal && attempt.number == 9)),
        ]
      }
      return [(0, .coordinatorStarted(generation: 1))] + failures
    }

    #expect(!violatedInvariants(history(isFinal: true)).contains(.failuresHaveCauses))
    #expect(violatedInvariants(history(isFinal: false)).contains(.failuresHaveCauses))
  }

  @Test func `history is printed as lines`() throws {
    var history = History()
    for step in Self.validHistory {
      history.add(step.event, at: .seconds(step.second))
    }
    let lines = history.lines
    #expect(lines.contains("    1.000 s  coordinator     stored: trial 0 attempt 1 leased to 0.1"))
    #expect(lines.contains("   34.000 s  worker 1.1      holds result '\(Self.digest)' of trial 0 attempt 2"))
    #expect(!lines.contains { $0.contains("received") })
  }
}
