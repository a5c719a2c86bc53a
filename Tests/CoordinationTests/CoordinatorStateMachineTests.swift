import Coordination
import Foundation
import Testing

struct CoordinatorStateMachineTests {
  private let a = PeerIdentity("a")
  private let b = PeerIdentity("b")

  private func machine(_ trials: Int = 1, entries: [StoredTrial]? = nil, reattachment: Duration = .zero)
    -> CoordinatorStateMachine
  {
    let welcome = Welcome(generation: 3, study: "s", fingerprint: "f", host: "h", directory: "/")
    var machine = CoordinatorStateMachine(
      trials: entries ?? (0..<trials).map { StoredTrial(PlannedTrial(number: $0, id: "t\($0)", payload: Data())) },
      configuration: .init(welcome: welcome, build: "build"), timing: Timing(),
      reattachmentTimeout: reattachment)
    _ = machine.step(.start, at: .zero)
    return machine
  }

  private func hello(
    build: String = "build", version: Int = MessageCodec.protocolVersion,
    attempt: TrialAttempt? = nil, request: Int = 1, name: String = "n", crash: CrashReport? = nil
  ) -> WorkerMessage {
    .hello(
      Hello(
        protocolVersion: version, build: build, threads: 1, name: name, host: "h", pid: 1,
        status: WorkerStatus(requestNumber: request, attempt: attempt), crash: crash))
  }

  private func result(_ attempt: Int, _ digest: String = "d", request: Int = 1) -> WorkerMessage {
    .result(
      ResultReport(
        attempt: TrialAttempt(trialNumber: 0, number: attempt), requestNumber: request, digest: digest,
        kind: .done,
        payload: Data()))
  }

  private func failure(_ attempt: Int, request: Int, cause: FailureReport.Cause = .trial) -> WorkerMessage {
    .failure(
      FailureReport(
        attempt: TrialAttempt(trialNumber: 0, number: attempt), requestNumber: request, cause: cause, reason: "r"))
  }

  /// Registers a worker that then requests a trial.
  private func join(_ machine: inout CoordinatorStateMachine, _ worker: PeerIdentity, at now: Duration = .zero)
    -> CoordinatorActions
  {
    machine.receive(hello(), from: worker, at: now)
      + machine.receive(.heartbeat(WorkerStatus(requestNumber: 1, attempt: nil)), from: worker, at: now)
  }

  /// Advances the time without messages from workers.
  /// - Returns: the actions of the last step.
  private func silence(_ machine: inout CoordinatorStateMachine, until end: Int) -> CoordinatorActions {
    for second in stride(from: 1, to: end, by: 1) {
      _ = machine.tick(at: .seconds(second))
    }
    return machine.tick(at: .seconds(end))
  }

  @Test func `worker with another build or protocol version is rejected with a reason`() {
    for (message, expected) in [
      (hello(build: "other"), "build"), (hello(version: 99), "protocol version 99"),
    ] {
      var machine = machine()
      let reply = machine.receive(message, from: a, at: .zero).messages.first
      guard case .reject(let rejection) = reply?.message else {
        Issue.record("not rejected")
        continue
      }
      #expect(rejection.reason.contains(expected) && reply?.recipient == a)
      #expect(machine.workers.isEmpty)
    }
  }

  @Test func `assignment is stored in the step that sends it`() {
    var machine = machine()
    let actions = join(&machine, a)
    #expect(actions.changes == [.leased(TrialAttempt(trialNumber: 0, number: 1), worker: "n")])
    #expect(actions.messages.contains { if case .assign = $0.message { true } else { false } })
  }

  @Test func `worker without access is rejected and its trial is reassigned`() {
    var machine = machine()
    _ = join(&machine, a)
    _ = join(&machine, b)
    let actions = machine.step(.accessRevoked(a, reason: "its key was revoked"), at: .zero)
    #expect(actions.messages.first == OutgoingMessage(.reject(Reason("its key was revoked")), to: a))
    #expect(actions.changes.contains(.requeued(trial: 0)))
    #expect(actions.changes.contains(.leased(TrialAttempt(trialNumber: 0, number: 2), worker: "n")))
    #expect(machine.workers.map(\.identity) == [b])
    #expect(machine.step(.accessRevoked(a, reason: "again"), at: .zero).isEmpty)
  }

