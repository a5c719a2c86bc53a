import Foundation

/// The routing identity of a worker's socket, unique per process. May contain any bytes.
package struct PeerIdentity: Sendable, Hashable, Comparable, CustomStringConvertible {
  /// The identity as 1 to 255 bytes.
  package let bytes: Data

  package init(bytes: Data) {
    self.bytes = bytes
  }

  package init(_ text: String) {
    bytes = Data(text.utf8)
  }

  package static func < (left: PeerIdentity, right: PeerIdentity) -> Bool {
    left.bytes.lexicographicallyPrecedes(right.bytes)
  }

  package var description: String {
    let visibleCharacters = UInt8(ascii: "!")...UInt8(ascii: "~")
    if bytes.allSatisfy({ visibleCharacters.contains($0) }) { return String(decoding: bytes, as: UTF8.self) }
    return bytes.map { String($0 >> 4, radix: 16) + String($0 & 15, radix: 16) }.joined()
  }
}

/// A registered worker.
package struct WorkerEntry: Sendable {
  package let identity: PeerIdentity
  package internal(set) var hello: Hello
  let device: DeviceKind
  package let domain: FailureDomain
  var lastSeen: Duration
  var nextHeartbeat: Duration

  /// The number of the worker's current request for a trial; messages about earlier requests are outdated.
  var requestNumber: Int

  /// Whether the worker has been silent for `Timing.suspectTimeout`.
  package internal(set) var isSuspect = false

  /// The number of the trial that the worker holds, if any. It is changed only together with `ScheduledTrial.leases`.
  package internal(set) var trialNumber: Int?

  /// The attempts whose leases ended because the worker was silent or made no progress. It may still be training.
  var formerAttempts: [TrialAttempt] = []

  /// The worker's claim on a shared file; `nil` unless the worker computes a shared file.
  package internal(set) var claim: SharedFileClaim?

  /// The worker's latest request for a chunk, to recognize repeated requests.
  var lastDownload: ChunkRequest?

  package internal(set) var isWaiting = false
  var waitStart: Duration = .zero

  /// Whether the worker was told to exit because it is no longer needed. It gets no further trial.
  var isDismissed = false

  /// The time at which the worker finished its last trial. It is reset to `nil` after `Timing.suspectTimeout`.
  var lastFinished: Duration?

  var joinOrder = 0

  /// Whether the worker is waiting for a trial, holds one, or has just finished one. No trial is reserved for other
  /// workers.
  fileprivate var isActive: Bool { isWaiting || trialNumber != nil || lastFinished != nil }
}

/// All registered workers, and the failures in their domains. Searched linearly, since there are hundreds at most.
package struct WorkerTable: Sendable, Sequence {
  /// Trials that have to fail in a domain, without a success in between, before it is quarantined.
  private static let quarantineThreshold = 3

  /// The time in which a domain without workers still counts as available, since they may be restarted or reconnect.
  private static let returnTimeout: Duration = .seconds(30)

  private var entries: [PeerIdentity: WorkerEntry] = [:]
  private var joinedCount = 0

  /// The workers that wait for a trial, longest waiting first.
  private var queue: [PeerIdentity] = []

  /// The last worker that has left, and when, for each kind of device.
  private var lossesByDevice: [DeviceKind: (worker: WorkerEntry, time: Duration)] = [:]

  /// The last workers that became inactive or were lost, and when.
  private var lostWorkers: [FailureDomain: (worker: WorkerEntry, time: Duration)] = [:]

  /// Numbers of the trials that failed in a domain since its last success.
  private var failedTrials: [FailureDomain: Set<Int>] = [:]

  private var quarantineEnds: [FailureDomain: Duration] = [:]

  /// Domains that have finished a trial since several others failed there.
  private var provenDomains: Set<FailureDomain> = []

  var now: Duration = .zero

  /// Iterates over the workers in the order of their registration.
  package func makeIterator() -> some IteratorProtocol<WorkerEntry> {
    entries.values.sorted { $0.joinOrder < $1.joinOrder }.makeIterator()
  }

  package var isEmpty: Bool { entries.isEmpty }

  var isAnyWaiting: Bool { !queue.isEmpty }

  package subscript(identity: PeerIdentity) -> WorkerEntry? { entries[identity] }

  /// Updates a worker, if it exists, and what depends on it.
  mutating func update(_ identity: PeerIdentity, _ change: (inout WorkerEntry) -> Void) {
    guard let old = entries[identity] else { return }
    var worker = old
    change(&worker)
    if !old.isWaiting { worker.waitStart = now }
    entries[identity] = worker
    if worker.isWaiting, !old.isWaiting { queue.append(identity) }
    if old.isWaiting, !worker.isWaiting { queue.removeAll { $0 == identity } }
    if old.isActive, !worker.isActive { lostWorkers[worker.domain] = (worker, now) }
  }

  mutating func add(_ worker: WorkerEntry) {
    entries[worker.identity] = worker
    entries[worker.identity]?.joinOrder = joinedCount
    joinedCount += 1
  }

  mutating func remove(_ identity: PeerIdentity) {
    guard let worker = entries.removeValue(forKey: identity) else { return }
    queue.removeAll { $0 == identity }
    lossesByDevice[worker.device] = (worker, now)
    if worker.isActive { lostWorkers[worker.domain] = (worker, now) }
  }

  /// Whether there has been no worker with this kind of device for some time, or the last one is back with another
  /// kind, as after a fault of its GPU.
  func areGone(using device: DeviceKind, for duration: Duration) -> Bool {
    guard !entries.values.contains(where: { $0.device == device }) else { return false }
    guard let (last, time) = lossesByDevice[device] else { return now >= duration }
    return now - time >= duration || entries.values.contains { $0.hello.name == last.hello.name }
  }

  /// The number of trials that the workers with each key hold.
  var trialCounts: [String: Int] {
    entries.values.reduce(into: [:]) { counts, worker in
      if worker.trialNumber != nil { counts[worker.domain.keyName, default: 0] += 1 }
    }
  }

  /// Returns the waiting workers by a rank, the lowest first, and then in the order of `firstWaiting`.
  func waiting(rankedBy rank: (WorkerEntry) -> Double) -> [WorkerEntry] {
    let counts = trialCounts
    let ranked = queue.compactMap { entries[$0] }.map { (key: (rank($0), counts[$0.domain.keyName] ?? 0), worker: $0) }
    return ranked.sorted { $0.key < $1.key }.map(\.worker)
  }

  /// Returns the matching worker that has waited longest, among the workers of the key whose workers hold the fewest
  /// trials.
  func firstWaiting(where predicate: (WorkerEntry) -> Bool) -> WorkerEntry? {
    let counts = trialCounts
    // Returns the first of several workers with the same count.
    return queue.compactMap { entries[$0] }.filter(predicate).min {
      counts[$0.domain.keyName, default: 0] < counts[$1.domain.keyName, default: 0]
    }
  }
}

