import Coordination
import Files
import Foundation

/// Stores changes, sends messages, and publishes events and the status.
extension Coordinator {
  func applyActions() throws {
    let actions = pendingActions
    let time = time
    for case .publish(let outputFiles, let trialNumber) in actions.fileTasks {
      files.link(outputFiles, of: stateMachine.trials[trialNumber].stored)
    }
    let changes = actions.changes.filter { !stateMachine.isAboutTask($0) }
    let events = actions.events.filter { !stateMachine.isAboutTask($0) }
    // If the disk is full, the next call retries. Nothing is sent before it is stored.
    let newEvents = try waitingForSpace { try store.apply(changes, events: events, at: time) }
    isWaitingForSpace = newEvents == nil
    guard let newEvents else {
      // The protocol repeats lost messages. If the disk stays full for days, heartbeats would fill the memory.
      if pendingActions.messages.count > 10_000 { pendingActions.messages = [] }
      return
    }
    pendingActions = CoordinatorActions()
    for path in pendingRequestFiles {
      unlink(path)
    }
    pendingRequestFiles = []
    for task in actions.fileTasks {
      files.perform(task, stateMachine.trials)
    }
    options.workload.didStoreChanges()
    // If a queue is full or a peer has left, the protocol repeats the message.
    for outgoing in actions.messages {
      _ = try socket.send([outgoing.recipient.bytes] + MessageCodec.encode(outgoing.message))
    }
    for event in newEvents {
      try publish(event, at: time)
    }
    for event in actions.events where stateMachine.isAboutTask(event) {
      status.apply(event, at: time)
    }
    if !actions.changes.isEmpty { FaultPoint.messagesSent.hit() }
  }

  /// Returns `nil` and tells the user if the disk is full. Local workers need space, too, so that the study ends then.
  func waitingForSpace<Value>(_ write: () throws -> Value) throws -> Value? {
    do {
      return try write()
    } catch let error where error.isDiskFull {
      markDiskAsFull()
      guard options.localWorkers == 0 else { throw error }
      let line = "\(directory.path): no space left on the disk; the study continues as soon as there is some"
      if let line = logLimiters["", default: LogRateLimiter()].filter(line, at: now) {
        try publish(.notice(line), at: time)
      }
      return nil
    }
  }

  /// Tells readers of the status, for which an empty file is enough, and needs no space.
  func markDiskAsFull() {
    let logs = StudyLogs(of: directory)
    logs.append(Data(), to: logs.fullDiskPath)
  }

  private func publish(_ event: Event, at time: Double) throws {
    status.apply(event, at: time)
    if case .finished(let attempt, _, _, _) = event {
      status.latestResult = options.workload.describeResult(ofTrial: attempt.trialNumber)
    }
    for observer in observers {
      observer.handle(event, status: status)
    }
    for launcher in launchers {
      launcher.handle(event, status: status)
    }
    // Tasks that no worker completes do not fail the study.
    guard stateMachine.firstTaskNumber == nil else { return }
    // Local workers share the coordinator's disk and executable: another local worker would fail in the same way.
    switch event {
    case .workerFault(let worker, let reason) where localLauncher.owns(worker.identity):
      throw HeatsweepError(reason)
    case .rejected(let worker, let reason) where localLauncher.owns(worker.identity):
      throw HeatsweepError("\(worker.name) was rejected: \(reason)")
    default:
      break
    }
  }

  /// Logs a warning that untrusted peers can cause, at a limited rate.
  func warn(_ line: String, from keyName: String = "") {
    if let line = logLimiters[keyName, default: LogRateLimiter()].filter(line, at: now) { notice("warning: \(line)") }
  }

  func notice(_ line: String) {
    pendingActions.events.append(.notice(line))
  }

  func refreshDisplays() throws {
    if now >= nextRefresh {
      nextRefresh = now + .milliseconds(200)
      status.advance(to: time)
      for observer in observers {
        observer.refresh(status)
        for line in observer.dequeueNotices() {
          notice(line)
        }
      }
    }
    guard now >= nextStatus else { return }
    nextStatus = now + .seconds(1)
    status.advance(to: time)
    let json = try status.json()
    let isSaved = try waitingForSpace { try store.save(status: json) } != nil
    if isSaved, pendingActions.changes.isEmpty { unlink(StudyLogs(of: directory).fullDiskPath) }
    saveUsedTime()
  }

  /// Errors are ignored, since the next call tries again, and the store reports a disk that fails.
  private func saveUsedTime() {
    guard let file = options.usedTimeFile, options.timeLimits != TimeLimits() else { return }
    try? DurableFile.write(JSONEncoder().encode(stateMachine.usedTime), to: file.path)
  }

  func publishEnd(_ error: HeatsweepError? = nil) throws {
    status.advance(to: time)
    status.end(error: error?.description)
    saveFinalStatus()
    saveUsedTime()
    pendingActions.events.append(.ended(seconds: now / .seconds(1), error: error?.description))
    try applyActions()
  }
}
