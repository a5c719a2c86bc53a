import Coordination
import Foundation
import Testing

/// Authenticated workers that send false messages, and machines on which all trials fail.
struct UntrustedWorkerTests {
  @Test func `messages about a trial are accepted only with its token`() throws {
    var lab = CoordinatorLab(trials: 1)
    lab.join("valid")
    let attempt = try #require(lab.attempt("valid"))
    let forger = PeerIdentity("forger")
    let forged = TrialAttempt(trialNumber: 0, number: 1, token: "secret 0 2")
    let crash = CrashReport(attempt: forged, fingerprint: "f", reason: "r")
    #expect(lab.join("forger", crash: crash, requestsTrial: false).changes.isEmpty)
    let failure = FailureReport(attempt: forged, requestNumber: 1, cause: .trial, reason: "r")
    let file = TrialFile(name: "checkpoint", digest: String(repeating: "a", count: 64), size: 4)
    for message in [
      result(forged), .failure(failure), .heartbeat(WorkerStatus(requestNumber: 3, attempt: forged)),
      .fileOffer(FileOffer(attempt: forged, file: file, kind: .checkpoint, isInSharedDirectory: true)),
    ] {
      #expect(lab.machine.receive(message, from: forger, at: .zero).changes.isEmpty)
      #expect(lab.machine.trials[0].owner == PeerIdentity("valid") && lab.machine.trials[0].stored.failures == 0)
    }
    #expect(status(lab.machine.receive(result(forged), from: forger, at: .zero)) == .unknownTrial)
    // A late result with a valid token counts, also if it is sent by another process.
    #expect(status(lab.machine.receive(result(attempt), from: forger, at: .zero)) == .accepted)
  }

