import Coordination
import Testing

/// Idle workers, trials that make no progress, and hosts that want all trials.
struct BackupTests {
  @Test func `last trial of a silent worker is also assigned to an idle one, and the first result counts`() throws {
    var lab = CoordinatorLab(trials: 1)
    lab.join("a", keyName: "a")
    lab.join("b", keyName: "b")
    let first = try #require(lab.attempt("a"))
    #expect(lab.wait(4, heartbeats: ["b"]).assignment == nil)
    let backup = lab.wait(2, heartbeats: ["b"]).assignment
    #expect(backup?.worker == "b" && backup?.backupReason == "a does not respond")
    #expect(lab.attempt("a") == first && lab.attempt("b")?.number == 2)
    // The first worker was only slow.
    lab.wait(5, heartbeats: ["a", "b"])
    let finished = try lab.finish("a")
    #expect(status(finished) == .accepted)
    let cancellation = Cancellation(attempt: TrialAttempt(trialNumber: 0, number: 2))
    #expect(finished.messages.contains(OutgoingMessage(.cancel(cancellation), to: PeerIdentity("b"))))
    #expect(lab.machine.isComplete)
  }

  @Test func `trial without progress gets one backup`() throws {
    var lab = CoordinatorLab(trials: 1)
    lab.join("a")
    lab.join("b")
    lab.join("c")
    #expect(lab.wait(59, heartbeats: ["a", "b", "c"], reportsProgress: false).assignment == nil)
    lab.wait(50, heartbeats: ["a", "b", "c"], reportsProgress: false)
    #expect(lab.attempt("b") != nil && lab.attempt("c") == nil)
  }

  @Test func `trial continues on its backup if the first worker is lost, and the other way round`() throws {
    for lost in ["a", "b"] {
      var lab = CoordinatorLab(trials: 1)
      lab.join("a")
      lab.join("b")
      lab.wait(62, heartbeats: ["a", "b"], reportsProgress: false)
      #expect(lab.attempt("a")?.number == 1 && lab.attempt("b")?.number == 2)
      let actions = lab.machine.workerExited(PeerIdentity(lost), crash: nil, at: lab.now)
      #expect(!actions.changes.contains(.requeued(trial: 0)))
      #expect(status(try lab.finish(lost == "a" ? "b" : "a")) == .accepted)
    }
  }

  @Test func `worker with progress keeps its trial alone`() throws {
    var lab = CoordinatorLab(trials: 1)
    lab.join("a", keyName: "a")
    lab.join("b", keyName: "b")
    #expect(lab.wait(1000, heartbeats: ["a", "b"]).assignment == nil)
  }

  @Test func `worker that reports progress forever does not hold a trial forever`() throws {
    var lab = CoordinatorLab(trials: 2)
    lab.join("slow", keyName: "a")
    lab.join("b", keyName: "b")
    lab.wait(100, heartbeats: ["slow", "b"])
    try lab.finish("b")
    #expect(lab.wait(90, heartbeats: ["slow", "b"]).assignment == nil)
    #expect(lab.wait(20, heartbeats: ["slow", "b"]).assignment?.worker == "b")
  }

  @Test func `workers that repeat the same report hold a trial only for half an hour`() {
    var lab = CoordinatorLab(trials: 1)
    let names = ["a", "b", "c"]
    for name in names {
      lab.join(name, keyName: name)
    }

    func wait(_ seconds: Int) {
      for _ in 0..<seconds {
        lab.wait(1, heartbeats: names, reportsProgress: false)
        for name in ["a", "b"] {
          guard let attempt = lab.attempt(name) else { continue }
          lab.send(.progress(ProgressReport(attempt: attempt, fraction: 0.5, description: "epoch 5")), from: name)
        }
      }
    }

    wait(62)
    #expect(lab.attempt("a") != nil && lab.attempt("b") != nil && lab.attempt("c") == nil)
    wait(1800)
    #expect(lab.attempt("c") != nil)
  }

  @Test func `key that holds most trials shares them after a minute, also if trials take longer`() throws {
    var lab = CoordinatorLab(trials: 5)
    let greedy = (0..<4).map { "greedy\($0)" }
    for name in greedy {
      lab.join(name, keyName: "greedy")
    }
    lab.join("a", keyName: "modest")
    lab.wait(100, heartbeats: greedy + ["a"])
    try lab.finish("a")
    lab.wait(2, heartbeats: greedy + ["a"])
    #expect(lab.attempt("a")?.trialNumber == 0)
  }

