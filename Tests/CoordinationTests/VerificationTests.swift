import Coordination
import Foundation
import Testing

/// Trials that are trained on several hosts, to compare the results.
struct VerificationTests {
  /// Results agree if their digests begin with the same letter.
  private static let verification = ResultVerification(
    trialNumbers: [0], summary: { report, _ in report.payload.isEmpty ? nil : report.payload },
    difference: {
      $0.first == $1.first
        ? nil : "\(String(decoding: $1, as: UTF8.self)) instead of \(String(decoding: $0, as: UTF8.self))"
    })

  private func lab(hosts: [String]) -> CoordinatorLab {
    var lab = CoordinatorLab(trials: 2, verification: Self.verification)
    for host in hosts {
      lab.join(host, keyName: host, host: host)
    }
    return lab
  }

  private func assignments(_ actions: CoordinatorActions) -> [Assignment] {
    actions.messages.compactMap {
      if case .assign(let assignment) = $0.message {
        assignment
      } else {
        nil
      }
    }
  }

  /// Finishes the other trial, whichever worker has it.
  private func finishOther(_ lab: inout CoordinatorLab, _ hosts: [String]) throws {
    for host in hosts where lab.attempt(host)?.trialNumber == 1 {
      try lab.finish(host)
    }
  }

  @Test func `trial is trained again on another host, and an equal result is confirmed`() throws {
    var lab = lab(hosts: ["a", "b"])
    try lab.finish("a")
    #expect(lab.attempt("a") == nil, "a host cannot verify its own result")
    let assignment = try assignments(lab.finish("b")).first
    #expect(assignment?.trialID == "t0" && assignment?.isIsolated == true && assignment?.checkpoints.isEmpty == true)
    #expect(!lab.machine.isComplete)
    let actions = try lab.finish("b", digest: "different in the last bit")
    #expect(actions.verifiedAttempt != nil && actions.mismatchedDigest == nil && actions.disagreement == nil)
    #expect(status(actions) == .duplicate && lab.machine.isComplete)
  }

  /// Otherwise, the payload would be summarized without a check, or a large one would be missing.
  @Test func `result that is compared is fetched and checked, even if it has the digest of the accepted one`() throws {
    var lab = lab(hosts: ["a", "b"])
    let accepted = try #require(lab.attempt("a"))
    try lab.finish("a")
    try lab.finish("b")
    var report = ResultReport(attempt: accepted, requestNumber: 2, digest: "d", kind: .done, payload: Data())
    #expect(!lab.machine.needsContent(of: report, from: PeerIdentity("a")))
    report.attempt = try #require(lab.attempt("b"))
    #expect(lab.machine.needsContent(of: report, from: PeerIdentity("b")))
    report.payloadFile = TrialFile(name: "result", digest: String(repeating: "e", count: 64), size: 20_000)
    let actions = lab.send(.result(report), from: "b")
    #expect(status(actions) == nil && actions.fileTasks.count == 1)
  }

