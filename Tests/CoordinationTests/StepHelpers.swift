import Coordination

/// Shorthands for inputs of the state machine.
extension CoordinatorStateMachine {
  /// Also answers requests to open the temporary file of an upload, which is empty.
  mutating func receive(_ message: WorkerMessage, from worker: PeerIdentity, keyName: String = "", at now: Duration)
    -> CoordinatorActions
  {
    var actions = step(.message(message, from: worker, keyName: keyName), at: now)
    for case .beginUpload(let upload, let identity) in actions.fileTasks {
      actions += step(.uploadOpened(upload, from: identity, offset: 0), at: now)
    }
    return actions
  }

  mutating func tick(at now: Duration) -> CoordinatorActions {
    step(.tick, at: now)
  }

  mutating func workerExited(_ worker: PeerIdentity, crash: String?, at now: Duration) -> CoordinatorActions {
    step(.workerExited(worker, crash: crash), at: now)
  }

  mutating func uploadFinished(_ file: Upload, from worker: PeerIdentity, isIntact: Bool) -> CoordinatorActions {
    step(.uploadFinished(file, from: worker, isIntact: isIntact), at: .zero)
  }
}

extension ScheduledTrial {
  /// The worker that holds the trial; the first worker if two hold it.
  var owner: PeerIdentity? { leases.first?.owner }
}

extension CoordinatorActions {
  init(changes: [DurableChange] = [], fileTasks: [FileTask] = [], messages: [OutgoingMessage] = []) {
    self.init()
    self.changes = changes
    self.fileTasks = fileTasks
    self.messages = messages
  }

  static func + (left: CoordinatorActions, right: CoordinatorActions) -> CoordinatorActions {
    var both = left
    both += right
    return both
  }

  /// Whether there are no actions except events.
  var isEmpty: Bool { changes.isEmpty && fileTasks.isEmpty && messages.isEmpty }
}

/// The payloads of the first event of a kind, or `nil` if there is no such event.
extension CoordinatorActions {
  var rejectionReason: String? {
    for case .rejected(_, let reason) in events {
      return reason
    }
    return nil
  }

  var suspectWorker: String? {
    for case .suspect(let worker, _) in events {
      return worker.name
    }
    return nil
  }

  var assignment: (worker: String, backupReason: String?)? {
    for case .assigned(_, let worker, let reason) in events {
      return (worker.name, reason)
    }
    return nil
  }

  var reattachedAttempt: Event.Attempt? {
    for case .reattached(let attempt, _) in events {
      return attempt
    }
    return nil
  }

  var failure: (reason: String, willRetry: Bool)? {
    for case .failed(_, _, let reason, let willRetry) in events {
      return (reason, willRetry)
    }
    return nil
  }

  var hasDuplicate: Bool { events.contains { $0.incident?.kind == .duplicateResult } }

  var mismatchedDigest: String? {
    for case .resultMismatch(_, _, let digest) in events {
      return digest
    }
    return nil
  }
}

extension [CoordinatorActions] {
  var combined: CoordinatorActions { reduce(CoordinatorActions(), +) }
}
