import Coordination
import Foundation

/// A worker process in a simulation: its machine, and the number of processes that this machine has run.
package struct WorkerProcess: Hashable, Sendable, CustomStringConvertible {
  package var slot: Int
  package var incarnation: Int

  package init(slot: Int, incarnation: Int) {
    self.slot = slot
    self.incarnation = incarnation
  }

  package var description: String { "\(slot).\(incarnation)" }
}

/// An event in a simulated cluster, from the perspective of an omniscient observer.
package enum HistoryEvent: Sendable, Equatable {
  case coordinatorStarted(generation: Int)
  case coordinatorKilled

  /// The next coordinator will continue the time limits from this moment.
  case usedTimeSaved

  /// The process continued after a pause.
  case coordinatorResumed

  /// The coordinator received a message from a worker.
  case messageReceived(WorkerProcess)

  /// The network lost a message from or to a worker.
  case messageLost(WorkerProcess)

  // Changes stored by the coordinator.
  case leased(TrialAttempt, WorkerProcess)

  /// The lease of a worker ended although the trial is not requeued: another worker holds it, or it is finished.
  case stopped(TrialAttempt, WorkerProcess)

  case requeued(trial: Int)

  /// A trial was leased to a malicious worker, which has no process.
  case leasedToAttacker(trial: Int)

  case cancelled(trial: Int, reason: String)
  case sharedFileStored(key: String)
  case failed(TrialAttempt, failures: Int, isFinal: Bool)
  case accepted(TrialAttempt, digest: String)
  case mismatched(TrialAttempt, digest: String)

  /// A file was written into a trial's directory.
  case fileWritten(trial: Int, String, digest: String)

  /// A file was recorded in the store.
  case fileRecorded(TrialAttempt, String, digest: String)

  case fileRemoved(trial: Int, String)

  // Messages sent by the coordinator.
  case assigned(TrialAttempt, WorkerProcess)

  case acknowledged(TrialAttempt, Acknowledgement.Status, WorkerProcess)

  /// The coordinator confirmed that a file is stored.
  case receiptSent(trial: Int, digest: String, WorkerProcess)

  /// The coordinator told a worker to compute a shared file.
  case claimGranted(key: String, WorkerProcess)

  case cancellationRequested(trial: Int)
  case sharedFileComputed(key: String, WorkerProcess)
  case workerStarted(WorkerProcess)
  case workerKilled(WorkerProcess)

  /// The process continued after a pause.
  case workerResumed(WorkerProcess)

  /// The worker exited by itself. `hasDelivered`: after everything was acknowledged.
  case workerExited(WorkerProcess, hasDelivered: Bool)

  /// Training started from a checkpoint with this number of steps.
  case trainingStarted(TrialAttempt, WorkerProcess, step: Int)

  /// A result was saved on the worker's machine.
  case resultStored(TrialAttempt, digest: String, WorkerProcess)

  /// The local result was deleted.
  case resultDeleted(TrialAttempt, WorkerProcess)

  /// The trial failed.
  case trainingFailed(TrialAttempt, WorkerProcess)

  /// The trial ended the worker's process.
  case trainingCrashed(TrialAttempt, WorkerProcess)

  /// All workers of a host are gone for good, and nobody reports it.
  case hostDisappeared(Int)

  /// The coordinator's state machine violated one of its documented invariants.
  case invariantViolated(String)

  /// Every trial is finished, and all workers have exited.
  case ended
}

/// The events of a simulation with their virtual times.
package struct History: Sendable {
  package struct Entry: Sendable {
    package let time: Duration
    package let event: HistoryEvent
  }

  package private(set) var entries: [Entry] = []

  package init() {}

  package mutating func add(_ event: HistoryEvent, at time: Duration) {
    entries.append(Entry(time: time, event: event))
  }

  /// A line per event, except received messages.
  package var lines: [String] { entries.compactMap(\.line) }
}

extension History.Entry {
  /// Time, process and event; `nil` for received messages.
  var line: String? {
    if case .messageReceived = event { return nil }
    let (process, action) = event.text
    let seconds = String(format: "%9.3f s", time / .seconds(1))
    return "\(seconds)  \(process)\(String(repeating: " ", count: max(1, 16 - process.count)))\(action)"
  }
}

