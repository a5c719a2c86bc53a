import Coordination
import Files
import Foundation
import Logging
import Processes
import Synchronization

/// The connection between a `TrialRunner` and the cluster during a trial. The runner has its own thread, so that
/// heartbeats continue during training.
package final class TrialSession: Sendable {
  /// A call of the worker's state machine with the current time, posted to the worker's thread.
  typealias StateMachineCall = @Sendable (inout WorkerStateMachine, Duration) -> [WorkerAction]

  private struct State {
    var responses: [WorkerAction] = []
    var checkpoints: Set<String> = []

    /// The payload of the result, which is kept until the coordinator acknowledges it.
    var resultPayload: Data?

    var isCancelled = false
    var isDiskFull = false

    /// The path of the latest shared file that the trainer has computed.
    var sharedFilePath = ""
  }

  /// The existing directory that contains the trial's checkpoints.
  package let directory: URL

  /// The existing directory that contains the files of the result. Each attempt has its own.
  package let stagingDirectory: URL

  private let assignment: Assignment
  private let fingerprint: String
  private let cache: CacheDirectory?

  /// The coordinator's directory if this worker shares it, so that files need not be sent.
  private let sharedDirectory: OutputDirectory?

  private var usesSharedDirectory: Bool { sharedDirectory != nil }

  private let stateMachineCalls: Mailbox<StateMachineCall>
  private let logger: Logger
  private let state = Mutex(State())

  /// A semaphore that is signaled for each response, and once for a cancellation.
  private let responseSemaphore = DispatchSemaphore(value: 0)

  init(
    _ assignment: Assignment, of study: Welcome, options: WorkerOptions, stateMachineCalls: Mailbox<StateMachineCall>,
    log: Logger
  ) {
    self.assignment = assignment
    fingerprint = study.fingerprint
    cache = options.cache
    logger = log
    self.stateMachineCalls = stateMachineCalls
    let isShared = options.directory == nil && SharedDirectory.isShared(path: study.directory, nonce: study.nonce)
    sharedDirectory = isShared ? OutputDirectory(URL(filePath: study.directory)) : nil
    let modelsDirectory =
      isShared ? OutputEntry.models.url(in: URL(filePath: study.directory)) : options.modelsDirectory(of: study)
    directory = modelsDirectory.appending(path: assignment.trialID)
    // The directory is named like a temporary file, so that `TemporaryFile.removeAll` removes it after a crash.
    stagingDirectory = URL(filePath: TemporaryFile.path(for: directory.appending(path: "outputFiles").path))
  }

  package var trialNumber: Int { assignment.attempt.trialNumber }

  package var trialID: String { assignment.trialID }

  package var payload: Data { assignment.payload }

  /// The number of the attempt, from 1. Results must not depend on this number.
  package var attemptNumber: Int { assignment.attempt.number }

  // MARK: API for trial runners

  /// Whether the trial was cancelled. It must be checked at least once per second. If `true`, the runner saves a
  /// checkpoint and throws `CancellationError`.
  package var isCancelled: Bool { state.withLock { $0.isCancelled } }

  /// Reports the progress; see `ProgressReport`.
  package func report(fraction: Double, description: String, setupFraction: Double? = nil) {
    stateMachineCalls.post { [attempt = assignment.attempt] stateMachine, now in
      stateMachine.didProgress(
        attempt, fraction: fraction, description: description, setupFraction: setupFraction, at: now)
    }
  }

  /// Reports the next epochs, without waiting. A resumed trial begins with those of its checkpoint.
  package func report(_ epochs: [ReportedEpoch]) {
    stateMachineCalls.post { [attempt = assignment.attempt] in $0.didFinishEpochs(epochs, of: attempt, at: $1) }
  }

  /// Adds a line to the trial's log, which the coordinator keeps, and to the worker's own one.
  package func log(_ line: String) {
    log(line, isAboutMachine: false)
  }

  /// Logs a problem of this machine, which the study shows, too.
  package func warnAboutMachine(_ line: String) {
    log("warning: \(line)", isAboutMachine: true)
  }

  private func log(_ line: String, isAboutMachine: Bool) {
    logger.info("\(line)")
    stateMachineCalls.post { [attempt = assignment.attempt] stateMachine, _ in
      stateMachine.didLog(attempt, text: line, isAboutMachine: isAboutMachine)
    }
  }

  /// The exchange of files with other hosts; `nil` if this host computes all files for itself.
  package var fileExchange: (any FileExchange)? { assignment.sharesFiles ? self : nil }

  /// Offers a checkpoint to the coordinator. The caller must not change the file afterwards, and must keep the two
  /// latest checkpoints, from which other machines may resume.
  /// - Parameter name: begins with `checkpoint`; the coordinator takes no others.
  package func didSaveCheckpoint(_ name: String) throws {
    state.withLock { _ = $0.checkpoints.insert(name) }
    let offer = offer(try file(name, in: directory), .checkpoint)
    stateMachineCalls.post { $0.didSaveFile(offer, at: $1) }
  }

  /// Waits for the answer of `Workload.answer(to:ofTrial:)`. Throws `WorkerFault` for unknown queries.
  package func query(_ query: String) throws -> Data {
    stateMachineCalls.post { $0.request(.query(Query(text: query)), at: $1) }
    guard case .queryResult(let result) = try nextResponse(), !result.payload.isEmpty else {
      throw WorkerFault(
        "the coordinator does not know the query '\(query)'; install the same build of heatsweep on both")
    }
    return result.payload
  }

  /// The coordinator's data with this name, such as images or pretrained weights; `nil` if the worker shares the
  /// coordinator's directory, and therefore reads the same files.
  package func remoteData(_ name: String) throws -> RemoteData? {
    usesSharedDirectory ? nil : try data(named: name)
  }

  /// The coordinator's data with this name, also for a worker that shares its directory.
  package func data(named name: String) throws -> RemoteData {
    stateMachineCalls.post { $0.request(.dataQuery(DataQuery(name: name)), at: $1) }
    guard case .dataInfo(let info) = try nextResponse(), let digest = info.digest, let size = info.size else {
      throw WorkerFault("the coordinator has no data named '\(name)'; install the same build of heatsweep on both")
    }
    var data = RemoteData(digest: digest, size: size) { [self] offset, receive in
      logger.info("downloading \(size - offset) bytes of \(name)")
      var position = offset
      try fetch(digest, size: size, from: offset) { part in
        receive(part)
        // Without progress, the trial would count as failed after a while.
        let previousPercent = 100 * position / size
        position += part.count
        let percent = 100 * position / size
        guard percent > previousPercent else { return }
        report(fraction: 0, description: "Receiving data: \(percent) %", setupFraction: Double(percent) / 100)
      }
    }
    data.cache = cache
    data.progress = reportSetup
    return data
  }

  /// Reports a step before the training, such as a wait for images. Throws `CancellationError` to end that step.
  package func reportSetup(_ line: String) throws {
    if isCancelled { throw CancellationError() }
    report(fraction: 0, description: line, setupFraction: 0)
  }

  // MARK: Called by the worker

  var isDiskFull: Bool { state.withLock { $0.isDiskFull } }

  var resultPayload: Data? { state.withLock { $0.resultPayload } }

  func path(of offer: FileOffer) -> String {
    offer.kind == .shared ? state.withLock(\.sharedFilePath) : directory.appending(path: offer.file.name).path
  }

  func cancel() {
    state.withLock { $0.isCancelled = true }
    responseSemaphore.signal()
  }

  func deliver(_ response: WorkerAction) {
    state.withLock { $0.responses.append(response) }
    responseSemaphore.signal()
  }

  func deleteResult() {
    state.withLock { $0.resultPayload = nil }
    FaultPoint.resultAcknowledged.hit()
    // The result is removed first, so that it does not remain without its files if the process is killed here.
    PendingResultFile.remove(from: directory)
    if usesSharedDirectory {
      for name in state.withLock({ $0.checkpoints }) {
        unlink(directory.appending(path: name).path)
      }
    } else {
      try? FileManager.default.removeItem(at: directory)
    }
    FaultPoint.resultRemoved.hit()
  }

  func start(_ runner: any TrialRunner, crashLog: CrashLog?) {
    let thread = Thread { [self] in
      crashLog?.storeReport(CrashReport(attempt: assignment.attempt, fingerprint: fingerprint, reason: ""))
      let finalCall = train(runner)
      crashLog?.storeReport(nil)
      stateMachineCalls.post(finalCall)
    }
    thread.name = "trainer"
    // The default size follows `ulimit -s`, which differs between machines and batch systems.
    thread.stackSize = 64 << 20
    thread.start()
  }

  // MARK: On the trainer's thread

  private func train(_ runner: any TrialRunner) -> StateMachineCall {
    let attempt = assignment.attempt
    defer { try? FileManager.default.removeItem(at: stagingDirectory) }
    do {
      let result = try loadOrComputeResult(with: runner)
      logger.info("finished trial \(trialNumber)")
      let outputFiles = result.outputFiles.map { offer($0, .outputFile) }
      let report = result.report(for: attempt)
      state.withLock { $0.resultPayload = report.payload }
      let message = report.replacingLargePayload(digest: blake2b)
      return { $0.didFinish(message, outputFiles: outputFiles, at: $1) }
    } catch is CancellationError {
      logger.info("stopped trial \(trialNumber)")
      return { $0.didStop(attempt, at: $1) }
    } catch {
      let isFull = error.isDiskFull
      state.withLock { $0.isDiskFull = isFull }
      let reason = isFull ? HeatsweepError.diskFull(at: directory.path).description : "\(error)"
      let cause: FailureReport.Cause = isFull || error is WorkerFault ? .worker : .trial
      logger.error("trial \(trialNumber) failed: \(reason)")
      return { $0.didFail(attempt, cause: cause, reason: reason, at: $1) }
    }
  }

  /// The pending result of an earlier process or, after training, a new one. Durable on return.
  private func loadOrComputeResult(with runner: any TrialRunner) throws -> PendingResultFile {
    if let sharedDirectory { _ = try sharedDirectory.file("\(OutputEntry.models.rawValue)/\(trialID)") }
    // If an earlier attempt is still running in this directory, it loses its temporary files and fails. That is
    // harmless, since this attempt replaces it.
    TemporaryFile.removeAll(in: directory)
    do {
      try stagingDirectory.makeDirectory(depth: usesSharedDirectory ? 3 : 0)
    } catch {
      throw WorkerFault("\(error)")
    }
    if let existing = PendingResultFile.read(from: directory, fingerprint: fingerprint, trialID: trialID),
      existing.outputFiles.allSatisfy({ (try? file($0.name, in: directory)) == $0 })
    {
      return existing
    }
    if !usesSharedDirectory { try fetchCheckpoint() }
    let outcome = try runner.run(self)
    guard outcome.payload.count <= MessageLimits.payloadSize else {
      throw HeatsweepError(
        "the result is too large: \(outcome.payload.count) bytes, at most \(MessageLimits.payloadSize) are allowed")
    }
    let result = PendingResultFile(
      fingerprint: fingerprint, trialID: trialID, outcome: outcome,
      outputFiles: try outcome.outputFiles.map(storeOutputFile))
    try result.write(to: directory)
    FaultPoint.resultSaved.hit()
    return result
  }

  private func storeOutputFile(_ name: String) throws -> TrialFile {
    let source = try file(name, in: stagingDirectory)
    let file = TrialFile.outputFile(name, digest: source.digest, size: source.size)
    try DurableFile.rename(stagingDirectory.appending(path: name).path, to: directory.appending(path: file.name).path)
    return file
  }

  private func file(_ name: String, in directory: URL) throws -> TrialFile {
    let bytes = try Data(contentsOf: directory.appending(path: name), options: .mappedIfSafe)
    return TrialFile(name: name, digest: blake2b(bytes), size: bytes.count)
  }

  private func offer(_ file: TrialFile, _ kind: FileOffer.Kind) -> FileOffer {
    FileOffer(attempt: assignment.attempt, file: file, kind: kind, isInSharedDirectory: usesSharedDirectory)
  }

  private func fetchCheckpoint() throws {
    for file in assignment.checkpoints {
      let path = directory.appending(path: file.name).path
      if (try? self.file(file.name, in: directory)) == file { return }
      let partial = try PartialFile(path: path, digest: file.digest, maxSize: file.size)
      try fetch(file.digest, size: file.size, from: partial.size) { try partial.append($0) }
      // If the checkpoint is damaged or missing, tries the previous one.
      if try partial.finish() { return }
      warnAboutMachine("\(file.name) of \(trialID) is damaged or missing on the coordinator; continuing without it")
    }
  }

  /// Passes the chunks of a file to `receive`. Does nothing if the coordinator does not have the file.
  private func fetch(_ digest: String, size: Int, from offset: Int, _ receive: (Data) throws -> Void) throws {
    guard offset < size else { return }
    stateMachineCalls.post { $0.request(.file(digest: digest, size: size), from: offset, at: $1) }
    // The last response is `downloaded` or `fileNotFound`.
    while case .receivedChunk(let chunk) = try nextResponse() {
      try receive(chunk.payload)
    }
  }

  private func nextResponse() throws -> WorkerAction {
    // After a cancellation, there may be no more signals to wait for.
    if !isCancelled { responseSemaphore.wait() }
    return try state.withLock { state in
      guard !state.isCancelled else { throw CancellationError() }
      return state.responses.removeFirst()
    }
  }
}

