import Coordination
import Foundation
import Testing

struct WorkerStateMachineTests {
  private let attempt = TrialAttempt(trialNumber: 0, number: 1)
  private let welcome = Welcome(generation: 1, study: "s", fingerprint: "f", host: "h", directory: "/")

  private func machine() -> WorkerStateMachine {
    let profile = Hello(build: "b", threads: 1, name: "n", host: "h", pid: 1)
    return WorkerStateMachine(profile: profile, timing: Timing(), seed: 1, now: .zero)
  }

  private func assignment(_ request: Int = 1) -> CoordinatorMessage {
    .assign(Assignment(attempt: attempt, requestNumber: request, trialID: "k", payload: Data()))
  }

  private var report: ResultReport {
    ResultReport(attempt: attempt, requestNumber: 0, digest: "d", kind: .done, payload: Data())
  }

  /// A registered worker with a trial.
  private func trainingWorker() -> WorkerStateMachine {
    var machine = machine()
    _ = machine.tick(at: .zero)
    _ = machine.receive(.welcome(welcome), at: .zero)
    _ = machine.receive(assignment(), at: .zero)
    return machine
  }

  @Test(arguments: [(9, true), (2, false)])
  func `yielding worker finishes its trial, and exits unless the request has expired`(second: Int, exits: Bool) {
    var machine = trainingWorker()
    machine.yield(at: .seconds(second))
    #expect(!machine.tick(at: .seconds(10)).contains(.cancel(attempt)))
    _ = machine.didFinish(report, at: .seconds(10))
    let actions = machine.receive(.acknowledge(Acknowledgement(attempt: attempt, status: .accepted)), at: .seconds(10))
    #expect(actions.contains(.exit(.yielded)) == exits)
  }

  @Test(arguments: [true, false]) func `worker of a dead study makes room for another one`(hasResult: Bool) {
    var machine = trainingWorker()
    if hasResult { _ = machine.didFinish(report, at: .zero) }
    let second = (1...100).first { second in
      machine.yield(at: .seconds(second))
      return machine.tick(at: .seconds(second)).contains(hasResult ? .exit(.yielded) : .cancel(attempt))
    }
    #expect(second == (hasResult ? 5 : 30))
  }

  @Test func `yielding worker that has just started gets time to take a trial`() {
    var machine = machine()
    machine.yield(at: .seconds(9))
    #expect(!machine.tick(at: .seconds(10)).contains(.exit(.yielded)))
    _ = machine.receive(.welcome(welcome), at: .seconds(10))
    machine.yield(at: .seconds(14))
    #expect(!machine.tick(at: .seconds(14)).contains(.exit(.yielded)))
    #expect(machine.tick(at: .seconds(15)).contains(.exit(.yielded)))
  }

  @Test func `hello is repeated with exponential backoff`() {
    var machine = machine()
    var times: [Double] = []
    for tenth in 0..<2000 where !machine.tick(at: .milliseconds(100 * tenth)).isEmpty {
      times.append(Double(tenth) / 10)
    }
    let waits = zip(times.dropFirst(), times).map { $0 - $1 }
    #expect(times[0] == 0)
    #expect(waits[0] <= 0.3 && waits[waits.count - 1] >= 15 && waits.allSatisfy { $0 <= 32.2 })
    #expect(times.count < 20)
  }

