import Coordination
import Foundation
import TestKit
import Testing

/// Cancellations, time limits, the order of trials, and stopping after the running trials.
struct CancellationTests {
  private func states(_ lab: CoordinatorLab) -> [TrialState] {
    lab.machine.trials.map(\.state)
  }

  @Test func `cancelled trial stops its worker and accepts no result`() throws {
    var lab = CoordinatorLab(trials: 2)
    lab.join("a")
    let attempt = try #require(lab.attempt("a"))
    let actions = lab.machine.step(.cancel(trial: 0), at: lab.now)
    #expect(actions.changes == [.cancelled(trial: 0, reason: "cancelled by the user")])
    #expect(actions.messages.map(\.message) == [.cancel(Cancellation(attempt: attempt))])
    #expect(status(try lab.finish("a", attempt)) == .unknownTrial)
    #expect(states(lab) == [.cancelled, .leased])
    try lab.finish("a")
    #expect(lab.machine.isComplete)
    #expect(lab.machine.step(.cancel(trial: 1), at: lab.now).changes.isEmpty)
  }

  @Test func `time of a trial adds up over its attempts, without the time in the queue`() {
    var lab = CoordinatorLab(trials: 2) { $0.timeLimits.trial = .seconds(10) }
    lab.join("a")
    lab.wait(6, heartbeats: ["a"])
    _ = lab.machine.step(.workerExited(PeerIdentity("a"), crash: nil), at: lab.now)
    lab.wait(20, heartbeats: [])
    lab.join("b")
    lab.wait(3, heartbeats: ["b"])
    #expect(states(lab) == [.running, .pending])
    lab.wait(1, heartbeats: ["b"])
    #expect(states(lab) == [.cancelled, .pending])
    #expect(lab.machine.trials[0].stored.failureReason == "exceeded the `max_time` of a trial, 10 s")
  }

  @Test func `time of a study begins with its first trial, and ends all unfinished ones`() throws {
    var lab = CoordinatorLab(trials: 3) { $0.timeLimits.study = .seconds(60) }
    lab.wait(100, heartbeats: [])
    lab.join("a")
    try lab.finish("a")
    lab.wait(59, heartbeats: ["a"])
    #expect(states(lab) == [.done, .running, .pending])
    lab.wait(1, heartbeats: ["a"])
    #expect(states(lab) == [.done, .cancelled, .cancelled])
    #expect(lab.machine.isComplete)
  }

  @Test func `requeued coordinator continues the times of the study and of its trials`() {
    let limits = TimeLimits(trial: .seconds(10), study: .seconds(15))
    var first = CoordinatorLab(trials: 2) { $0.timeLimits = limits }
    first.join("a")
    first.wait(6, heartbeats: ["a"])
    var lab = CoordinatorLab(trials: 2) {
      $0.timeLimits = limits
      $0.usedTime = first.machine.usedTime
    }
    lab.join("a")
    lab.wait(3, heartbeats: ["a"])
    #expect(states(lab) == [.running, .pending])
    lab.wait(1, heartbeats: ["a"])
    #expect(states(lab) == [.cancelled, .pending])
    lab.wait(4, heartbeats: [])
    #expect(!lab.machine.isComplete)
    lab.wait(1, heartbeats: [])
    #expect(lab.machine.isComplete)
  }

  @Test func `idle workers are dismissed, except one per running trial, if possible on another host`() throws {
    var lab = CoordinatorLab(trials: 2) { $0.dismissesIdleWorkers = true }
    let names = ["a", "b", "c", "d", "e"]
    for name in names {
      lab.join(name, host: name == "e" ? "other" : "h")
    }

    func dismissed() -> Set<String> {
      let drain = CoordinatorMessage.drain(Reason(CoordinatorStateMachine.dismissalReason))
      return Set(lab.wait(1, heartbeats: names).messages.filter { $0.message == drain }.map(\.recipient.description))
    }

    #expect(dismissed() == ["d"])
    try lab.finish("b")
    // The message to a worker that is still there is repeated.
    #expect(dismissed() == ["b", "c", "d"])
    _ = lab.machine.step(.workerExited(PeerIdentity("a"), crash: nil), at: lab.now)
    #expect(lab.attempt("e")?.trialNumber == 0)
  }

  @Test func `study waits for its upcoming trials, and assigns them when they are added`() throws {
    var lab = CoordinatorLab(trials: 1) {
      $0.upcomingCount = 3
      $0.dismissesIdleWorkers = true
    }
    for name in ["a", "b", "c"] {
      lab.join(name)
    }
    _ = lab.wait(2, heartbeats: ["a", "b", "c"])
    #expect(try !lab.finish("a").events.contains(.complete))
    let addition = TrialAddition(trials: (1...3).map { PlannedTrial(number: $0, id: "t\($0)", payload: Data()) })
    #expect(lab.machine.step(.add(addition), at: lab.now).changes.first == .added(addition))
    for name in ["a", "b", "c"] {
      #expect(!lab.machine.isComplete)
      try lab.finish(name)
    }
    #expect(lab.machine.isComplete)
  }

  @Test func `no trial is added after the time limit of the study`() {
    var lab = CoordinatorLab(trials: 1) {
      $0.upcomingCount = 1
      $0.timeLimits.study = .seconds(2)
    }
    lab.join("a")
    _ = lab.wait(3, heartbeats: ["a"])
    let addition = TrialAddition(trials: [PlannedTrial(number: 1, id: "t1", payload: Data())])
    #expect(lab.machine.step(.add(addition), at: lab.now).changes == [.added(TrialAddition())])
    #expect(lab.machine.isComplete)
  }

  @Test func `trials are assigned in the given order`() throws {
    var lab = CoordinatorLab(trials: 4) { $0.order = [2, 0, 3, 1] }
    lab.join("a")
    var numbers: [Int] = []
    while let attempt = lab.attempt("a") {
      numbers.append(attempt.trialNumber)
      try lab.finish("a")
    }
    #expect(numbers == [2, 0, 3, 1])
  }

  @Test func `deferred drain starts no trial, and waits for the running ones`() throws {
    var lab = CoordinatorLab(trials: 3)
    lab.join("a")
    lab.join("b")
    _ = lab.machine.step(.drainWhenIdle(reason: "r"), at: lab.now)
    try lab.finish("a")
    #expect(lab.attempt("a") == nil)
    #expect(lab.machine.drainReason == nil)
    try lab.finish("b")
    #expect(lab.machine.drainReason == "r")
    #expect(states(lab) == [.done, .done, .pending])
  }

  @Test func `checker finds a cancellation without a cause`() throws {
    let scenario = SimulatedScenario(seed: 1, trials: [SimulatedTrial(seconds: 9, behavior: .succeeds)], workers: 1)
    var cluster = scenario.cluster
    cluster.faultInjector = { actions in
      for case .fileStored(let attempt, _, _) in actions.changes {
        actions.changes.append(.cancelled(trial: attempt.trialNumber, reason: CancellationCause.request.description))
      }
    }
    try cluster.run()
    #expect(scenario.violations(in: cluster.history).map(\.invariant).contains(.cancellationsHaveCauses))
  }

  @Test func `checker finds a time limit that is ignored`() throws {
    var scenario = SimulatedScenario(seed: 1, trials: [SimulatedTrial(seconds: 9, behavior: .succeeds)], workers: 1)
    let history = try scenario.history()
    scenario.timeLimits.trial = .seconds(5)
    #expect(scenario.violations(in: history).map(\.invariant) == [.cancellationsHaveCauses])
  }
}
