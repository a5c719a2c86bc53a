/// Divides the computation of shared files among workers; see `FileSharing`.
///
/// A worker claims one file at a time. The claim ends with its lease, and others may take it over if the worker is
/// silent or makes no progress. Claims are not stored: they only avoid duplicate work, and the first upload counts.
extension CoordinatorStateMachine {
  /// Limits the memory that a malicious worker can occupy with tiny files.
  private static let maxSharedFiles = 100_000

  func sharesFiles(_ trialNumber: Int) -> Bool {
    configuration.fileSharing?.isUsed(trialNumber) == true
  }

  private func hasRoom(forSharedBytes size: Int) -> Bool {
    let usedBytes = sharedFiles.values.reduce(0) { $0 + $1.file.size }
    let maxBytes = configuration.fileSharing?.maxBytes ?? 0
    return sharedFiles.count < Self.maxSharedFiles && usedBytes + size <= maxBytes
  }

  mutating func handle(_ query: SharedFileQuery, from identity: PeerIdentity) {
    guard let worker = workers[identity], let number = worker.trialNumber else { return }
    let advice = sharesFiles(number) ? advice(on: query.keys, for: worker) : .computeAlone
    if case .compute(let key) = advice, worker.claim?.key != key {
      for other in workers where other.claim?.key == key {
        workers.update(other.identity) { $0.claim = nil }
      }
      workers.update(identity) { [now] in $0.claim = SharedFileClaim(key: key, startTime: now) }
    }
    // A trial that waits for other workers has not stalled.
    if advice == .wait { recordTransfer(from: identity) }
    send(.sharedFileAdvice(advice), to: identity)
  }

  /// Computing comes first, so that all workers compute at the same time, and download afterwards.
  private func advice(on keys: [String], for worker: WorkerEntry) -> SharedFileAdvice {
    let claimedKeys = Set(workers.filter { $0.identity != worker.identity }.compactMap(activeClaim))
    let missingKeys = keys.filter { !claimedKeys.contains($0) && sharedFiles[$0] == nil }
    let keysToCompute = hasRoom(forSharedBytes: 1) ? missingKeys : []
    if let key = keysToCompute.first(where: { $0 == worker.claim?.key }) ?? keysToCompute.first {
      return .compute(key: key)
    }
    if let stored = keys.lazy.compactMap({ sharedFiles[$0] }).first { return .download(stored.file) }
    return missingKeys.isEmpty ? .wait : .computeAlone
  }

  /// The key of the file that a worker is computing; `nil` if there is none, or if others should not wait for it.
  private func activeClaim(of worker: WorkerEntry) -> String? {
    guard let claim = worker.claim, !worker.isSuspect, now - claim.startTime < timing.stallTimeout else { return nil }
    let lastProgress = max(claim.startTime, lease(of: worker.identity)?.lastProgress ?? .zero, lastPauseEnd)
    return now - lastProgress < timing.backupDelay ? claim.key : nil
  }

  /// Compares an offered file with the stored one, if there is one. Returns whether the file has to be uploaded.
  mutating func needsUpload(ofShared offer: FileOffer, from worker: WorkerEntry) -> Bool {
    guard sharesFiles(offer.attempt.trialNumber) else { return false }
    let key = offer.file.name
    guard let stored = sharedFiles[key] else {
      if hasRoom(forSharedBytes: offer.file.size) { return true }
      let reason = "they exceed the limit of the cache; each host computes its own"
      warn(of: Refusal(.file(.shared), of: offer.attempt), from: worker.identity, because: reason)
      return false
    }
    if stored.file != offer.file {
      let reason = "\(stored.domain.name) has computed other values for the same images, so one of the hosts is faulty"
      warn(of: Refusal(.file(.shared), of: offer.attempt), from: worker.identity, because: reason)
    }
    return false
  }

  /// Records a shared file whose upload is complete. Returns whether the file is recorded.
  mutating func recordShared(_ offer: FileOffer, from identity: PeerIdentity) -> Bool {
    guard let worker = workers[identity], needsUpload(ofShared: offer, from: worker) else { return false }
    let file = SharedFile(file: offer.file, domain: worker.domain)
    sharedFiles[offer.file.name] = file
    actions.changes.append(.sharedFileStored(file))
    return true
  }

  mutating func releaseClaim(on key: String, of identity: PeerIdentity) {
    workers.update(identity) { worker in
      if worker.claim?.key == key { worker.claim = nil }
    }
  }
}

/// A worker's intention to compute a shared file.
package struct SharedFileClaim: Sendable {
  package let key: String
  let startTime: Duration
}
