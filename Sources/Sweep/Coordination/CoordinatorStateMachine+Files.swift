/// An operation that the state machine requests but does not wait for, since it may take long.
package enum FileTask: Sendable, Equatable {
  /// Reports back with `uploadOpened`. The temporary file may already contain a part, from an interrupted upload.
  case beginUpload(Upload, from: PeerIdentity)

  case write(FileChunk, from: PeerIdentity)

  /// Makes the file durable. Reports back with `uploadFinished` or, for a payload, with the complete result.
  case finishUpload(Upload, from: PeerIdentity)

  /// Closes the temporary file of an interrupted upload, which another upload of the same file may continue.
  case cancelUpload(from: PeerIdentity)

  /// Renames the output files of the accepted result, and removes the output files of other results. The task is
  /// repeated after a restart.
  case publish([TrialFile], trial: Int)

  case remove([String], trial: Int)

  /// Sends a chunk of a checkpoint or of training data, or `fileNotFound`.
  case sendChunk(ChunkRequest, trial: Int, to: PeerIdentity)

  case sendDataInfo(DataQuery, to: PeerIdentity)
  case answerQuery(Query, trial: Int, to: PeerIdentity)
}

/// A file that a worker is sending to the coordinator.
package struct Upload: Sendable, Equatable {
  package let offer: FileOffer

  /// The result whose payload the file is; `nil` for checkpoints and output files.
  package var result: ResultReport?

  /// The receiver of the chunks; `nil` until the temporary file is open, and for files in a shared directory.
  fileprivate var receiver: ChunkReceiver?

  /// Whether all chunks have arrived. If so, the digest of the file is being verified.
  fileprivate var isComplete: Bool { offer.isInSharedDirectory || receiver?.isComplete == true }
}

/// Files are sent in chunks, each after a request: checkpoints and output files by workers, images, pretrained weights
/// and checkpoints by the coordinator. An interrupted upload continues where it stopped, even after a restart.
extension CoordinatorStateMachine {
  mutating func handle(_ offer: FileOffer, from identity: PeerIdentity) {
    let hasToken = hasValidToken(offer.attempt, from: identity)
    let refusal = Refusal(.file(offer.kind), of: offer.attempt)
    if hasToken, !offer.hasValidName { warn(of: refusal, from: identity, because: "its name is invalid") }
    let isValid = hasToken && offer.hasValidName
    if isValid, offer.kind == .shared { return handle(shared: offer, from: identity) }
    guard isValid, let trial = trials.find(offer.attempt.trialNumber), trial.needs(offer.kind, of: offer.attempt) else {
      cancelUpload(from: identity)
      // Workers remove their checkpoints from a shared directory themselves, but not their output files.
      if isValid, offer.isInSharedDirectory, offer.kind == .outputFile {
        actions.fileTasks.append(.remove([offer.file.name], trial: offer.attempt.trialNumber))
      }
      return sendReceipt(for: offer, .notNeeded, to: identity)
    }
    if trial.stored.checkpoints.contains(offer.file) || trial.stored.outputFiles.contains(offer.file) {
      return sendReceipt(for: offer, .stored, to: identity)
    }
    let maxSize = configuration.maxFileSize(trial.number, offer.kind)
    guard offer.file.size <= maxSize else {
      let reason = "it has \(offer.file.size) bytes, but the trial can produce at most \(maxSize)"
      warn(of: refusal, from: identity, because: reason)
      return sendReceipt(for: offer, .notNeeded, to: identity)
    }
    begin(Upload(offer: offer), from: identity)
  }

  private mutating func handle(shared offer: FileOffer, from identity: PeerIdentity) {
    guard let worker = workers[identity] else { return }
    if needsUpload(ofShared: offer, from: worker) { return begin(Upload(offer: offer), from: identity) }
    releaseClaim(on: offer.file.name, of: identity)
    if uploads[identity]?.offer == offer { cancelUpload(from: identity) }
    sendReceipt(for: offer, .notNeeded, to: identity)
  }

  /// Handles a reported result. If its payload is too large for one message, requests the payload first. `step` then
  /// receives the complete result.
  mutating func receive(_ report: ResultReport, from identity: PeerIdentity) {
    if let payload = report.payloadFile, needsContent(of: report, from: identity) {
      let offer = FileOffer(attempt: report.attempt, file: payload, kind: .outputFile, isInSharedDirectory: false)
      return begin(Upload(offer: offer, result: report), from: identity)
    }
    if uploads[identity]?.result?.attempt == report.attempt { cancelUpload(from: identity) }
    handle(report, from: identity)
  }

  /// Whether a result has to be checked before it is processed: unless it is rejected, or is a copy of the stored
  /// one.
  package func needsContent(of report: ResultReport, from identity: PeerIdentity) -> Bool {
    guard hasValidToken(report.attempt, from: identity) else { return false }
    return trials[report.attempt.trialNumber].stored.resultDigest != report.digest
  }

  private mutating func begin(_ upload: Upload, from identity: PeerIdentity) {
    if uploads[identity]?.offer == upload.offer { return }
    cancelUpload(from: identity)
    uploads[identity] = upload
    if upload.isComplete {
      continueUpload(from: identity)
    } else {
      actions.fileTasks.append(.beginUpload(upload, from: identity))
    }
  }