  @Test func `unknown worker is asked to register`() {
    var machine = machine()
    let actions = machine.receive(.heartbeat(WorkerStatus(requestNumber: 1, attempt: nil)), from: a, at: .zero)
    #expect(actions == CoordinatorActions(messages: [OutgoingMessage(.resync, to: a)]))
  }

  @Test func `silent worker is suspect after 5 s and lost after 30 s`() {
    var machine = machine()
    _ = join(&machine, a)
    #expect(silence(&machine, until: 4).suspectWorker == nil)
    #expect(machine.tick(at: .seconds(4.9)).suspectWorker == nil)
    #expect(machine.tick(at: .seconds(5)).suspectWorker != nil)
    #expect(machine.trials[0].owner == a)
    #expect(!silence(&machine, until: 29).changes.contains(.requeued(trial: 0)))
    #expect(!machine.tick(at: .seconds(29.9)).changes.contains(.requeued(trial: 0)))
    #expect(machine.tick(at: .seconds(30)).changes.contains(.requeued(trial: 0)))
    #expect(machine.trials[0].stored.failures == 0 && machine.trials[0].state == .pending && machine.workers.isEmpty)
  }

  @Test func `any message counts as a heartbeat`() {
    var machine = machine()
    _ = join(&machine, a)
    let progress = ProgressReport(attempt: TrialAttempt(trialNumber: 0, number: 1), fraction: 0.1, description: "")
    for second in stride(from: 4, through: 100, by: 4) {
      _ = machine.receive(.progress(progress), from: a, at: .seconds(second))
      #expect(machine.tick(at: .seconds(second)).suspectWorker == nil)
    }
    #expect(machine.trials[0].state == .running)
  }

