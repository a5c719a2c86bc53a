import Coordination
import Foundation
import Testing

/// The tasks that follow the last trial.
@Suite struct TaskTests {
  private static let task = PlannedTrial(number: 1, id: "task", payload: Data())

  /// Returns a coordinator whose only trial the worker `a` has finished.
  private func makeLab(generation: Int = 1) throws -> CoordinatorLab {
    var lab = CoordinatorLab(trials: 1) {
      $0.expectsTasks = true
      $0.dismissesIdleWorkers = true
      $0.welcome.generation = generation
    }
    lab.join("a")
    try lab.finish("a")
    return lab
  }

  @Test func `workers stay until the tasks end, and nothing about these is for the store`() throws {
    var lab = try makeLab()
    #expect(lab.wait(60, heartbeats: ["a"]).messages.allSatisfy { $0.message == .heartbeat })
    let actions = try lab.machine.step(.addTasks([Self.task]), at: lab.now) + lab.finish("a")
    #expect(actions.changes.count == 2 && actions.changes.allSatisfy { lab.machine.isAboutTask($0) })
    #expect(!lab.machine.isComplete)
    #expect(lab.machine.step(.endTasks, at: lab.now).events == [.complete])
  }

  @Test func `task is cancelled after thirty seconds without any worker`() throws {
    var lab = try makeLab()
    _ = lab.machine.step(.workerExited(PeerIdentity("a"), crash: nil), at: lab.now)
    lab.wait(100, heartbeats: [])
    _ = lab.machine.step(.addTasks([Self.task]), at: lab.now)
    lab.wait(30, heartbeats: [])
    #expect(lab.machine.trials[1].state == .pending)
    lab.wait(1, heartbeats: [])
    #expect(lab.machine.trials[1].state == .cancelled)
  }

  @Test func `result for the previous coordinator's task of the same number is refused`() throws {
    var (previous, lab) = (try makeLab(), try makeLab(generation: 2))
    _ = previous.machine.step(.addTasks([Self.task]), at: previous.now)
    _ = lab.machine.step(.addTasks([Self.task]), at: lab.now)
    #expect(status(lab.send(result(try #require(previous.attempt("a"))), from: "a")) == .unknownTrial)
  }
}
