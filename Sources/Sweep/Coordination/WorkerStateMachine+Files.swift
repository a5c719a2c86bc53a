import Randomness

/// Uploads of checkpoints and output files, and requests of the trainer (the thread that trains).
extension WorkerStateMachine {
  /// Offers a checkpoint or a shared file. After a shared file, the trainer waits for `sharedFileDelivered`.
  package mutating func didSaveFile(_ offer: FileOffer, at now: Duration) -> [WorkerAction] {
    guard attempt == offer.attempt else { return [] }
    uploads.add(offer)
    return isRegistered ? sendDueTransfers(at: now) : []
  }

  /// Withdraws an offer, because its checkpoint was replaced by newer ones before it was sent, or the shared file was
  /// removed.
  package mutating func withdraw(_ offer: FileOffer, at now: Duration) -> [WorkerAction] {
    guard uploads.current == offer, offer.kind != .outputFile else { return [] }
    uploads.advance()
    var actions: [WorkerAction] = []
    if offer.kind == .shared { actions.append(.sharedFileDelivered) }
    if isRegistered { actions += sendDueTransfers(at: now) }
    return actions
  }

  /// `offset` is the size of the part that an interrupted download has received, less than the size of the file.
  package mutating func request(_ kind: TrainerRequest, from offset: Int = 0, at now: Duration) -> [WorkerAction] {
    pendingRequest = PendingRequest(kind, offset: offset)
    return isRegistered ? sendDueTransfers(at: now) : []
  }

  mutating func sendDueTransfers(at now: Duration) -> [WorkerAction] {
    var actions: [WorkerAction] = []
    if let offer = uploads.dueOffer(at: now, timing, using: &random) { actions.append(.send(.fileOffer(offer))) }
    if let request = pendingRequest?.dueMessage(at: now, timing, using: &random) { actions.append(.send(request)) }
    return actions
  }

  mutating func handle(_ request: ChunkRequest, at now: Duration) -> [WorkerAction] {
    if case .delivering(.result(let report), _, _) = task, let payload = report.payloadFile,
      payload.digest == request.digest, request.offset < payload.size
    {
      return [.sendPayloadChunk(request)]
    }
    guard let offer = uploads.current, offer.file.digest == request.digest, request.offset < offer.file.size else {
      return []
    }
    uploads.postponeRetry(at: now, timing)
    if case .handingOver = task, lastChunkRequest?.isForSameChunk(as: request) != true {
      stopDeadline = now + timing.stopTimeout
    }
    lastChunkRequest = request
    return [.sendChunk(request, offer)]
  }

  mutating func handle(_ receipt: Receipt, at now: Duration) -> [WorkerAction] {
    guard let offer = uploads.acknowledge(receipt) else { return [] }
    if case .delivering(let message, let attempt, let outputFiles) = task, outputFiles.first == offer {
      let remaining = Array(outputFiles.dropFirst())
      task = .delivering(message, attempt, outputFiles: remaining)
      if let next = remaining.first { uploads.add(next) }
      return deliver(at: now)
    }
    return (offer.kind == .shared ? [.sharedFileDelivered] : []) + sendDueTransfers(at: now)
  }

  mutating func handle(_ advice: SharedFileAdvice) -> [WorkerAction] {
    guard case .sharedFileQuery(let query) = pendingRequest?.kind, advice.answers(query) else { return [] }
    return completeRequest(.sharedFileQuery(query), with: .sharedFileAdvice(advice))
  }

  mutating func handle(_ chunk: FileChunk, at now: Duration) -> [WorkerAction] {
    guard pendingRequest?.receiver?.receive(chunk, at: now) == true else { return [] }
    if pendingRequest?.receiver?.isComplete == true {
      pendingRequest = nil
      return [.receivedChunk(chunk), .downloaded(digest: chunk.digest)]
    }
    return [.receivedChunk(chunk)] + sendDueTransfers(at: now)
  }

  mutating func handle(_ reply: FileNotFound) -> [WorkerAction] {
    guard case .file(reply.digest, _) = pendingRequest?.kind else { return [] }
    pendingRequest = nil
    return [.fileNotFound(digest: reply.digest)]
  }

  /// Passes a reply to the trainer. Does nothing if the trainer is not waiting for the reply any more.
  mutating func completeRequest(_ kind: TrainerRequest, with reply: WorkerAction) -> [WorkerAction] {
    guard pendingRequest?.kind == kind else { return [] }
    pendingRequest = nil
    return [reply]
  }
}

/// A request of the trainer for a file, for digest and size of training data, or for the answer to a query.
package enum TrainerRequest: Sendable, Equatable {
  case file(digest: String, size: Int)
  case dataQuery(DataQuery)
  case query(Query)
  case sharedFileQuery(SharedFileQuery)
}

/// The request whose response the trainer is waiting for.
struct PendingRequest: Sendable {
  let kind: TrainerRequest

  /// The receiver of the chunks; `nil` if the request is not for a file.
  fileprivate var receiver: ChunkReceiver?

  /// The timer for repeating the request. It is not used for files.
  private var timer = RetryTimer()

  init(_ kind: TrainerRequest, offset: Int) {
    self.kind = kind
    if case .file(let digest, let size) = kind { receiver = ChunkReceiver(digest, size: size, offset: offset) }
  }

  mutating func dueMessage(at now: Duration, _ timing: Timing, using random: inout SplitMix64) -> WorkerMessage? {
    guard now >= (receiver?.nextRequest ?? timer.nextTry) else { return nil }
    if let request = receiver?.request(at: now, timing) { return .chunkRequest(request) }
    timer.didTry(at: now, timing, using: &random)
    return switch kind {
    case .file: nil
    case .dataQuery(let query): .dataQuery(query)
    case .query(let query): .query(query)
    case .sharedFileQuery(let query): .sharedFileQuery(query)
    }
  }

  /// Resets the retry timers after a restart of the coordinator.
  mutating func resetRetries() {
    timer = RetryTimer()
    receiver?.resetRetries()
  }
}

/// Offers one file at a time, until there is a receipt. Of the other files, only the latest is queued.
struct UploadQueue: Sendable {
  private(set) var current: FileOffer?
  private var pending: FileOffer?
  private var timer = RetryTimer()

  mutating func add(_ offer: FileOffer) {
    pending = offer
    if current == nil { advance() }
  }

  mutating func dueOffer(at now: Duration, _ timing: Timing, using random: inout SplitMix64) -> FileOffer? {
    guard let current, now >= timer.nextTry else { return nil }
    timer.didTry(at: now, timing, using: &random)
    return current
  }

  mutating func resetRetries() {
    timer = RetryTimer()
  }

  /// Returns the offer that the receipt confirms, unless it is outdated.
  mutating func acknowledge(_ receipt: Receipt) -> FileOffer? {
    guard let offer = current, offer.attempt == receipt.attempt, offer.file.digest == receipt.digest else { return nil }
    advance()
    return offer
  }

  mutating func advance() {
    current = pending
    pending = nil
    resetRetries()
  }

  mutating func postponeRetry(at now: Duration, _ timing: Timing) {
    timer.nextTry = now + timing.leaseDuration
  }
}
