import Coordination
import Foundation

/// A worker with a valid key that takes trials and returns them, but keeps their tokens to send invented results later.
/// It uses several identities.
struct DishonestWorker {
  /// The attempts that it holds, by identity.
  private(set) var held: [PeerIdentity: TrialAttempt] = [:]

  /// The attempts that it has returned.
  private(set) var returned: [TrialAttempt] = []

  private var requests: [PeerIdentity: Int] = [:]

  mutating func receive(_ message: CoordinatorMessage, _ identity: PeerIdentity) {
    if case .assign(let assignment) = message { held[identity] = assignment.attempt }
  }

  fileprivate func request(_ identity: PeerIdentity) -> Int {
    requests[identity, default: 1]
  }

  /// Records that the coordinator has processed the return of a trial. The worker may have got another one in reply.
  fileprivate mutating func didReturn(_ attempt: TrialAttempt, _ identity: PeerIdentity) {
    requests[identity] = request(identity) + 1
    returned.append(attempt)
    if held[identity] == attempt { held[identity] = nil }
  }
}

extension SimulatedCluster {
  /// Sends a message without a delay, because the coordinator must have processed the return of a trial before its
  /// result is invented.
  mutating func deceive() throws {
    schedule.add(.deceives, at: now + Self.tick)
    guard happens(faults.dishonesty), coordinator != nil, now >= coordinatorPausedUntil else { return }
    let identity = PeerIdentity("dishonest-\(random.integer(in: 0...2))")
    let request = dishonestWorker.request(identity)

    func send(_ message: WorkerMessage, _ cluster: inout SimulatedCluster) throws {
      try cluster.step(.message(message, from: identity, keyName: "dishonest"))
    }

    let hello = Hello(
      build: "b", threads: 1, name: identity.description, host: "dishonest", pid: 1,
      status: WorkerStatus(requestNumber: request, attempt: dishonestWorker.held[identity]))
    try send(.hello(hello), &self)
    if let attempt = dishonestWorker.held[identity] {
      let message: WorkerMessage =
        switch random.integer(in: 0...2) {
        case 0: .heartbeat(WorkerStatus(requestNumber: request + 1, attempt: nil))
        case 1: .failure(FailureReport(attempt: attempt, requestNumber: request, cause: .worker, reason: "invented"))
        default: .bye(Reason("invented"))
        }
      try send(message, &self)
      if coordinator != nil { dishonestWorker.didReturn(attempt, identity) }
    } else if let attempt = dishonestWorker.returned.randomElement(using: &random), random.happens(0.5) {
      try send(
        .result(
          ResultReport(
            attempt: attempt, requestNumber: request, digest: "invented", kind: .done, payload: Data())), &self)
    } else {
      try send(.heartbeat(WorkerStatus(requestNumber: request, attempt: nil)), &self)
    }
  }
}
