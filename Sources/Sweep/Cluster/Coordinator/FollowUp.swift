import Coordination
import Files
import Foundation
import Synchronization

/// Work whose tasks follow the last trial, and for which the coordinator keeps its workers. It begins with the trials,
/// on a thread of its own, and stores its results itself. If it is cut off, the next run begins it again.
package final class FollowUp: Sendable {
  fileprivate enum Phase {
    case unstarted, running, ended
  }

  /// What the two threads pass to each other.
  fileprivate struct State {
    /// The number of the next task; `nil` until the trials have ended.
    var nextNumber: Int?
    var newTasks: [PlannedTrial] = []
    var endedTasks: [StoredTrial] = []
    var notices: [String] = []
    var isStopped = false
    var phase = Phase.unstarted
  }

  fileprivate let state = Mutex(State())
  private let work: @Sendable (FollowUp) throws -> Void

  /// - Parameter work: its errors are only warnings.
  package init(_ work: @escaping @Sendable (FollowUp) throws -> Void) {
    self.work = work
  }

  /// Returns when the ends of all trials are stored.
  package func waitForTrials() throws {
    while state.withLock(\.nextNumber) == nil {
      try heedStop()
      usleep(20_000)
    }
  }

  /// Runs tasks on the workers after `waitForTrials`, and returns when all have ended.
  /// - Parameter receive: gets the index of each task, and its unchecked result or the reason why it has none.
  package func perform(_ payloads: [Data], receive: (Int, Result<Data, HeatsweepError>) -> Void) throws {
    let first = state.withLock { exchange(&$0.nextNumber, with: $0.nextNumber.map { $0 + payloads.count }) ?? 0 }
    // A worker keeps an undelivered result under the ID, which must therefore identify the work.
    let tasks = zip(first..., payloads).map {
      PlannedTrial(number: $0, id: "task-\(sha256($1).prefix(16))", payload: $1)
    }
    state.withLock { $0.newTasks = tasks }
    // A task that has failed may still get a late result.
    var open = Set(tasks.map(\.number))
    while !open.isEmpty {
      try heedStop()
      usleep(20_000)
      for task in state.withLock({ exchange(&$0.endedTasks, with: []) }) where open.remove(task.number) != nil {
        let reason = task.state == .failed ? task.failureReason?.firstLine : nil
        let error = HeatsweepError(reason ?? "no worker or no time is left")
        receive(task.number - first, task.result.map { .success($0) } ?? .failure(error))
      }
    }
  }

  /// Throws `StudyControl.Stopped` if the study was stopped.
  package func heedStop() throws {
    if state.withLock(\.isStopped) { throw StudyControl.Stopped() }
  }

  /// Adds a line to the log of the study.
  package func notify(_ line: String) {
    state.withLock { $0.notices.append(line) }
  }

  func didEnd(_ task: StoredTrial) {
    state.withLock { $0.endedTasks.append(task) }
  }

  fileprivate func startOnce() {
    guard state.withLock(\.phase) == .unstarted else { return }
    state.withLock { $0.phase = .running }
    let thread = Thread { [self] in
      do {
        try work(self)
      } catch {
        if !(error is StudyControl.Stopped) { notify("warning: continuing without the workers: \(error)") }
      }
      state.withLock { $0.phase = .ended }
    }
    // The default size follows `ulimit -s`, which differs between machines and batch systems.
    thread.stackSize = 64 << 20
    thread.start()
  }
}

extension Coordinator {
  /// Starts the follow-up, tells it when the trials have ended, and passes on its tasks.
  func advanceFollowUp() {
    guard let followUp = options.followUp, stateMachine.expectsTasks else { return }
    guard !isInterrupted else { return followUp.state.withLock { $0.isStopped = true } }
    followUp.startOnce()
    if stateMachine.firstTaskNumber == nil {
      guard stateMachine.areTrialsFinished, pendingActions.changes.isEmpty else { return }
      step(.addTasks([]))
      followUp.state.withLock { [count = stateMachine.trials.count] in $0.nextNumber = count }
    }
    let (tasks, notices, isRunning) = followUp.state.withLock {
      (exchange(&$0.newTasks, with: []), exchange(&$0.notices, with: []), $0.phase == .running)
    }
    pendingActions.events += notices.map(Event.notice)
    if !tasks.isEmpty { step(.addTasks(tasks)) }
    if !isRunning { step(.endTasks) }
  }

  /// Waits until the follow-up has stored what it has. Once all is complete, removes the folders of the tasks.
  func finishFollowUp(isComplete: Bool) {
    options.followUp?.state.withLock { $0.isStopped = true }
    while options.followUp?.state.withLock(\.phase) == .running {
      usleep(20_000)
    }
    let models = OutputEntry.models.url(in: directory)
    let names = isComplete ? try? FileManager.default.contentsOfDirectory(atPath: models.path) : nil
    for name in names ?? [] where name.wholeMatch(of: /task-[0-9a-f]{16}/) != nil {
      try? FileManager.default.removeItem(at: models.appending(path: name))
    }
  }
}