extension TrialSession: FileExchange {
  package func nextStep(toGet keys: [String]) throws -> FileExchangeStep {
    let query = SharedFileQuery(keys: Array(keys.prefix(SharedFileQuery.maxKeys)))
    stateMachineCalls.post { $0.request(.sharedFileQuery(query), at: $1) }
    guard case .sharedFileAdvice(let advice) = try nextResponse() else { return .computeAlone }
    return switch advice {
    case .compute(let key): .compute(key: key)
    case .download(let file): .download(key: file.name, digest: file.digest, size: file.size)
    case .wait: .wait
    case .computeAlone: .computeAlone
    }
  }

  package func publish(fileAt path: String, key: String) throws {
    // If the file was removed from its cache, another worker computes it.
    guard let bytes = try? Data(contentsOf: URL(filePath: path), options: .mappedIfSafe) else { return }
    state.withLock { $0.sharedFilePath = path }
    let file = TrialFile(name: key, digest: blake2b(bytes), size: bytes.count)
    let offer = FileOffer(attempt: assignment.attempt, file: file, kind: .shared, isInSharedDirectory: false)
    stateMachineCalls.post { $0.didSaveFile(offer, at: $1) }
    _ = try nextResponse()
  }

  package func download(digest: String, size: Int, _ receive: (Data) throws -> Void) throws -> Bool {
    var hash = BLAKE2b()
    try fetch(digest, size: size, from: 0) { chunk in
      hash.update(chunk)
      try receive(chunk)
    }
    return hash.hexDigest == digest
  }
}

