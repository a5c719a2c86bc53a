import Coordination
import Foundation

struct NoResultIsLost: HistoryInvariant {
  static let name = HistoryViolation.Invariant.noResultIsLost

  private struct Delivery: Hashable {
    let attempt: TrialAttempt
    let worker: WorkerProcess
  }

  private(set) var violations: [String] = []

  /// The accepted attempt of each trial.
  private var accepted: [Int: TrialAttempt] = [:]

  private var mismatched: Set<Int> = []

  /// Trials whose attempts were cancelled.
  private var cancelled: Set<Int> = []

  private var acknowledged: Set<Delivery> = []

  /// Undelivered results of running processes.
  private var pending: Set<Delivery> = []

  mutating func observe(_ event: HistoryEvent, at time: Duration) {
    switch event {
    case .accepted(let attempt, _): accepted[attempt.trialNumber] = attempt
    case .mismatched(let attempt, _): mismatched.insert(attempt.trialNumber)
    case .cancelled(let trial, _): cancelled.insert(trial)
    case .acknowledged(let attempt, let status, let worker):
      let delivery = Delivery(attempt: attempt, worker: worker)
      let wasAcknowledged = !acknowledged.insert(delivery).inserted
      switch status {
      case .accepted, .duplicate:
        if accepted[attempt.trialNumber] == nil {
          violations.append("\(attempt.text) was acknowledged before it was stored")
        }
      case .mismatch:
        if !mismatched.contains(attempt.trialNumber) {
          violations.append("a mismatching result of \(attempt.text) was acknowledged before it was stored")
        }
      // A delayed copy of a report that was acknowledged before, or whose process has ended. The next process delivers
      // the result again.
      case .unknownTrial where wasAcknowledged || !pending.contains(delivery): break
      // Another result of the trial counts, so that this one is not needed.
      case .unknownTrial where accepted[attempt.trialNumber].map { $0 != attempt } ?? false: break
      case .unknownTrial where cancelled.contains(attempt.trialNumber): break
      case .unknownTrial: violations.append("\(attempt.text) was reported as unknown")
      case .attemptFailed: break
      }
    case .resultStored(let attempt, _, let worker): pending.insert(Delivery(attempt: attempt, worker: worker))
    case .resultDeleted(let attempt, let worker):
      let delivery = Delivery(attempt: attempt, worker: worker)
      if !acknowledged.contains(delivery) {
        violations.append("\(worker) deleted a result of \(attempt.text) that was not acknowledged")
      }
      pending.remove(delivery)
    case .workerKilled(let worker), .workerExited(let worker, hasDelivered: false):
      // The results stay on the disk of the machine; the trials are delivered from there or trained by another worker.
      pending = pending.filter { $0.worker != worker }
    case .workerExited(let worker, hasDelivered: true):
      for delivery in pending where delivery.worker == worker {
        violations.append("\(worker) exited with a result of \(delivery.attempt.text) that was not delivered")
      }
    default: break
    }
  }

  mutating func finish(at time: Duration) {
    for delivery in pending.sorted(by: {
      ($0.attempt.trialNumber, $0.attempt.number) < ($1.attempt.trialNumber, $1.attempt.number)
    }
    ) {
      violations.append("the result of \(delivery.attempt.text) on \(delivery.worker) was never delivered")
    }
  }
}

struct NoFileIsLost: HistoryInvariant {
  static let name = HistoryViolation.Invariant.noFileIsLost

  private struct Trial {
    var written: Set<String> = []

    /// Digests of recorded files.
    var recorded: Set<String> = []

    /// Steps of the recorded checkpoints, latest record first.
    var checkpoints: [Int] = []

    var hasWeights = false
    var hasResult = false

    /// The minimum number of steps that each leased attempt should resume from.
    var firstSteps: [Int: Int] = [:]

    var leasedAttempts: Set<Int> = []
  }

  private(set) var violations: [String] = []
  private var trials: [Int: Trial] = [:]
  private let planned: [SimulatedTrial]

  init(_ trials: [SimulatedTrial]) {
    planned = trials
  }