  mutating func didOpen(_ opened: Upload, from identity: PeerIdentity, offset: Int) {
    guard let upload = uploads[identity], upload.offer == opened.offer, upload.receiver == nil else { return }
    let file = upload.offer.file
    uploads[identity]?.receiver = ChunkReceiver(file.digest, size: file.size, offset: offset)
    continueUpload(from: identity)
  }

  mutating func handle(_ chunk: FileChunk, from identity: PeerIdentity) {
    guard uploads[identity]?.receiver?.receive(chunk, at: now) == true else { return }
    actions.fileTasks.append(.write(chunk, from: identity))
    lastUploadTime = now
    recordTransfer(from: identity)
    continueUpload(from: identity)
  }

  /// Requests the next chunk or, after the last one, verifies and stores the file.
  private mutating func continueUpload(from identity: PeerIdentity) {
    if let upload = uploads[identity], upload.isComplete {
      actions.fileTasks.append(.finishUpload(upload, from: identity))
    } else if let request = uploads[identity]?.receiver?.request(at: now, timing) {
      send(.chunkRequest(request), to: identity)
    }
  }

  mutating func completeUpload(_ upload: Upload, from identity: PeerIdentity, isIntact: Bool) {
    // The file is stored even if its worker has started another upload or left in the meantime.
    let offer = upload.offer
    let isCurrent = uploads[identity]?.offer == upload.offer
    if isCurrent { uploads[identity] = nil }
    // In a shared directory, a newer checkpoint may have replaced the file. A payload is checked as a result.
    if !isIntact, isCurrent, !offer.isInSharedDirectory, upload.result == nil {
      let refusal = Refusal(.file(offer.kind), of: offer.attempt)
      warn(of: refusal, from: identity, because: "it has not arrived intact; the worker sends it again")
    }
    guard isIntact, let trial = trials.find(offer.attempt.trialNumber) else { return }
    guard offer.kind != .shared else {
      let status: Receipt.Status = recordShared(offer, from: identity) ? .stored : .notNeeded
      releaseClaim(on: offer.file.name, of: identity)
      if isCurrent { sendReceipt(for: offer, status, to: identity) }
      return
    }
    guard trial.needs(offer.kind, of: offer.attempt) else {
      // The trial has ended or has another attempt. Removes the file, unless the trial uses one with the same name.
      let isInUse =
        trial.stored.resultDigest == nil
        && (trial.stored.checkpoints + trial.stored.outputFiles).contains { $0.name == offer.file.name }
      let isRemovedByWorker = offer.kind == .checkpoint && offer.isInSharedDirectory
      if !isInUse, !isRemovedByWorker { actions.fileTasks.append(.remove([offer.file.name], trial: trial.number)) }
      return
    }
    actions.changes.append(.fileStored(offer.attempt, offer.file, offer.kind))
    trials[trial.number].add(offer.file, offer.kind, of: offer.attempt)
    if offer.kind == .checkpoint { durations.recordCheckpoint(of: identity, at: seconds) }
    if isCurrent { sendReceipt(for: offer, .stored, to: identity) }
    // Removed only after the new file is recorded: if the coordinator restarted before that, the trial would need them.
    removeUnreferenced(trial.stored.checkpoints + trial.stored.outputFiles, of: trial.number)
  }

  mutating func checkUploads() {
    // The uploads are sorted, so that simulations are reproducible.
    for identity in uploads.keys.sorted() {
      guard let receiver = uploads[identity]?.receiver, !receiver.isComplete else {
        // The worker waits while the coordinator opens or verifies the file.
        recordTransfer(from: identity)
        continue
      }
      if now >= receiver.nextRequest { continueUpload(from: identity) }
    }
  }

  /// Workers without a trial get no data: they need none, and queued replies take memory.
  mutating func handle(_ request: ChunkRequest, from identity: PeerIdentity) {
    guard let worker = workers[identity], let number = worker.trialNumber else { return }
    // A repeated request is no progress.
    if worker.lastDownload?.isForSameChunk(as: request) != true { recordTransfer(from: identity) }
    workers.update(identity) { $0.lastDownload = request }
    actions.fileTasks.append(.sendChunk(request, trial: number, to: identity))
  }

  /// Counts as progress of the worker's trial, which would otherwise appear stalled on a slow connection.
  mutating func recordTransfer(from identity: PeerIdentity) {
    guard let number = workers[identity]?.trialNumber else { return }
    trials[number].updateLease(of: identity) { [now] in
      if $0.lastProgress != nil { $0.lastProgress = now }
    }
  }

  mutating func removeUnreferenced(_ files: [TrialFile], of number: Int) {
    let referenced =
      trials[number].stored.checkpoints.map(\.name)
      + trials[number].stored.outputFiles.flatMap { [$0.name, $0.publishedName] }
    let names = files.map(\.name).filter { !referenced.contains($0) }
    if !names.isEmpty { actions.fileTasks.append(.remove(names, trial: number)) }
  }

  mutating func cancelUpload(from identity: PeerIdentity) {
    guard let upload = uploads.removeValue(forKey: identity), !upload.isComplete else { return }
    actions.fileTasks.append(.cancelUpload(from: identity))
  }

  private mutating func sendReceipt(for offer: FileOffer, _ status: Receipt.Status, to identity: PeerIdentity) {
    send(.receipt(Receipt(attempt: offer.attempt, digest: offer.file.digest, status: status)), to: identity)
  }
}
