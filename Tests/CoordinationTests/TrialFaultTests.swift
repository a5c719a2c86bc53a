import Coordination
import Testing

/// Trials that end their workers, and hosts on which trials fail.
struct TrialFaultTests {
  @Test func `trial that crashes three workers fails for good if one of their hosts finishes other trials`() throws {
    var lab = CoordinatorLab(trials: 2)
    lab.join("a1", keyName: "a")
    lab.join("b1", keyName: "b")
    #expect(lab.attempt("a1")?.trialNumber == 0)
    // Another worker of the same host cannot tell whether the trial or the host is at fault.
    lab.join("a2", keyName: "a")
    lab.end("a1", crash: "signal 11", keyName: "a")
    #expect(lab.machine.trials[0].state == .pending && lab.attempt("a1") == nil && lab.attempt("a2") == nil)
    try lab.finish("b1")
    #expect(lab.attempt("b1")?.trialNumber == 0)
    lab.end("b1", crash: "signal 11", keyName: "b")
    // Both hosts have failed it.
    let last = try #require(["a1", "a2", "b1"].first { lab.attempt($0) != nil })
    let actions = lab.end(last, crash: "signal 11", keyName: String(last.prefix(1)))
    #expect(actions.failure?.reason == "signal 11")
    #expect(lab.machine.trials[0].state == .failed && lab.machine.trials[0].stored.failures == 3)
  }

  /// A healthy host may join.
  @Test func `trial that crashes workers of a host without results fails for good after nine of them`() {
    var lab = CoordinatorLab(trials: 1)
    lab.join("a")
    for _ in 0..<9 {
      #expect(lab.attempt("a") != nil)
      lab.end("a", crash: "signal 11")
    }
    #expect(lab.machine.trials[0].state == .failed)
  }

  /// As if it used all memory.
  @Test func `trial whose workers are always killed fails for good, with the reason`() throws {
    var lab = CoordinatorLab(trials: 2)
    lab.join("a")
    try lab.finish("a")
    for _ in 1..<5 {
      #expect(lab.attempt("a")?.trialNumber == 1)
      lab.end("a")
    }
    let failure = lab.end("a").failure
    #expect(failure?.reason == "5 workers exited while training it; the last one: killed")
    #expect(failure?.willRetry == false && lab.machine.trials[1].state == .failed)
  }

  @Test func `other trials are assigned before one whose workers were killed twice`() {
    var lab = CoordinatorLab(trials: 2, backoff: .seconds(2))
    lab.join("a")
    lab.end("a")
    #expect(lab.attempt("a")?.trialNumber == 0)
    lab.end("a")
    #expect(lab.attempt("a")?.trialNumber == 1)
  }

  @Test func `killed workers of a trial that makes progress are not counted`() throws {
    var lab = CoordinatorLab(trials: 1)
    lab.join("a")
    for number in 0..<20 {
      let attempt = try #require(lab.attempt("a"))
      let digest = String(repeating: "\(number % 10)", count: 64)
      let file = TrialFile(name: "checkpoint-\(number)", digest: digest, size: 1)
      let offer = FileOffer(attempt: attempt, file: file, kind: .checkpoint, isInSharedDirectory: true)
      for case .finishUpload(let upload, _) in lab.send(.fileOffer(offer), from: "a").fileTasks {
        _ = lab.machine.uploadFinished(upload, from: PeerIdentity("a"), isIntact: true)
      }
      lab.end("a")
    }
    #expect(lab.machine.trials[0].stored.failures == 0 && lab.attempt("a") != nil)
  }