  mutating func observe(_ event: HistoryEvent, at time: Duration) {
    switch event {
    case .fileWritten(let trial, let name, _): trials[trial, default: Trial()].written.insert(name)
    case .fileRecorded(let attempt, let name, let digest): record(attempt, name, digest)
    case .fileRemoved(let trial, let name): remove(trial, name)
    case .receiptSent(let trial, let digest, _):
      if trials[trial]?.recorded.contains(digest) != true {
        violations.append("a file of trial \(trial) was confirmed before it was stored")
      }
    case .leased(let attempt, _):
      let firstStep = trials[attempt.trialNumber]?.checkpoints.first ?? 0
      // A worker that continues an attempt under a new lease was told only of the checkpoints that existed when the
      // attempt began.
      if trials[attempt.trialNumber, default: Trial()].leasedAttempts.insert(attempt.number).inserted {
        trials[attempt.trialNumber]?.firstSteps[attempt.number] = firstStep
      }
    // The worker has lost its lease, and its further actions do not matter.
    case .requeued(let trial), .cancelled(let trial, _): trials[trial]?.firstSteps = [:]
    case .failed(let attempt, _, _), .stopped(let attempt, _):
      trials[attempt.trialNumber]?.firstSteps[attempt.number] = nil
    case .trainingStarted(let attempt, let worker, let step):
      if let firstStep = trials[attempt.trialNumber]?.firstSteps[attempt.number], step < firstStep {
        violations.append(
          "\(worker) resumed \(attempt.text) from step \(step) although there was a checkpoint of step \(firstStep)"
        )
      }
    case .accepted(let attempt, _):
      if trials[attempt.trialNumber]?.hasWeights != true, !planned[attempt.trialNumber].isTestChunk {
        violations.append("\(attempt.text) was accepted without its weights")
      }
      trials[attempt.trialNumber]?.hasResult = true
      trials[attempt.trialNumber]?.firstSteps = [:]
    default: break
    }
  }

  private mutating func record(_ attempt: TrialAttempt, _ name: String, _ digest: String) {
    var trial = trials[attempt.trialNumber, default: Trial()]
    defer { trials[attempt.trialNumber] = trial }
    if !trial.written.contains(name) { violations.append("\(name) of \(attempt.text) was recorded but does not exist") }
    trial.recorded.insert(digest)
    if let step = TrialFile.step(name) {
      trial.checkpoints = Array(([step] + trial.checkpoints).prefix(2))
      // The coordinator removes the checkpoint from which another worker with the same trial was to resume.
      trial.firstSteps = trial.firstSteps.filter { $0.key == attempt.number }
    } else {
      trial.hasWeights = true
    }
  }

  private mutating func remove(_ number: Int, _ name: String) {
    guard let trial = trials[number] else { return }
    trials[number]?.written.remove(name)
    if !trial.hasResult, let step = TrialFile.step(name), trial.checkpoints.contains(step) {
      violations.append("\(name) of trial \(number), one of the last two, was removed")
    }
  }
}

struct WeightsMatchResult: HistoryInvariant {
  static let name = HistoryViolation.Invariant.weightsMatchResult

  private(set) var violations: [String] = []
  private let trials: [SimulatedTrial]

  /// Digests of the weights in the trials' directories.
  private var weights: [Int: String] = [:]

  private var results: [Int: String] = [:]

  init(_ trials: [SimulatedTrial]) {
    self.trials = trials
  }

  mutating func observe(_ event: HistoryEvent, at time: Duration) {
    switch event {
    case .fileWritten(let trial, TrialFile.weights, let digest): weights[trial] = digest
    case .fileRemoved(let trial, TrialFile.weights): weights[trial] = nil
    case .accepted(let attempt, let digest) where !trials[attempt.trialNumber].isTestChunk:
      results[attempt.trialNumber] = digest
    default: break
    }
  }

  mutating func finish(at time: Duration) {
    for (trial, result) in results.sorted(by: { $0.key < $1.key })
    where weights[trial] != TrialFile.digest(TrialFile.weights(of: result, size: trials[trial].fileSize)) {
      violations.append("the weights of trial \(trial) do not belong to its result '\(result)'")
    }
  }
}