  @Test(arguments: ["checkpoint-1", "weights.safetensors", "result.pending"])
  func `checkpoint cannot replace another file of its trial`(name: String) throws {
    var lab = CoordinatorLab(trials: 1)
    lab.join("a")
    let file = TrialFile(name: name, digest: String(repeating: "a", count: 64), size: 4)
    let offer = FileOffer(
      attempt: try #require(lab.attempt("a")), file: file, kind: .checkpoint, isInSharedDirectory: false)
    #expect(lab.send(.fileOffer(offer), from: "a").fileTasks.count == (name == "checkpoint-1" ? 1 : 0))
  }

  @Test func `identity is bound to its first key`() {
    var lab = CoordinatorLab(trials: 1)
    let identity = PeerIdentity("a")
    lab.join("a", keyName: "k1")
    #expect(lab.machine.rejectionReason(for: identity, keyName: "k1") == nil)
    #expect(lab.machine.rejectionReason(for: identity, keyName: "k2") != nil)
    // After this silence the worker is removed.
    for second in 1...31 {
      _ = lab.machine.tick(at: .seconds(second))
    }
    #expect(lab.machine.rejectionReason(for: identity, keyName: "k2") == nil)
  }

  @Test func `number of workers per key is limited`() {
    var lab = CoordinatorLab(trials: 1)
    for number in 0..<CoordinatorStateMachine.maxWorkersPerKey {
      #expect(lab.machine.rejectionReason(for: PeerIdentity("\(number)"), keyName: "k1") == nil)
      lab.join("\(number)", keyName: "k1")
    }
    #expect(lab.machine.rejectionReason(for: PeerIdentity("more"), keyName: "k1") != nil)
    #expect(lab.machine.rejectionReason(for: PeerIdentity("other"), keyName: "k2") == nil)
    let actions = lab.machine.step(.accessRevoked(PeerIdentity("7"), reason: "bad"), at: .zero)
    #expect(actions.messages.contains(OutgoingMessage(.reject(Reason("bad")), to: PeerIdentity("7"))))
    #expect(lab.machine.rejectionReason(for: PeerIdentity("more"), keyName: "k1") == nil)
  }

  @Test func `invalid result counts as a failure`() throws {
    var lab = CoordinatorLab(trials: 1)
    lab.join("a")
    var report = ResultReport(
      attempt: try #require(lab.attempt("a")), requestNumber: 1, digest: "d", kind: .done, payload: Data())
    report.rejectionReason = "an accuracy of 7.5"
    let actions = lab.machine.receive(.result(report), from: PeerIdentity("a"), at: .zero)
    #expect(status(actions) == .attemptFailed)
    let reason = actions.changes.compactMap {
      if case .failed(_, _, let reason, _, _) = $0 {
        reason
      } else {
        nil
      }
    }
    #expect(reason == ["invalid result: an accuracy of 7.5"])
    #expect(lab.machine.trials[0].stored.resultDigest == nil && lab.machine.trials[0].stored.failures == 1)
  }

  @Test func `result without its output files is rejected`() throws {
    var lab = CoordinatorLab(trials: 1)
    lab.join("a")
    let attempt = try #require(lab.attempt("a"))
    let weights = TrialFile.outputFile("weights", digest: String(repeating: "a", count: 64), size: 4)
    let actions = lab.machine.receive(result(attempt, outputFiles: [weights]), from: PeerIdentity("a"), at: .zero)
    #expect(status(actions) == .attemptFailed && lab.machine.trials[0].stored.resultDigest == nil)
  }

  @Test func `only one mismatching result is stored`() throws {
    var lab = CoordinatorLab(trials: 1)
    lab.join("a")
    let attempt = try #require(lab.attempt("a"))
    let a = PeerIdentity("a")
    _ = lab.machine.receive(result(attempt), from: a, at: .zero)
    let later = (0..<20).map { lab.machine.receive(result(attempt, "other \($0)"), from: a, at: .zero) }.combined
    #expect(later.changes.count == 1)
    #expect(status(later) == .mismatch)
  }

  @Test func `idle worker gets no data`() throws {
    var lab = CoordinatorLab(trials: 1)
    lab.join("a")
    lab.join("idle")
    let chunkRequest = WorkerMessage.chunkRequest(ChunkRequest(digest: String(repeating: "a", count: 64), offset: 0))
    let dataQuery = WorkerMessage.dataQuery(DataQuery(name: "images"))
    for message in [chunkRequest, dataQuery] {
      #expect(lab.machine.receive(message, from: PeerIdentity("idle"), at: .zero).isEmpty)
      #expect(lab.machine.receive(message, from: PeerIdentity("a"), at: .zero).fileTasks.count == 1)
    }
  }

  @Test(arguments: [("other", "h"), ("", "elsewhere")])
  func `failed trial waits for another domain`(keyName: String, host: String) throws {
    var lab = CoordinatorLab(trials: 2)
    lab.join("a")
    lab.join("b", keyName: keyName, host: host)
    try lab.fail("a")
    // The other domain is busy.
    #expect(lab.machine.trials[0].state == .pending && lab.attempt("a") == nil)
    try lab.finish("b")
    #expect(lab.attempt("b")?.trialNumber == 0)
  }

  @Test func `workers with the same key are one failure domain`() throws {
    var lab = CoordinatorLab(trials: 2)
    lab.join("valid", keyName: "lab1")
    lab.join("a", keyName: "lab2", host: "one")
    let attempt = try #require(lab.attempt("a"))
    for (name, host) in [("b", "two"), ("c", "three")] {
      lab.join(
        name, keyName: "lab2", host: host, crash: CrashReport(attempt: attempt, fingerprint: "f", reason: "r"),
        requestsTrial: false)
    }
    #expect(lab.machine.trials[1].state != .failed && lab.machine.trials[1].stored.failures == 1)
  }

  @Test func `worker keeps its first name`() throws {
    var lab = CoordinatorLab(trials: 1)
    lab.join("a")
    let status = WorkerStatus(requestNumber: 1, attempt: lab.attempt("a"))
    let renamed = Hello(build: "b", threads: 1, name: "b", host: "h", pid: 1, status: status)
    _ = lab.machine.receive(.hello(renamed), from: PeerIdentity("a"), at: .zero)
    #expect(lab.machine.workers.map(\.hello.name) == ["a"])
  }

  @Test func `trial does not wait for idle workers of another domain`() throws {
    var lab = CoordinatorLab(trials: 1)
    lab.join("a")
    // Registers but never requests a trial.
    lab.join("silent", keyName: "other", requestsTrial: false)
    try lab.fail("a")
    #expect(lab.attempt("a") != nil)
  }

  @Test func `domain in which all trials fail is quarantined`() throws {
    var lab = CoordinatorLab(trials: 8, backoff: .seconds(5))
    lab.join("healthy", host: "one")
    lab.join("faulty", host: "two")
    let actions = try (0..<3).map { _ in try lab.fail("faulty") }.combined
    #expect(actions.events.contains(.quarantined(host: "two", lastFailure: "r")))
    let notified = actions.messages.compactMap {
      if case .notice = $0.message {
        $0.recipient
      } else {
        nil
      }
    }
    #expect(notified == [PeerIdentity("faulty")], "the worker logs why it is idle")
    #expect(lab.attempt("faulty") == nil && lab.attempt("healthy") != nil)
    // The quarantine ends after a while, or at once if there is no other domain.
    var later = lab
    _ = later.machine.receive(
      .heartbeat(WorkerStatus(requestNumber: 9, attempt: nil)), from: PeerIdentity("faulty"), at: .seconds(9))
    #expect(later.attempt("faulty") == nil)
    _ = later.machine.receive(.bye(Reason("r")), from: PeerIdentity("healthy"), at: .seconds(9))
    _ = later.machine.receive(
      .heartbeat(WorkerStatus(requestNumber: 9, attempt: nil)), from: PeerIdentity("faulty"), at: .seconds(9))
    #expect(later.attempt("faulty") != nil)
    _ = lab.machine.receive(
      .heartbeat(WorkerStatus(requestNumber: 9, attempt: nil)), from: PeerIdentity("faulty"), at: .seconds(601))
    #expect(lab.attempt("faulty") != nil)
  }
}