/// A result that the coordinator has not acknowledged. A later process can deliver it without training again.
package struct PendingResultFile: Codable, Equatable {
  package let digest: String
  private let kind: ResultKind
  let outputFiles: [TrialFile]
  private let payload: Data

  /// The digest by which a damaged payload is detected, and a file of another study or trial.
  private let checksum: String

  package init(fingerprint: String, trialID: String, outcome: TrialOutcome, outputFiles: [TrialFile] = []) {
    digest = sha256(outcome.reproducible)
    kind = outcome.kind
    self.outputFiles = outputFiles
    payload = outcome.payload
    checksum = Self.checksum(fingerprint, trialID, payload)
  }

  private static func checksum(_ fingerprint: String, _ trialID: String, _ payload: Data) -> String {
    sha256(Data("\(fingerprint) \(trialID) ".utf8) + payload)
  }

  private static func path(_ directory: URL) -> String {
    directory.appending(path: "result.pending").path
  }

  package func write(to directory: URL) throws {
    try DurableFile.write(try JSONEncoder().encode(self), to: Self.path(directory))
  }

  package static func read(from directory: URL, fingerprint: String, trialID: String) -> PendingResultFile? {
    guard let bytes = FileManager.default.contents(atPath: path(directory)),
      let file = try? JSONDecoder().decode(PendingResultFile.self, from: bytes),
      file.checksum == checksum(fingerprint, trialID, file.payload)
    else { return nil }
    return file
  }

  package static func remove(from directory: URL) {
    unlink(path(directory))
  }

  /// The worker's state machine sets the request number.
  func report(for attempt: TrialAttempt) -> ResultReport {
    ResultReport(
      attempt: attempt, requestNumber: 0, digest: digest, kind: kind, outputFiles: outputFiles, payload: payload)
  }
}
