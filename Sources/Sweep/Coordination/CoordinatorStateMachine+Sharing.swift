/// Divides the computation of shared files among workers; see `FileSharing`.
///
/// A worker claims one file at a time. The claim ends with its lease, and others may take it over if the worker is
/// silent or makes no progress. Claims are not stored: they only avoid duplicate work, and the first upload counts.
///
/// If two hosts compute different bytes for a key, it is unknown which trials have used wrong ones. All trials that use
/// shared files then start over, and each host computes the files for itself.
extension CoordinatorStateMachine {
  /// Limits the memory that a malicious worker can occupy with tiny files.
  private static let maxSharedFiles = 100_000

  var isSharingDisputed: Bool { sharedFiles.values.contains { $0.state == .disputed } }

  func sharesFiles(_ trialNumber: Int) -> Bool {
    configuration.fileSharing?.isUsed(trialNumber) == true && !isSharingDisputed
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
    let freeKeys = keys.filter { !claimedKeys.contains($0) }
    let missingKeys = freeKeys.filter { sharedFiles[$0] == nil }
    let hasRoom = hasRoom(forSharedBytes: 1)
    let keysToCompute = (hasRoom ? missingKeys : []) + freeKeys.filter { needsVerification($0, by: worker) }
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

  private func needsVerification(_ key: String, by worker: WorkerEntry) -> Bool {
    guard let stored = sharedFiles[key] else { return false }
    return stored.state == .awaitingVerification && stored.domain != worker.domain
  }

  /// Compares an offered file with the stored one, if there is one. Returns whether the file has to be uploaded.
  mutating func needsUpload(ofShared offer: FileOffer, from worker: WorkerEntry) -> Bool {
    guard sharesFiles(offer.attempt.trialNumber) else { return false }
    let key = offer.file.name
    guard var stored = sharedFiles[key] else {
      if hasRoom(forSharedBytes: offer.file.size) { return true }
      let reason = "they exceed the limit of the cache; each host computes its own"
      warn(of: Refusal(.file(.shared), of: offer.attempt), from: worker.identity, because: reason)
      return false
    }
    if stored.file != offer.file {
      dispute(stored, reason: "\(worker.domain.name) and \(stored.domain.name) computed different features")
    } else if needsVerification(key, by: worker) {
      stored.state = .trusted
      store(stored)
    }
    return false
  }

  /// Records a shared file whose upload is complete. Returns whether the file is recorded.
  mutating func recordShared(_ offer: FileOffer, from identity: PeerIdentity) -> Bool {
    guard let worker = workers[identity], !workers.isUnreliable(worker.domain),
      needsUpload(ofShared: offer, from: worker)
    else { return false }
    var needsVerification = false
    if let isSelected = configuration.fileSharing?.selectsForVerification {
      needsVerification = sharedFiles.isEmpty || isSelected(offer.file.name)
    }
    store(
      SharedFile(file: offer.file, domain: worker.domain, state: needsVerification ? .awaitingVerification : .trusted))
    return true
  }

  mutating func releaseClaim(on key: String, of identity: PeerIdentity) {
    workers.update(identity) { worker in
      if worker.claim?.key == key { worker.claim = nil }
    }
  }

  /// Disputes the shared files of a host that has returned a wrong result.
  mutating func disputeSharedFiles(of domain: FailureDomain) {
    let files = sharedFiles.values.filter { $0.domain == domain }
    guard !isSharingDisputed, let first = files.min(by: { $0.file.name < $1.file.name }) else { return }
    dispute(first, reason: "\(domain.name) computed features for other hosts, and returned a wrong result")
  }

  private mutating func dispute(_ file: SharedFile, reason: String) {
    var disputed = file
    disputed.state = .disputed
    store(disputed)
    let consequence = "all trials that use them start over, and each host computes its own"
    emit(.notice("WARNING: \(reason); \(consequence)"))
    for trial in trials where trial.stored.attempts > 0 && configuration.fileSharing?.isUsed(trial.number) == true {
      // Results from shared files say nothing about the hosts that have returned them.
      trials[trial.number].stored.removeComparisons()
      actions.changes.append(.comparisonsRemoved(trial: trial.number))
      restart(trial.number)
    }
  }

  private mutating func store(_ file: SharedFile) {
    sharedFiles[file.file.name] = file
    actions.changes.append(.sharedFileStored(file))
  }
}

/// A worker's intention to compute a shared file.
package struct SharedFileClaim: Sendable {
  package let key: String
  let startTime: Duration
}
