import Coordination

struct SharedFilesAreComputedOnce: HistoryInvariant {
  static let name = HistoryViolation.Invariant.sharedFilesAreComputedOnce

  private(set) var violations: [String] = []
  private let timing: Timing
  private var record = LeaseRecord()
  private var claims: [WorkerProcess: (key: String, time: Duration)] = [:]
  private var storedKeys: Set<String> = []
  private var lastSeen: [WorkerProcess: Duration] = [:]

  init(_ timing: Timing) {
    self.timing = timing
  }

  mutating func observe(_ event: HistoryEvent, at time: Duration) {
    for lease in record.apply(event, at: time) {
      claims[lease.worker] = nil
    }
    switch event {
    case .coordinatorStarted: claims = [:]
    case .messageReceived(let worker): lastSeen[worker] = time
    case .sharedFileStored(let key):
      storedKeys.insert(key)
      claims = claims.filter { $0.value.key != key }
    case .claimGranted(let key, let worker): checkClaim(on: key, of: worker, at: time)
    default: break
    }
  }

  private mutating func checkClaim(on key: String, of worker: WorkerProcess, at time: Duration) {
    let name = "shared file \(key.prefix(8))"
    if storedKeys.contains(key) { violations.append("\(worker) has to compute \(name), although it is stored") }
    for (other, claim) in claims where claim.key == key && other != worker {
      let isSilent = time - (lastSeen[other] ?? .zero) >= timing.suspectTimeout
      if !isSilent, time - claim.time < timing.backupDelay {
        violations.append("\(worker) has to compute \(name), although \(other) is computing it")
      }
      claims[other] = nil
    }
    if claims[worker]?.key != key { claims[worker] = (key, time) }
  }
}