  @Test(arguments: [true, false])
  func `killed workers of a trial without checkpoints are counted unless it gets further`(getsFurther: Bool) throws {
    var lab = CoordinatorLab(trials: 1)
    lab.join("a")
    for number in 1...3 {
      let fraction = getsFurther ? Double(number) / 10 : 0.1
      let report = ProgressReport(attempt: try #require(lab.attempt("a")), fraction: fraction, description: "")
      lab.send(.progress(report), from: "a")
      lab.end("a")
    }
    #expect(lab.machine.trials[0].stored.failures == (getsFurther ? 0 : 1))
  }

  @Test func `trial that waits for the coordinator neither stalls nor gets a backup`() {
    var lab = CoordinatorLab(trials: 1)
    lab.join("a")
    lab.join("b")
    for _ in 0..<70 {
      lab.wait(30, heartbeats: ["a", "b"], reportsProgress: false)
      _ = lab.machine.step(.repliesDelayed([PeerIdentity("a")]), at: lab.now)
    }
    #expect(lab.machine.trials[0].stored.failures == 0 && lab.machine.trials[0].stored.attempts == 1)
  }

  @Test func `worker that returns every trial does not keep one from failing`() throws {
    var lab = CoordinatorLab(trials: 1)
    lab.join("a", keyName: "a")
    for _ in 0..<9 {
      // Always available, and of another host.
      lab.join("b", keyName: "b")
      while lab.attempt("b") != nil {
        try lab.fail("b", cause: .worker)
      }
      lab.end("a", crash: "signal 11", keyName: "a")
    }
    #expect(lab.machine.trials[0].state == .failed)
  }

  @Test func `if several trials fail on all hosts, the others are finished`() throws {
    var lab = CoordinatorLab(trials: 8)
    lab.join("a", keyName: "a")
    lab.join("b", keyName: "b")
    while let name = ["a", "b"].first(where: { lab.attempt($0) != nil }), let attempt = lab.attempt(name) {
      if attempt.trialNumber < 4 {
        lab.end(name, crash: "signal 11", keyName: name)
      } else {
        try lab.finish(name)
      }
      for name in ["a", "b"] {
        lab.requestTrial(name)
      }
    }
    #expect(lab.machine.trials.map(\.state) == Array(repeating: .failed, count: 4) + Array(repeating: .done, count: 4))
  }

  /// Two workers of a host, a host with two keys, and two hosts.
  @Test(arguments: [("sick1", "m1"), ("sick2", "m1"), ("sick2", "m2")])
  func `trials that fail only on sick hosts are finished by a healthy one`(keyName: String, machineID: String) throws {
    var lab = CoordinatorLab(trials: 4)
    lab.join("sick1", keyName: "sick1", machineID: "m1")
    lab.join("sick2", keyName: keyName, machineID: machineID)
    lab.join("healthy", keyName: "healthy", machineID: "m3")
    while let name = ["sick1", "sick2"].first(where: { lab.attempt($0) != nil }) {
      try lab.fail(name)
    }
    #expect(!lab.machine.trials.contains { $0.state == .failed })
    for _ in 0..<4 {
      try lab.finish("healthy")
    }
    #expect(lab.machine.trials.allSatisfy { $0.state == .done })
  }

  @Test func `trial that fails on all hosts is finished by a healthy one that joins later`() throws {
    var lab = CoordinatorLab(trials: 1, backoff: .seconds(2))
    let sick = ["sick1", "sick2"]
    for name in sick {
      lab.join(name, keyName: name)
    }
    for _ in 0..<8 {
      lab.wait(2, heartbeats: sick)
      let name = try #require(sick.first { lab.attempt($0) != nil })
      lab.end(name, crash: "signal 11", keyName: name)
    }
    lab.join("healthy", keyName: "healthy")
    lab.wait(2, heartbeats: sick + ["healthy"])
    try lab.finish("healthy")
    #expect(lab.machine.trials[0].state == .done)
  }
}

/// Results with the tokens of former leases.
struct TokenTests {
  /// The ways in which a worker gives up its trial.
  enum Return: CaseIterable {
    case idle, workerFault, trialFailure, bye, exit, revocation
  }

  @Test(arguments: Return.allCases) func `result of a returned trial is rejected`(way: Return) throws {
    var lab = CoordinatorLab(trials: 1)
    lab.join("a")
    let attempt = try #require(lab.attempt("a"))
    let a = PeerIdentity("a")
    switch way {
    case .idle: lab.send(.heartbeat(WorkerStatus(requestNumber: 2, attempt: nil)), from: "a")
    case .workerFault: try lab.fail("a", cause: .worker)
    case .trialFailure: try lab.fail("a")
    case .bye: lab.send(.bye(Reason("r")), from: "a")
    case .exit: _ = lab.machine.workerExited(a, crash: nil, at: .zero)
    case .revocation: _ = lab.machine.step(.accessRevoked(a, reason: "r"), at: .zero)
    }
    lab.join("later", requestsTrial: false)
    let actions = lab.send(result(attempt), from: "later")
    #expect(status(actions) == .unknownTrial && lab.machine.trials[0].state != .done)
  }

  @Test func `token is worthless with another key`() throws {
    var lab = CoordinatorLab(trials: 1)
    lab.join("a", keyName: "a")
    let attempt = try #require(lab.attempt("a"))
    lab.join("b", keyName: "b", requestsTrial: false)
    #expect(status(lab.send(result(attempt), from: "b")) == .unknownTrial)
    let crash = CrashReport(attempt: attempt, fingerprint: "f", reason: "r")
    #expect(lab.join("b2", keyName: "b", crash: crash, requestsTrial: false).changes.isEmpty)
    #expect(status(lab.send(result(attempt), from: "a")) == .accepted)
  }

  @Test func `result of a silent worker counts, also after a restart`() throws {
    var lab = CoordinatorLab(trials: 1)
    lab.join("a")
    let attempt = try #require(lab.attempt("a"))
    lab.wait(31, heartbeats: [])
    #expect(lab.machine.trials[0].state == .pending)
    #expect(lab.machine.trials[0].stored.openAttempts == [1])
    lab.join("b")
    let hello = Hello(
      build: "b", threads: 1, name: "a", host: "h", pid: 1, status: WorkerStatus(requestNumber: 1, attempt: attempt))
    lab.send(.hello(hello), from: "a")
    #expect(status(lab.send(result(attempt), from: "a")) == .accepted)
  }

  @Test func `worker that was told to stop keeps its token until it has stopped`() throws {
    var lab = CoordinatorLab(trials: 1)
    lab.join("a")
    let attempt = try #require(lab.attempt("a"))
    lab.wait(31, heartbeats: [])
    lab.join("b")
    let hello = Hello(
      build: "b", threads: 1, name: "a", host: "h", pid: 1, status: WorkerStatus(requestNumber: 1, attempt: attempt))
    #expect(
      lab.send(.hello(hello), from: "a").messages.contains(
        OutgoingMessage(.cancel(Cancellation(attempt: attempt)), to: PeerIdentity("a"))))
    lab.send(.heartbeat(WorkerStatus(requestNumber: 2, attempt: nil)), from: "a")
    #expect(status(lab.send(result(attempt), from: "a")) == .unknownTrial)
  }
}