  @Test func `key that took all trials before others joined shares them after a minute`() {
    var lab = CoordinatorLab(trials: 4)
    let greedy = (0..<4).map { "greedy\($0)" }
    for name in greedy {
      lab.join(name, keyName: "greedy")
    }
    for name in ["a", "b"] {
      lab.join(name, keyName: "modest")
    }
    #expect(lab.wait(59, heartbeats: greedy + ["a", "b"]).assignment == nil)
    lab.wait(2, heartbeats: greedy + ["a", "b"])
    #expect(lab.attempt("a")?.trialNumber == 0 && lab.attempt("b")?.trialNumber == 1)
  }

  @Test func `key with many workers does not get every trial while others wait`() {
    // All trials become available at the same time, when the workers of the previous coordinator do not return.
    var lab = CoordinatorLab(trials: 4, isRestarted: true)
    let greedy = (0..<10).map { "greedy\($0)" }
    for name in greedy {
      lab.join(name, keyName: "greedy")
    }
    for name in ["a", "b"] {
      lab.join(name, keyName: "modest")
    }
    lab.wait(30, heartbeats: greedy + ["a", "b"])
    #expect(lab.attempt("a") != nil && lab.attempt("b") != nil)
    #expect(greedy.filter { lab.attempt($0) != nil } == ["greedy0", "greedy1"])
  }

  /// Lets the workers join, each on a host of its own, in the order of their trials.
  private func lab(trials: Int, hosts: [String]) -> CoordinatorLab {
    var lab = CoordinatorLab(trials: trials)
    for host in hosts {
      lab.join(host, keyName: host, host: host)
    }
    return lab
  }

  /// Lets workers train for some seconds. Returns the backups, as in `b: a is slower`.
  /// - Parameter durations: the time in which each worker would train a whole trial that began at the time 0.
  private func train(
    _ lab: inout CoordinatorLab, for seconds: Int, durations: KeyValuePairs<String, Double>, idle: [String] = []
  ) throws -> [String] {
    var actions = CoordinatorActions()
    for _ in 0..<seconds {
      actions += lab.wait(1, heartbeats: durations.map(\.key) + idle, reportsProgress: false)
      for (name, duration) in durations {
        guard let attempt = lab.attempt(name), attempt.number == 1 else { continue }
        let fraction = lab.now / .seconds(duration)
        let report = ProgressReport(attempt: attempt, fraction: fraction, description: "")
        actions += fraction < 1 ? lab.send(.progress(report), from: name) : try lab.finish(name)
      }
    }
    return actions.events.compactMap {
      if case .assigned(_, let worker, let reason?) = $0 { "\(worker.name): \(reason)" } else { nil }
    }
  }

  @Test func `worst straggler gets the fastest idle worker`() throws {
    var lab = lab(trials: 4, hosts: ["slow", "slowest", "medium", "fast"])
    #expect(try train(&lab, for: 4, durations: ["slow": 200, "slowest": 400, "medium": 4, "fast": 2]) == [])
    // The faster worker is silent for a while, and so is last in the queue.
    #expect(try train(&lab, for: 5, durations: ["slow": 200, "slowest": 400], idle: ["medium"]) == [])
    let backups = try train(&lab, for: 30, durations: ["slow": 200, "slowest": 400], idle: ["medium", "fast"])
    #expect(backups == ["fast: slowest is slower", "medium: slow is slower"])
  }

  @Test func `equal hosts get no backups, also of trials that take hours`() throws {
    var lab = lab(trials: 2, hosts: ["a", "b", "idle"])
    #expect(try train(&lab, for: 4000, durations: ["a": 3000, "b": 3900], idle: ["idle"]) == [])
    #expect(lab.machine.isComplete)
  }

  @Test func `host that has finished a trial keeps several while an equal one is idle`() throws {
    var lab = CoordinatorLab(trials: 4)
    for name in ["a", "b", "c"] {
      lab.join(name, keyName: "large", host: "large")
    }
    lab.join("d", keyName: "small", host: "small")
    #expect(try train(&lab, for: 130, durations: ["a": 100, "b": 120, "c": 120, "d": 101]) == [])
  }

