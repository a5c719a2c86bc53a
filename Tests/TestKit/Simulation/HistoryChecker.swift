import Coordination

/// A property that every history must have, regardless of faults.
protocol HistoryInvariant {
  static var name: HistoryViolation.Invariant { get }

  /// Descriptions of the violations so far.
  var violations: [String] { get }

  mutating func observe(_ event: HistoryEvent, at time: Duration)

  /// Called after the last event.
  mutating func finish(at time: Duration)
}

extension HistoryInvariant {
  mutating func finish(at time: Duration) {}
}

/// An invariant that a history violates.
package struct HistoryViolation: Error, Equatable, CustomStringConvertible {
  package enum Invariant: String, Sendable, CaseIterable {
    /// Each trial finishes once, with the expected result, and the sweep completes. Wrong results are replaced.
    case everyTrialEndsOnce

    /// Acknowledged results are stored; deleted results were acknowledged; results of running workers are delivered.
    case noResultIsLost

    /// Attempt numbers increase, and no trial is held by two workers at a time, except if the first one makes no
    /// progress.
    case leasesAreExclusive

    /// A trial whose owner is silent is requeued within the lease duration plus a second.
    case leasesExpire

    /// Files with a receipt are stored and recorded; the last two checkpoints are kept until the trial finishes; trials
    /// resume from the latest checkpoint; results are accepted only with their files.
    case noFileIsLost

    /// The final weights of each trial belong to its accepted result.
    case weightsMatchResult

    /// The coordinator's state machine satisfies its documented invariants after every step.
    case invariantsHold

    /// Only failures, crashes and stalls of a trial count against it, once each, and a trial is retried a limited
    /// number of times. It does not fail because of faulty hosts.
    case failuresHaveCauses

    /// Trials are cancelled if and only if a user requests it or they reach a time limit.
    case cancellationsHaveCauses

    /// A worker is told to compute a shared file only if it is not stored and nobody else is working on it.
    case sharedFilesAreComputedOnce
  }

  package let invariant: Invariant
  package let details: String

  package var description: String { "\(invariant.rawValue): \(details)" }
}

/// Checks the guarantees of the protocol on a recorded history, independently of the implementation.
package struct HistoryChecker {
  private let trials: [SimulatedTrial]
  private let hosts: Int
  private let timing: Timing
  private let timeLimits: TimeLimits

  /// - Parameter hosts: the number of hosts; workers are assigned to them in turn.
  package init(trials: [SimulatedTrial], hosts: Int = 1, timing: Timing, timeLimits: TimeLimits = TimeLimits()) {
    self.trials = trials
    self.hosts = hosts
    self.timing = timing
    self.timeLimits = timeLimits
  }

  package func violations(in history: History) -> [HistoryViolation] {
    [
      check(history, EveryTrialEndsOnce(trials, timing)), check(history, NoResultIsLost()),
      check(history, LeasesAreExclusive(timing, hosts: hosts)), check(history, LeasesExpire(timing)),
      check(history, NoFileIsLost(trials)),
      check(history, WeightsMatchResult(trials)), check(history, FailuresHaveCauses(timing, hosts: hosts)),
      check(history, InvariantsHold()),
      check(history, CancellationsHaveCauses(timeLimits)), check(history, SharedFilesAreComputedOnce(timing)),
    ].flatMap(\.self)
  }

  private func check<Invariant: HistoryInvariant>(_ history: History, _ invariant: Invariant) -> [HistoryViolation] {
    var invariant = invariant
    for entry in history.entries {
      invariant.observe(entry.event, at: entry.time)
    }
    invariant.finish(at: history.entries.last?.time ?? .zero)
    return invariant.violations.map { HistoryViolation(invariant: Invariant.name, details: $0) }
  }
}

struct InvariantsHold: HistoryInvariant {
  static let name = HistoryViolation.Invariant.invariantsHold

  private(set) var violations: [String] = []

  mutating func observe(_ event: HistoryEvent, at time: Duration) {
    if case .invariantViolated(let violation) = event { violations.append(violation) }
  }
}