/// A host, whose workers may all fail for the same reason. A machine is one host, whatever its keys.
package struct FailureDomain: Codable, Sendable, Hashable {
  /// The name of the worker's key, which is empty without authentication. Unlike the other two properties, it cannot be
  /// forged.
  package var keyName: String

  package var host: String
  package var machineID: String

  package init(keyName: String = "", host: String, machineID: String = "") {
    self.keyName = keyName
    self.host = host
    self.machineID = machineID
  }

  package var name: String { keyName.isEmpty || keyName == host ? host : "\(keyName) (\(host))" }

  /// The texts that identify the machine. Without an ID, two machines may have the same name.
  private var identity: [String] { [machineID.isEmpty ? keyName : "", host, machineID] }

  package static func == (left: FailureDomain, right: FailureDomain) -> Bool {
    left.identity == right.identity
  }

  package func hash(into hasher: inout Hasher) {
    hasher.combine(identity)
  }
}

/// Tells faulty machines from faulty trials. A domain in which several trials failed and none succeeded gets no trials
/// for a while: it is quarantined.
extension WorkerTable {
  /// Records that a worker has left for good, so that no trial waits for its domain.
  mutating func recordDeparture(from domain: FailureDomain) {
    lostWorkers[domain] = nil
  }

  mutating func recordSuccess(in domain: FailureDomain) {
    failedTrials[domain] = nil
    quarantineEnds[domain] = nil
    provenDomains.insert(domain)
  }

  func isProven(_ domain: FailureDomain) -> Bool {
    provenDomains.contains(domain)
  }

  /// Records a failure in a domain, and is called unless the trial is known to be at fault. Returns whether this
  /// failure starts a quarantine of the domain.
  mutating func recordFailure(of trialNumber: Int, in domain: FailureDomain, quarantine duration: Duration) -> Bool {
    failedTrials[domain, default: []].insert(trialNumber)
    let hasFailedOften = failedTrials[domain, default: []].count >= Self.quarantineThreshold
    guard hasFailedOften, !isQuarantined(domain) else { return false }
    provenDomains.remove(domain)
    guard hasAlternative(to: domain) else {
      // Trials fail in every domain, so the machines are not at fault.
      failedTrials = [:]
      quarantineEnds = [:]
      return false
    }
    // `failedTrials` is kept: after the quarantine, a single failure starts the next quarantine.
    quarantineEnds[domain] = now + duration
    return true
  }

  /// Whether a domain gets no trials now. Always `false` if there is no other domain.
  func isQuarantined(_ domain: FailureDomain) -> Bool {
    isSuspicious(domain) && hasAlternative(to: domain)
  }

  private func isSuspicious(_ domain: FailureDomain) -> Bool {
    guard let quarantineEnd = quarantineEnds[domain] else { return false }
    return now < quarantineEnd
  }

  private func hasAlternative(to domain: FailureDomain) -> Bool {
    entries.values.contains { $0.isActive && $0.domain != domain && !isSuspicious($0.domain) }
  }

  /// Whether such a worker is active, or was until recently, and may get trials.
  func isExpected(where predicate: (WorkerEntry) -> Bool) -> Bool {
    let lost = lostWorkers.values.filter { now - $0.time < Self.returnTimeout }.map(\.worker)
    return (entries.values.filter(\.isActive) + lost).contains { predicate($0) && !isQuarantined($0.domain) }
  }
}