  @Test func `third host decides which result is wrong`() throws {
    for wrong in ["a", "b", "c"] {
      var lab = lab(hosts: ["a", "b", "c"])

      func digest(_ host: String) -> String {
        host == wrong ? "wrong" : "right"
      }

      try lab.finish("a", digest: digest("a"))
      #expect(lab.attempt("c")?.trialNumber == 0)
      let second = try lab.finish("c", digest: digest("c"))
      if wrong == "b" {
        #expect(second.verifiedAttempt != nil && lab.attempt("b")?.trialNumber == 1)
        continue
      }
      let disagreement = try #require(second.disagreement)
      #expect(disagreement.difference.contains("it is unknown which of them is wrong") && disagreement.needsOtherHost)
      #expect(status(second) == .mismatch)
      #expect(second.changes.contains { if case .mismatched = $0 { true } else { false } })
      try lab.finish("b")
      #expect(lab.attempt("b")?.trialNumber == 0)
      let third = try lab.finish("b", digest: "right")
      let agreeing = ["a", "c", "b"].filter { $0 != wrong }.joined(separator: " and ")
      #expect(third.disagreement?.difference == "\(wrong) gave another result than \(agreeing): wrong instead of right")
      #expect(
        third.disagreement?.needsOtherHost == false && !third.events.contains { $0.incident?.kind == .resultMismatch })
      // The accepted result was that of the first host.
      #expect(lab.machine.isComplete == (wrong != "a"))
    }
  }

  @Test func `all results of a host that returned a wrong one are replaced by those of others`() throws {
    var lab = CoordinatorLab(trials: 9, verification: Self.verification)
    for host in ["wrong", "b", "c"] {
      lab.join(host, keyName: host, host: host)
    }
    // Only the first of them is compared.
    for _ in 0..<2 {
      try lab.finish("wrong", digest: "wrong")
    }
    let current = try #require(lab.attempt("wrong"))
    for host in ["b", "b", "c"] {
      try lab.finish(host)
    }
    #expect(lab.attempt("c")?.trialNumber == 0)
    let actions = try lab.finish("c")
    #expect(actions.excludedHosts.contains("wrong"))
    #expect(lab.machine.trials.filter { $0.stored.worker == "wrong" }.allSatisfy { $0.state != .done })
    #expect(status(try lab.finish("wrong", current, digest: "wrong")) == .unknownTrial)
    #expect(lab.attempt("wrong") == nil)
    while let host = ["b", "c"].first(where: { lab.attempt($0) != nil }) {
      try lab.finish(host)
    }
    #expect(
      lab.machine.isComplete && lab.machine.trials.allSatisfy { $0.state == .done && $0.stored.worker != "wrong" })
  }

  @Test func `host that an earlier coordinator has found stays excluded`() {
    var trial = StoredTrial(PlannedTrial(id: "t0", payload: Data()), state: .done, attempts: 3)
    trial.resultDigest = "right"
    trial.acceptedAttempt = 2
    let right = Data("right".utf8)
    let contents: [ComparedResult.Content] = [.void, .summary(right), .summary(right)]
    trial.comparedResults = contents.enumerated().map { index, content in
      ComparedResult(attempt: index + 1, domain: FailureDomain(host: "host\(index)"), content: content)
    }
    let welcome = Welcome(generation: 2, study: "s", fingerprint: "f", host: "h", directory: "/")
    var configuration = CoordinatorStateMachine.Configuration(welcome: welcome, build: "b")
    configuration.verification = Self.verification
    var machine = CoordinatorStateMachine(
      trials: [trial], configuration: configuration, timing: Timing(), reattachmentTimeout: .zero)
    let actions = machine.step(.start, at: .zero)
    #expect(actions.changes.isEmpty && machine.isComplete)
    #expect(actions.excludedHosts.first == "host0")
  }

  @Test func `trial that was resumed from a faulty host starts over without its files`() throws {
    var lab = CoordinatorLab(trials: 4, verification: Self.verification)
    for host in ["wrong", "b", "c"] {
      lab.join(host, keyName: host, host: host)
    }
    try lab.finish("wrong", digest: "wrong")
    #expect(lab.attempt("wrong")?.trialNumber == 3)
    lab.send(.bye(Reason("r")), from: "wrong")
    // The second trial of this host compares the first result.
    for _ in 0..<3 {
      try lab.finish("b")
    }
    #expect(lab.machine.trials[3].state == .done)
    try lab.finish("c")
    let restarted = try assignments(lab.finish("c"))
    #expect(restarted.map(\.trialID) == ["t0", "t3"] && restarted.allSatisfy(\.isIsolated))
  }

  @Test func `result is not compared if an error may come from the checkpoint of another host`() throws {
    var lab = CoordinatorLab(trials: 1, verification: Self.verification)
    for host in ["a", "b", "c"] {
      lab.join(host, keyName: host, host: host)
    }
    lab.send(.bye(Reason("r")), from: "a")
    try lab.finish("b", digest: "wrong")
    #expect(lab.attempt("c") == nil && lab.machine.isComplete)
  }

  @Test func `wrong result that replaces another one is found at once, and excluded hosts have no vote`() throws {
    var lab = CoordinatorLab(trials: 1, verification: Self.verification)
    for host in ["wrong1", "b", "c", "wrong2"] {
      lab.join(host, keyName: host, host: host)
    }
    try lab.finish("wrong1", digest: "wrong")
    for host in ["b", "c"] {
      try lab.finish(host)
    }
    let actions = try lab.finish("wrong2", digest: "wrong")
    #expect(actions.excludedHosts.contains("wrong2"))
    let host = try #require(["b", "c"].first { lab.attempt($0) != nil })
    try lab.finish(host)
    #expect(lab.machine.isComplete && lab.machine.trials[0].stored.worker == host)
  }

  @Test func `machine with two keys cannot confirm its own results`() throws {
    var lab = CoordinatorLab(trials: 1, verification: Self.verification)
    for key in ["a1", "a2"] {
      lab.join(key, keyName: key, host: "a", machineID: "m")
    }
    try lab.finish("a1")
    #expect(lab.attempt("a2") == nil && lab.machine.isComplete)
  }

  @Test func `study completes without a second host`() throws {
    var lab = lab(hosts: ["a"])
    lab.join("a2", keyName: "a", host: "a")
    try lab.finish("a")
    try lab.finish("a2")
    #expect(lab.machine.isComplete)
  }

  @Test func `host that cannot verify a result is not asked again`() throws {
    var lab = lab(hosts: ["a", "b"])
    try lab.finish("a")
    try lab.finish("b")
    #expect(!lab.machine.isComplete)
    try lab.fail("b", cause: .worker)
    #expect(lab.machine.isComplete && lab.machine.trials[0].state == .done)
  }

  @Test func `verification moves to another worker if the first one is lost`() throws {
    var lab = lab(hosts: ["a", "b"])
    try lab.finish("a")
    try lab.finish("b")
    lab.join("b2", keyName: "b", host: "b")
    #expect(lab.attempt("b") != nil && lab.attempt("b2") == nil)
    let actions = lab.machine.workerExited(PeerIdentity("b"), crash: nil, at: lab.now)
    #expect(!actions.changes.contains(.requeued(trial: 0)) && lab.attempt("b2")?.trialNumber == 0)
  }
}
