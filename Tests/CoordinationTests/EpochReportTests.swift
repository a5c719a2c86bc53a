import Coordination
import Randomness
import TestKit
import Testing

struct EpochReportTests {
  @Test func `epochs that the trial does not have are dropped`() throws {
    var lab = CoordinatorLab(trials: 1) { $0.maxEpochCount = { _ in 2 } }
    lab.join("w")
    let attempt = try #require(lab.attempt("w"))
    for index in 0..<4 {
      _ = lab.send(.epochs(EpochReport(attempt: attempt, offset: index, epochs: [.simulated(index)])), from: "w")
    }
    #expect(lab.machine.trials[0].stored.epochs == [.simulated(0), .simulated(1)])
  }

  /// The simulated clusters check that no epoch is stored twice, and this that all arrive.
  @Test(arguments: 0..<20 as Range<UInt64>)
  func `all epochs arrive once and in order, although messages are lost and workers are killed`(seed: UInt64) throws {
    var random = RandomGenerator(seed: seed)
    var lab = CoordinatorLab(trials: 1)
    var events: [Event] = []
    // Each attempt resumes from a checkpoint, which may be before or after the epochs that are stored.
    for (number, epochs) in [0..<30, 20..<50, 120..<130].enumerated() {
      let profile = Hello(build: "b", threads: 1, name: "w", host: "h", pid: 1)
      var worker = WorkerStateMachine(profile: profile, timing: Timing(), seed: seed, now: lab.now)
      var replies = (number == 0 ? lab.join("w") : lab.end("w")).messages.map(\.message)
      var actions = replies.flatMap { worker.receive($0, at: lab.now) }
      let attempt = try #require(worker.attempt)
      actions = worker.didFinishEpochs((0..<epochs.lowerBound).map { .simulated($0) }, of: attempt, at: lab.now)
      for index in epochs.lowerBound..<epochs.upperBound + (number == 2 ? 60 : 0) {
        let loss = epochs.contains(index) ? 0.3 : 0
        if epochs.contains(index) { actions += worker.didFinishEpochs([.simulated(index)], of: attempt, at: lab.now) }
        replies = lab.wait(1, heartbeats: ["w"]).messages.map(\.message)
        for case .send(let message) in actions + worker.tick(at: lab.now) where random.uniform() >= loss {
          let answer = lab.send(try MessageCodec.decodeWorkerMessage(MessageCodec.encode(message)), from: "w")
          events += answer.events
          replies += answer.messages.map(\.message).filter { _ in random.uniform() >= loss }
        }
        actions = replies.flatMap { worker.receive($0, at: lab.now) }
      }
    }
    let announced = events.compactMap { if case .epochFinished(_, _, let epoch) = $0 { epoch } else { nil } }
    #expect(announced == (0..<130).map(ReportedEpoch.simulated))
    #expect(lab.machine.trials[0].stored.epochs == announced)
  }
}
