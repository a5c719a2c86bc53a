import Coordination
import Foundation
import Testing

/// A coordinator with secret tokens, and workers that register, request trials and report on them.
struct CoordinatorLab {
  var machine: CoordinatorStateMachine
  private(set) var now: Duration = .zero
  private var requests: [PeerIdentity: Int] = [:]

  /// - Parameter isRestarted: whether all trials are leased to workers of a previous coordinator.
  init(
    trials: Int, backoff: Duration = .zero, isRestarted: Bool = false, sharedFiles: [SharedFile] = [],
    deviceMatching: DeviceMatching = DeviceMatching(),
    configure: (inout CoordinatorStateMachine.Configuration) -> Void = { _ in }
  ) {
    let welcome = Welcome(generation: 1, study: "s", fingerprint: "f", host: "h", directory: "/")
    var timing = Timing()
    timing.failureBackoff = Backoff(initialDelay: backoff, maxDelay: backoff)
    var configuration = CoordinatorStateMachine.Configuration(welcome: welcome, build: "b")
    configuration.token = { "secret \($0) \($1) \($2)" }
    configuration.deviceMatching = deviceMatching
    configure(&configuration)
    machine = CoordinatorStateMachine(
      trials: (0..<trials).map { number in
        StoredTrial(
          PlannedTrial(number: number, id: "t\(number)", payload: Data([UInt8(number)])),
          state: isRestarted ? .leased : .pending,
          attempts: isRestarted ? 1 : 0, openAttempts: isRestarted ? [1] : [])
      }, sharedFiles: sharedFiles, configuration: configuration, timing: timing,
      reattachmentTimeout: timing.leaseDuration)
    _ = machine.step(.start, at: .zero)
  }

  @discardableResult
  mutating func join(
    _ name: String, keyName: String = "", host: String = "h", machineID: String = "", gpu: String? = nil,
    hasBFloat16: Bool = false, crash: CrashReport? = nil, requestsTrial: Bool = true
  ) -> CoordinatorActions {
    let status = WorkerStatus(requestNumber: 1, attempt: requestsTrial ? nil : TrialAttempt(trialNumber: 99, number: 1))
    let hello = Hello(
      build: "b", threads: 1, gpu: gpu, hasBFloat16: hasBFloat16, name: name, host: host, machineID: machineID, pid: 1,
      status: status, crash: crash)
    requests[PeerIdentity(name)] = 1
    let actions = machine.receive(.hello(hello), from: PeerIdentity(name), keyName: keyName, at: now)
    return requestsTrial ? actions + requestTrial(name) : actions
  }

  /// The attempt leased to a worker, with its token.
  func attempt(_ name: String) -> TrialAttempt? {
    let identity = PeerIdentity(name)
    guard let number = machine.workers[identity]?.trialNumber else { return nil }
    return machine.trials[number].leases.first { $0.owner == identity }?.attempt
  }

  /// Sends the worker's current request for a trial.
  @discardableResult
  mutating func requestTrial(_ name: String) -> CoordinatorActions {
    send(.heartbeat(WorkerStatus(requestNumber: requests[PeerIdentity(name), default: 1], attempt: nil)), from: name)
  }

  @discardableResult
  mutating func send(_ message: WorkerMessage, from name: String) -> CoordinatorActions {
    machine.receive(message, from: PeerIdentity(name), at: now)
  }

  /// Sends a result for an attempt, by default the one leased to the worker, and requests the next trial.
  @discardableResult
  mutating func finish(_ name: String, _ attempt: TrialAttempt? = nil, digest: String = "d", kind: ResultKind = .done)
    throws
    -> CoordinatorActions
  {
    let attempt = try #require(attempt ?? self.attempt(name))
    let request = nextRequest(name)
    let report = ResultReport(
      attempt: attempt, requestNumber: request, digest: digest, kind: kind, payload: Data(digest.utf8))
    return send(.result(report), from: name) + requestTrial(name)
  }

  /// Reports a failure of the worker's trial and requests the next one.
  @discardableResult
  mutating func fail(_ name: String, cause: FailureReport.Cause = .trial) throws -> CoordinatorActions {
    let attempt = try #require(self.attempt(name))
    let report = FailureReport(attempt: attempt, requestNumber: nextRequest(name), cause: cause, reason: "r")
    return send(.failure(report), from: name) + requestTrial(name) + machine.tick(at: now)
  }

  /// Ends the worker's process. Its successor registers with the same name.
  @discardableResult
  mutating func end(
    _ name: String, crash: String? = nil, keyName: String = "", host: String = "h"
  ) -> CoordinatorActions {
    machine.step(.workerExited(PeerIdentity(name), description: "killed", crash: crash), at: now)
      + join(name, keyName: keyName, host: host) + machine.tick(at: now)
  }

  private mutating func nextRequest(_ name: String) -> Int {
    defer { requests[PeerIdentity(name), default: 1] += 1 }
    return requests[PeerIdentity(name), default: 1]
  }

  /// Advances the time by some seconds, while these workers send heartbeats.
  /// - Parameter reportsProgress: whether those with a trial report progress, too.
  @discardableResult
  mutating func wait(_ seconds: Int, heartbeats names: [String], reportsProgress: Bool = true) -> CoordinatorActions {
    (0..<seconds).map { _ in
      now += .seconds(1)
      var actions = CoordinatorActions()
      for name in names {
        let attempt = attempt(name)
        let status = WorkerStatus(requestNumber: requests[PeerIdentity(name), default: 1], attempt: attempt)
        actions += send(.heartbeat(status), from: name)
        if reportsProgress, let attempt {
          let report = ProgressReport(attempt: attempt, fraction: 0.5, description: "after \(now)")
          actions += send(.progress(report), from: name)
        }
      }
      return actions + machine.tick(at: now)
    }.combined
  }
}

func result(_ attempt: TrialAttempt, _ digest: String = "d", outputFiles: [TrialFile] = []) -> WorkerMessage {
  .result(
    ResultReport(
      attempt: attempt, requestNumber: 1, digest: digest, kind: .done, outputFiles: outputFiles, payload: Data()))
}

/// The status of the first acknowledgement.
func status(_ actions: CoordinatorActions) -> Acknowledgement.Status? {
  actions.messages.compactMap {
    if case .acknowledge(let answer) = $0.message {
      answer.status
    } else {
      nil
    }
  }.first
}