  @Test func `slow idle worker starts no backup`() throws {
    var lab = lab(trials: 2, hosts: ["fast", "slow"])
    _ = try train(&lab, for: 20, durations: ["fast": 100, "slow": 1000])
    _ = lab.machine.step(.cancel(trial: 1), at: lab.now)
    try lab.finish("slow", TrialAttempt(trialNumber: 1, number: 1))
    #expect(try train(&lab, for: 80, durations: ["fast": 100], idle: ["slow"]) == [])
  }

  /// After 100 s, the slower host needs 80 s more, and the faster one 100 s for all of the trial.
  @Test(arguments: [false, true]) func `backup pays off only from a recent checkpoint`(hasCheckpoint: Bool) throws {
    var lab = lab(trials: 2, hosts: ["slow", "fast"])
    #expect(try train(&lab, for: 99, durations: ["slow": 180, "fast": 100]) == [])
    if hasCheckpoint {
      let file = TrialFile(name: "checkpoint", digest: String(repeating: "0", count: 64), size: 1)
      let attempt = try #require(lab.attempt("slow"))
      let offer = FileOffer(attempt: attempt, file: file, kind: .checkpoint, isInSharedDirectory: true)
      for case .finishUpload(let upload, let identity) in lab.send(.fileOffer(offer), from: "slow").fileTasks {
        _ = lab.machine.step(.uploadFinished(upload, from: identity, isIntact: true), at: lab.now)
      }
      try #require(lab.machine.trials[0].stored.checkpoints == [file])
    }
    let backups = try train(&lab, for: 70, durations: ["slow": 180, "fast": 100])
    #expect(backups == (hasCheckpoint ? ["fast: slow is slower"] : []))
  }

  @Test func `checkpoints of both attempts are stored, but not those behind the stored one`() throws {
    var lab = lab(trials: 1, hosts: ["a", "b"])
    lab.wait(62, heartbeats: ["a", "b"], reportsProgress: false)
    for (name, step, latest) in [("b", 1, 1), ("a", 7, 7), ("b", 2, 7), ("b", 8, 8)] {
      let attempt = try #require(lab.attempt(name))
      lab.send(.progress(ProgressReport(attempt: attempt, fraction: Double(step) / 10, description: "")), from: name)
      let file = TrialFile(name: "checkpoint-\(step)", digest: String(repeating: "\(step)", count: 64), size: 1)
      let offer = FileOffer(attempt: attempt, file: file, kind: .checkpoint, isInSharedDirectory: true)
      for case .finishUpload(let upload, let identity) in lab.send(.fileOffer(offer), from: name).fileTasks {
        _ = lab.machine.step(.uploadFinished(upload, from: identity, isIntact: true), at: lab.now)
      }
      #expect(lab.machine.trials[0].stored.checkpoints.first?.name == "checkpoint-\(latest)")
    }
  }

  @Test func `slow download gets a backup on a host that has the data`() throws {
    var lab = lab(trials: 2, hosts: ["far", "near"])
    let attempt = try #require(lab.attempt("far"))
    var backups: [String] = []
    for second in 1...50 {
      let report = ProgressReport(
        attempt: attempt, fraction: 0, description: "\(second)", setupFraction: Double(second) / 1200)
      lab.send(.progress(report), from: "far")
      backups += try train(&lab, for: 1, durations: ["near": 30], idle: ["far"])
    }
    #expect(backups == ["near: far is slower"])
  }

  @Test func `trial that waits for the coordinator gets no backup on another host`() {
    var lab = lab(trials: 1, hosts: ["a", "b"])
    for _ in 0..<70 {
      lab.wait(30, heartbeats: ["a", "b"], reportsProgress: false)
      _ = lab.machine.step(.repliesDelayed([PeerIdentity("a")]), at: lab.now)
    }
    #expect(lab.machine.trials[0].stored.attempts == 1)
  }

  @Test func `only trial gets a backup if its reports advance by less than a percent in half an hour`() {
    var lab = lab(trials: 1, hosts: ["a", "b"])
    #expect(lab.wait(1790, heartbeats: ["a", "b"]).assignment == nil)
    #expect(lab.wait(20, heartbeats: ["a", "b"]).assignment?.backupReason == "a takes long")
  }
}