  @Test func `trial fails for good after three failures, and repeated reports count once`() {
    var machine = machine()
    _ = join(&machine, a)
    var now = Duration.zero
    for attempt in 1...3 {
      let first = machine.receive(failure(attempt, request: attempt), from: a, at: now)
      let isLast = attempt == 3
      #expect(
        first.changes.contains(
          .failed(
            TrialAttempt(trialNumber: 0, number: attempt), failures: attempt, reason: "r",
            domains: [FailureDomain(host: "h")],
            state: isLast ? .failed : .backoff))
      )
      _ = machine.receive(failure(attempt, request: attempt), from: a, at: now)
      #expect(machine.trials[0].stored.failures == attempt)
      #expect(machine.trials[0].state == (isLast ? .failed : .backoff))
      _ = machine.receive(.heartbeat(WorkerStatus(requestNumber: attempt + 1, attempt: nil)), from: a, at: now)
      #expect(machine.trials[0].stored.attempts == attempt, "retried before the end of its backoff")
      now += .seconds(4)
      _ = machine.receive(.heartbeat(WorkerStatus(requestNumber: attempt + 1, attempt: nil)), from: a, at: now)
      _ = machine.tick(at: now)
    }
    #expect(machine.isComplete)
  }

  @Test func `worker faults and lost workers do not count as failures of the trial`() {
    var machine = machine()
    _ = join(&machine, a)
    _ = machine.receive(failure(1, request: 1, cause: .worker), from: a, at: .zero)
    #expect(machine.trials[0].state == .pending && machine.trials[0].stored.failures == 0)
    _ = join(&machine, b)
    _ = machine.workerExited(b, crash: nil, at: .zero)
    #expect(machine.trials[0].state == .pending && machine.trials[0].stored.failures == 0)
  }

  @Test func `crash counts as a failure of the trial`() {
    var machine = machine()
    _ = join(&machine, a)
    _ = machine.workerExited(a, crash: "signal 11", at: .zero)
    #expect(machine.trials[0].stored.failures == 1 && machine.trials[0].state == .backoff)
  }

  @Test func `first result is accepted and later ones are compared with it`() {
    var machine = machine()
    _ = join(&machine, a)
    _ = silence(&machine, until: 30)
    _ = join(&machine, b, at: .seconds(30))
    #expect(machine.trials[0].stored.attempts == 2)
    // The first worker reconnects with its result, which is accepted; the second one is told to stop.
    _ = machine.receive(hello(attempt: TrialAttempt(trialNumber: 0, number: 1)), from: a, at: .seconds(31))
    let first = machine.receive(result(1), from: a, at: .seconds(31))
    #expect(
      first.messages.contains(
        OutgoingMessage(.cancel(Cancellation(attempt: TrialAttempt(trialNumber: 0, number: 2))), to: b))
    )
    let second = machine.receive(result(2), from: b, at: .seconds(32))
    #expect(
      second.messages.contains(
        OutgoingMessage(
          .acknowledge(Acknowledgement(attempt: TrialAttempt(trialNumber: 0, number: 2), status: .duplicate)), to: b)))
    #expect(second.hasDuplicate)
    let third = machine.receive(result(1, "another"), from: a, at: .seconds(33))
    #expect(third.mismatchedDigest != nil)
    #expect(machine.trials[0].stored.resultDigest == "d")
  }

  @Test func `worker that lost its lease is told to stop`() {
    var machine = machine()
    _ = join(&machine, a)
    _ = silence(&machine, until: 30)
    _ = join(&machine, b, at: .seconds(30))
    let actions = machine.receive(hello(attempt: TrialAttempt(trialNumber: 0, number: 1)), from: a, at: .seconds(31))
    #expect(
      actions.messages.contains(
        OutgoingMessage(.cancel(Cancellation(attempt: TrialAttempt(trialNumber: 0, number: 1))), to: a)))
    #expect(machine.trials[0].owner == b)
  }

  @Test func `workers can reconnect for one lease duration after a restart`() {
    let entry = StoredTrial(
      PlannedTrial(number: 0, id: "t0", payload: Data()), state: .leased, attempts: 4, openAttempts: [4])
    var machine = machine(entries: [entry], reattachment: .seconds(30))
    let attempt = TrialAttempt(trialNumber: 0, number: 4)
    var other = machine
    #expect(machine.receive(hello(attempt: attempt), from: a, at: .seconds(1)).reattachedAttempt != nil)
    #expect(machine.trials[0].stored.attempts == 4 && machine.trials[0].owner == a)

    _ = join(&other, b)
    #expect(other.tick(at: .seconds(29)).changes.isEmpty)
    #expect(other.tick(at: .seconds(30)).changes.contains(.requeued(trial: 0)))
  }

  @Test func `trial does not wait for a worker of the previous coordinator that is known to have ended`() {
    var lab = CoordinatorLab(trials: 3, isRestarted: true) { $0.formerOwners = [0: "a", 1: "b", 2: "a"] }
    lab.join("idle")
    #expect(lab.attempt("idle") == nil)
    _ = lab.machine.step(.previousRunWorkerExited(name: "a"), at: .zero)
    #expect(lab.attempt("idle")?.trialNumber == 0)
    #expect(lab.machine.trials.map(\.state) == [.leased, .leased, .pending])
    // The trial has another worker now.
    #expect(lab.machine.step(.previousRunWorkerExited(name: "a"), at: .zero).changes.isEmpty)
  }

  @Test func `warnings about a machine are shown once, and only a few`() throws {
    var lab = CoordinatorLab(trials: 3)
    lab.join("a")
    lab.join("b")
    lab.join("c", host: "other")
    var notices: [String] = []
    for (name, text) in [("a", "1"), ("b", "1"), ("c", "1"), ("a", "2"), ("a", "3"), ("a", "4")] {
      let line = LogLine(attempt: try #require(lab.attempt(name)), text: text, isAboutMachine: true)
      for case .notice(let notice) in lab.send(.log(line), from: name).events {
        notices.append(notice)
      }
    }
    #expect(notices == ["a: 1", "c: 1", "a: 2", "a: 3"])
  }

  @Test func `leased trials are reassigned at once if workers cannot reconnect`() {
    let entry = StoredTrial(
      PlannedTrial(number: 0, id: "t0", payload: Data()), state: .leased, attempts: 4, openAttempts: [4])
    var machine = machine(entries: [entry])
    _ = join(&machine, a)
    #expect(machine.trials[0].stored.attempts == 5)
  }

  @Test func `lost assignment is sent again`() {
    var machine = machine()
    _ = join(&machine, a)
    let early = machine.receive(.heartbeat(WorkerStatus(requestNumber: 1, attempt: nil)), from: a, at: .seconds(0.5))
    #expect(early.isEmpty)
    let late = machine.receive(.heartbeat(WorkerStatus(requestNumber: 1, attempt: nil)), from: a, at: .seconds(1))
    guard case .assign(let assignment) = late.messages.first?.message else {
      Issue.record("not sent again")
      return
    }
    #expect(assignment.attempt == TrialAttempt(trialNumber: 0, number: 1))
  }

  @Test func `trial of a leaving worker is requeued at once`() {
    var machine = machine()
    _ = join(&machine, a)
    #expect(machine.receive(.bye(Reason("r")), from: a, at: .zero).changes.contains(.requeued(trial: 0)))
    _ = join(&machine, b)
    #expect(machine.trials[0].owner == b)
  }

  @Test func `draining coordinator assigns no trials`() {
    var machine = machine(2)
    _ = join(&machine, a)
    #expect(
      machine.step(.drain(reason: "r"), at: .zero).messages == [OutgoingMessage(.drain(Reason("r")), to: a)])
    let actions = join(&machine, b)
    #expect(machine.trials[1].state == .pending)
    #expect(actions.messages.contains(OutgoingMessage(.drain(Reason("r")), to: b)))
    // The message to the first worker may have been lost.
    let heartbeat = WorkerMessage.heartbeat(WorkerStatus(requestNumber: 1, attempt: nil))
    #expect(
      machine.receive(heartbeat, from: a, at: .zero).messages.contains(
        OutgoingMessage(.drain(Reason("r")), to: a)))
  }

  @Test func `result of an unknown trial is answered with unknownTrial`() {
    var machine = machine()
    _ = join(&machine, a)
    let attempt = TrialAttempt(trialNumber: 99, number: 1)
    let report = ResultReport(attempt: attempt, requestNumber: 1, digest: "d", kind: .done, payload: Data())
    let actions = machine.receive(.result(report), from: a, at: .zero)
    #expect(
      actions.messages.contains(
        OutgoingMessage(.acknowledge(Acknowledgement(attempt: attempt, status: .unknownTrial)), to: a)))
  }

  @Test func `paused coordinator reads queued messages before it drops silent workers`() {
    var machine = machine()
    _ = join(&machine, a)
    // The process was paused for 100 s, and the messages that workers sent meanwhile are still queued.
    #expect(machine.tick(at: .seconds(100)).suspectWorker == nil)
    #expect(machine.trials[0].owner == a)
    for second in 101..<130 {
      #expect(!machine.tick(at: .seconds(second)).changes.contains(.requeued(trial: 0)))
    }
    #expect(machine.tick(at: .seconds(130)).changes.contains(.requeued(trial: 0)))
  }

  @Test func `worker that waited longest is assigned first`() {
    var machine = machine(entries: [])
    let trials = (0..<2).map {
      StoredTrial(PlannedTrial(number: $0, id: "t\($0)", payload: Data()), state: .leased, attempts: 1)
    }
    machine = self.machine(entries: trials, reattachment: .seconds(30))
    let c = PeerIdentity("c")
    for worker in [c, a, b] {
      _ = join(&machine, worker)
    }
    // The first worker in the queue is silent for a while and moves to the end.
    for second in 1..<30 {
      _ = machine.tick(at: .seconds(second))
      for worker in second < 20 ? [a, b] : [a, b, c] {
        _ = machine.receive(
          .heartbeat(WorkerStatus(requestNumber: 1, attempt: nil)), from: worker, at: .seconds(second))
      }
    }
    let assigned = machine.tick(at: .seconds(30)).messages.compactMap { message -> PeerIdentity? in
      if case .assign = message.message {
        message.recipient
      } else {
        nil
      }
    }
    #expect(assigned == [a, b])
  }

  @Test func `crash that is reported late counts once`() {
    var machine = machine()
    _ = join(&machine, a)
    _ = silence(&machine, until: 30)
    _ = join(&machine, b, at: .seconds(30))
    #expect(machine.trials[0].owner == b)
    let first = TrialAttempt(trialNumber: 0, number: 1)
    let crash = CrashReport(attempt: first, fingerprint: "f", reason: "signal 11")
    let c = PeerIdentity("c")
    let fromOtherStudy = hello(crash: CrashReport(attempt: first, fingerprint: "other", reason: "signal 11"))
    #expect(machine.receive(fromOtherStudy, from: c, at: .seconds(31)).failure == nil)
    let actions = machine.receive(hello(crash: crash), from: c, at: .seconds(31))
    #expect(
      actions.changes == [
        .failed(first, failures: 1, reason: "signal 11", domains: [FailureDomain(host: "h")], state: .leased),
        .closed(first),
      ])
    // The crash is stored before the worker may delete its record, and counts once if it is reported again.
    guard case .welcome = actions.messages.last?.message, actions.messages.last?.recipient == c else {
      Issue.record("the last message is not a welcome")
      return
    }
    _ = machine.receive(hello(crash: crash), from: c, at: .seconds(31))
    #expect(machine.trials[0].stored.failures == 1 && machine.trials[0].owner == b, "the next attempt continues")
  }

  @Test func `unexplained exits that later processes report count from the third on, once each`() {
    var machine = machine()
    var report: CrashReport?
    for number in 1...4 {
      let worker = PeerIdentity("process \(number)")
      let now = Duration.seconds(number)
      for _ in 1...2 {
        _ = machine.receive(hello(crash: report), from: worker, at: now)
      }
      #expect(machine.trials[0].stored.failures == (number == 4 ? 1 : 0))
      _ = join(&machine, worker, at: now)
      guard let attempt = machine.trials[0].leases.first?.attempt else { continue }
      report = CrashReport(attempt: attempt, fingerprint: "f", reason: "killed", isUnexplained: true)
    }
    #expect(machine.trials[0].stored.failureReason == "3 workers exited while training it; the last one: killed")
  }

  @Test func `stalled trial is cancelled and counts as a failure`() {
    var machine = machine()
    _ = join(&machine, a)
    let attempt = TrialAttempt(trialNumber: 0, number: 1)

    func sendHeartbeats(_ machine: inout CoordinatorStateMachine, from start: Int, to end: Int) -> CoordinatorActions {
      (start..<end).map { second in
        machine.receive(.heartbeat(WorkerStatus(requestNumber: 1, attempt: attempt)), from: a, at: .seconds(second))
          + machine.tick(at: .seconds(second))
      }.combined
    }

    let cancel = OutgoingMessage(.cancel(Cancellation(attempt: attempt)), to: a)
    #expect(!sendHeartbeats(&machine, from: 1, to: 1000).messages.contains(cancel))
    let progress = ProgressReport(attempt: attempt, fraction: 0.1, description: "")
    _ = machine.receive(.progress(progress), from: a, at: .seconds(1000))
    #expect(!sendHeartbeats(&machine, from: 1000, to: 2799).messages.contains(cancel))
    let reason = "no progress for 1800 s"
    let actions = sendHeartbeats(&machine, from: 2799, to: 2802)
    #expect(
      actions.changes.contains(
        .failed(
          attempt, failures: 1, reason: reason, domains: [FailureDomain(host: "h")], state: .backoff))
    )
    // Repeated as long as the worker reports the trial.
    #expect(actions.messages.count { $0 == cancel } > 1)
    #expect(machine.trials[0].state == .backoff && machine.trials[0].owner == nil)
  }
}