extension HistoryEvent {
  /// The process and what it did.
  fileprivate var text: (String, String) {
    switch self {
    case .coordinatorStarted(let generation): ("coordinator", "started, generation \(generation)")
    case .usedTimeSaved: ("coordinator", "stored: the used time")
    case .coordinatorKilled: ("coordinator", "killed")
    case .coordinatorResumed: ("coordinator", "resumed")
    case .messageReceived(let worker): ("coordinator", "received a message from \(worker)")
    case .messageLost(let worker): ("network", "lost a message from or to \(worker)")
    case .leased(let attempt, let worker): ("coordinator", "stored: \(attempt.text) leased to \(worker)")
    case .stopped(let attempt, let worker): ("coordinator", "ended the lease of \(worker) on \(attempt.text)")
    case .requeued(let trial): ("coordinator", "stored: trial \(trial) requeued")
    case .leasedToAttacker(let trial): ("coordinator", "stored: trial \(trial) leased to a malicious worker")
    case .cancelled(let trial, let reason): ("coordinator", "stored: trial \(trial) \(reason)")
    case .sharedFileStored(let key): ("coordinator", "stored: shared file \(key.prefix(8))")
    case .claimGranted(let key, let worker): ("coordinator", "tells \(worker) to compute shared file \(key.prefix(8))")
    case .cancellationRequested(let trial): ("user", "cancels trial \(trial)")
    case .sharedFileComputed(let key, let worker): ("worker \(worker)", "computed shared file \(key.prefix(8))")
    case .failed(let attempt, let failures, let isFinal):
      ("coordinator", "stored: \(attempt.text) failed, failure \(failures)" + (isFinal ? "; not retried" : ""))
    case .accepted(let attempt, let digest): ("coordinator", "stored: result '\(digest)' of \(attempt.text)")
    case .mismatched(let attempt, let digest):
      ("coordinator", "stored: different result '\(digest)' of \(attempt.text)")
    case .fileWritten(let trial, let name, _): ("coordinator", "wrote \(name) of trial \(trial)")
    case .fileRecorded(let attempt, let name, _): ("coordinator", "stored: file \(name) of \(attempt.text)")
    case .fileRemoved(let trial, let name): ("coordinator", "removed \(name) of trial \(trial)")
    case .receiptSent(let trial, let digest, let worker):
      ("coordinator", "confirms file \(digest.prefix(8)) of trial \(trial) to \(worker)")
    case .assigned(let attempt, let worker): ("coordinator", "assigns \(attempt.text) to \(worker)")
    case .acknowledged(let attempt, let status, let worker):
      ("coordinator", "acknowledges \(attempt.text) to \(worker): \(status.rawValue)")
    case .workerStarted(let worker): ("worker \(worker)", "started")
    case .workerKilled(let worker): ("worker \(worker)", "killed")
    case .workerResumed(let worker): ("worker \(worker)", "resumed")
    case .workerExited(let worker, let hasDelivered):
      ("worker \(worker)", hasDelivered ? "exited" : "exited without delivering")
    case .trainingStarted(let attempt, let worker, let step):
      ("worker \(worker)", "trains \(attempt.text) from step \(step)")
    case .resultStored(let attempt, let digest, let worker):
      ("worker \(worker)", "holds result '\(digest)' of \(attempt.text)")
    case .resultDeleted(let attempt, let worker): ("worker \(worker)", "deletes its result of \(attempt.text)")
    case .trainingFailed(let attempt, let worker): ("worker \(worker)", "\(attempt.text) failed")
    case .trainingCrashed(let attempt, let worker): ("worker \(worker)", "\(attempt.text) ended the process")
    case .hostDisappeared(let host): ("host \(host)", "is gone")
    case .invariantViolated(let invariant): ("coordinator", "violates an invariant: \(invariant)")
    case .ended: ("cluster", "finished")
    }
  }
}

extension TrialAttempt {
  var text: String { "trial \(trialNumber) attempt \(number)" }
}