  @Test func `worker requests a trial after its welcome and ignores other assignments`() {
    var machine = machine()
    #expect(machine.receive(assignment(), at: .zero).isEmpty, "assigned before the welcome")
    #expect(
      machine.receive(.welcome(welcome), at: .zero) == [
        .log("joined the study s at h:/"), .send(.heartbeat(WorkerStatus(requestNumber: 1, attempt: nil))),
      ])
    #expect(machine.receive(assignment(2), at: .zero).isEmpty)
    #expect(machine.receive(assignment(), at: .zero).count == 2)
    #expect(machine.receive(assignment(), at: .zero).isEmpty, "a repeated assignment starts nothing")
  }

  @Test func `result is repeated until acknowledged, then the next trial is requested`() {
    var machine = trainingWorker()
    var delivered = report
    delivered.requestNumber = 1
    #expect(machine.didFinish(report, at: .zero) == [.send(.result(delivered))])
    var repeats = 0
    for second in 1...60 {
      _ = machine.receive(.heartbeat, at: .seconds(second))
      repeats += machine.tick(at: .seconds(second)).count { $0 == .send(.result(delivered)) }
    }
    #expect((3...12).contains(repeats))
    let acknowledgement = CoordinatorMessage.acknowledge(Acknowledgement(attempt: attempt, status: .accepted))
    #expect(
      machine.receive(acknowledgement, at: .seconds(61)) == [
        .deleteResult(attempt), .send(.heartbeat(WorkerStatus(requestNumber: 2, attempt: nil))),
      ])
    #expect(machine.receive(acknowledgement, at: .seconds(61)).isEmpty, "a repeated acknowledgement changes nothing")
    #expect(machine.receive(assignment(), at: .seconds(62)).isEmpty, "an outdated assignment starts nothing")
  }

  @Test func `restarted coordinator gets the pending result after its welcome`() {
    var machine = trainingWorker()
    _ = machine.didFinish(report, at: .zero)
    let reply = machine.receive(.resync, at: .seconds(1))
    guard case .send(.hello(let hello)) = reply.first else {
      Issue.record("no hello")
      return
    }
    #expect(hello.status == WorkerStatus(requestNumber: 1, attempt: attempt))
    var delivered = report
    delivered.requestNumber = 1
    #expect(machine.receive(.welcome(welcome), at: .seconds(1)) == [.send(.result(delivered))])
  }

  @Test func `cancelled trial is stopped and not reported`() {
    var machine = trainingWorker()
    #expect(machine.receive(.cancel(Cancellation(attempt: TrialAttempt(trialNumber: 5, number: 1))), at: .zero).isEmpty)
    #expect(machine.receive(.cancel(Cancellation(attempt: attempt)), at: .zero) == [.cancel(attempt)])
    #expect(machine.didStop(attempt, at: .zero) == [.send(.heartbeat(WorkerStatus(requestNumber: 2, attempt: nil)))])
  }

  @Test func `drained worker stops the trainer before it exits`() {
    var machine = trainingWorker()
    #expect(machine.receive(.drain(Reason("r")), at: .zero) == [.cancel(attempt)])
    #expect(
      machine.didStop(attempt, at: .zero) == [.send(.bye(Reason("drained"))), .exit(.drained(reason: "r"))])
    #expect(machine.tick(at: .seconds(10)).isEmpty)
  }

  @Test(arguments: [true, false])
  func `drained worker uploads its last checkpoint, unless the coordinator is silent`(isAnswered: Bool) {
    var machine = trainingWorker()
    let file = TrialFile(name: "checkpoint-1", digest: "d", size: 9)
    let offer = FileOffer(attempt: attempt, file: file, kind: .checkpoint, isInSharedDirectory: false)
    let exit = WorkerAction.exit(.drained(reason: "r"))
    _ = machine.leave(.drained(reason: "r"), at: .zero)
    #expect(machine.didSaveFile(offer, at: .zero) == [.send(.fileOffer(offer))])
    #expect(machine.didStop(attempt, at: .zero).isEmpty)
    #expect(!machine.tick(at: .seconds(4)).contains(exit))
    let receipt = Receipt(attempt: attempt, digest: "d", status: .stored)
    if isAnswered { _ = machine.receive(.receipt(receipt), at: .seconds(4)) }
    #expect(machine.tick(at: .seconds(5)).contains(exit))
  }

  @Test(arguments: [true, false]) func `drained worker stays as long as its upload advances`(advances: Bool) {
    var machine = trainingWorker()
    let file = TrialFile(name: "checkpoint-1", digest: "d", size: 1000)
    _ = machine.leave(.drained(reason: "r"), at: .zero)
    _ = machine.didSaveFile(
      FileOffer(attempt: attempt, file: file, kind: .checkpoint, isInSharedDirectory: false), at: .zero)
    _ = machine.didStop(attempt, at: .zero)
    let actions = (1...300).flatMap { second in
      let request = ChunkRequest(digest: "d", offset: advances ? second : 0)
      return machine.receive(.chunkRequest(request), at: .seconds(second)) + machine.tick(at: .seconds(second))
    }
    #expect(actions.contains(.exit(.drained(reason: "r"))) == !advances)
  }

  @Test func `drained worker delivers its result before it exits`() {
    var machine = trainingWorker()
    _ = machine.didFinish(report, at: .zero)
    _ = machine.receive(.drain(Reason("r")), at: .zero)
    let acknowledgement = CoordinatorMessage.acknowledge(Acknowledgement(attempt: attempt, status: .duplicate))
    #expect(
      machine.receive(acknowledgement, at: .zero)
        == [.deleteResult(attempt), .send(.bye(Reason("drained"))), .exit(.drained(reason: "r"))])
  }

  @Test func `worker without a coordinator continues training until the timeout`() {
    var machine = trainingWorker()
    for second in 1..<600 {
      #expect(machine.tick(at: .seconds(second)).allSatisfy { $0 != .cancel(attempt) && $0 != .exit(.coordinatorLost) })
    }
    #expect(machine.tick(at: .seconds(600)).contains(.cancel(attempt)))
    #expect(machine.didStop(attempt, at: .seconds(601)).contains(.exit(.coordinatorLost)))
  }

  @Test func `worker fault is reported and ends the worker`() {
    var machine = trainingWorker()
    let actions = machine.didFail(attempt, cause: .worker, reason: "disk\nfull", at: .zero)
    guard case .send(.failure(let failure)) = actions.first else {
      Issue.record("not reported")
      return
    }
    #expect(failure.reason == "disk full" && failure.cause == .worker)
    let acknowledgement = CoordinatorMessage.acknowledge(Acknowledgement(attempt: attempt, status: .attemptFailed))
    #expect(machine.receive(acknowledgement, at: .zero).contains(.exit(.fault(reason: "disk\nfull"))))
  }

  @Test func `rejected worker exits`() {
    var machine = machine()
    #expect(machine.receive(.reject(Reason("why")), at: .zero).contains(.exit(.rejected(reason: "why"))))
  }

  @Test func `trial of another study is cancelled`() {
    var machine = trainingWorker()
    var other = welcome
    other.fingerprint = "g"
    #expect(machine.receive(.welcome(other), at: .zero) == [.log("joined the study s at h:/"), .cancel(attempt)])
    #expect(machine.didStop(attempt, at: .zero) == [.send(.heartbeat(WorkerStatus(requestNumber: 2, attempt: nil)))])
  }

  @Test func `invalid progress values are corrected`() {
    var machine = trainingWorker()
    for (second, (fraction, expected)) in [(Double.nan, 0.0), (-1, 0), (7, 1)].enumerated() {
      let actions = machine.didProgress(
        attempt, fraction: fraction, description: "a\u{1B}[2Jb", at: .seconds(second))
      let report = ProgressReport(attempt: attempt, fraction: expected, description: "a [2Jb")
      #expect(actions == [.send(.progress(report))])
    }
  }

  @Test func `crash is reported until the coordinator has confirmed it`() {
    let crash = CrashReport(attempt: attempt, fingerprint: "f", reason: "signal 11")
    let profile = Hello(
      build: "b", threads: 1, name: "n", host: "h", pid: 1, crash: crash)
    var machine = WorkerStateMachine(profile: profile, timing: Timing(), seed: 1, now: .zero)

    func crashes(_ actions: [WorkerAction]) -> [CrashReport?] {
      actions.compactMap {
        if case .send(.hello(let hello)) = $0 {
          hello.crash
        } else {
          nil
        }
      }
    }

    #expect(crashes(machine.tick(at: .zero)) == [crash])
    #expect(crashes(machine.tick(at: .seconds(1))) == [crash])
    #expect(machine.receive(.welcome(welcome), at: .seconds(1)).first == .clearCrashReport)
    #expect(crashes(machine.receive(.resync, at: .seconds(2))) == [nil])
    #expect(!machine.receive(.welcome(welcome), at: .seconds(2)).contains(.clearCrashReport))
  }

  @Test func `worker exits if its trainer does not stop in time`() {
    var machine = trainingWorker()
    #expect(machine.receive(.cancel(Cancellation(attempt: attempt)), at: .zero) == [.cancel(attempt)])
    for second in 1..<120 {
      _ = machine.receive(.heartbeat, at: .seconds(second))
      #expect(
        machine.tick(at: .seconds(second)).allSatisfy {
          if case .exit = $0 {
            false
          } else {
            true
          }
        })
    }
    guard case .exit(.fault(let reason)) = machine.tick(at: .seconds(120)).last else {
      Issue.record("the worker did not exit")
      return
    }
    #expect(reason.contains("did not stop"))
  }
}
