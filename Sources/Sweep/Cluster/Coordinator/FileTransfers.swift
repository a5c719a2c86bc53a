import Coordination
import Files
import Foundation
import Processes
import Synchronization

/// Executes `FileTask`s: receives checkpoints and weights from workers, and sends them images, pretrained weights and
/// checkpoints. On a background queue, since heartbeats must not wait for large files.
final class FileTransfers: Sendable {
  enum Event: Sendable {
    case input(CoordinatorStateMachine.Input)
    case reply(OutgoingMessage)

    /// Changes that must be stored before any later reply is sent.
    case decided([DurableChange])

    /// The study cannot continue.
    case failed(HeatsweepError)
  }

  /// The state of the transfers. It is used only by jobs on `queue`, which run one at a time.
  private struct State {
    var uploads: [PeerIdentity: PartialFile] = [:]
    var uploadDirectories: Set<String> = []
    var dataInfo: [String: DataInfo] = [:]

    /// Requested training data that are in a file, by digest. They remain readable if the file is deleted.
    var mappedData: [String: Data] = [:]
  }

  /// The suffix of a file that has the name of the data with a digest, for data that stay in the workload's own file.
  private static let nameSuffix = ".name"

  let events: Mailbox<Event>
  private let outputDirectory: OutputDirectory
  private let modelsDirectory: URL
  private let dataDirectory: URL
  private let workload: any Workload
  private let queue = DispatchQueue(label: "files")

  /// The queue for the checks of results, which may take seconds.
  private let resultQueue = DispatchQueue(label: "results")

  private let state = Mutex(State())

  /// The peers whose request is being answered, and since when. Others are ignored, since replies take memory.
  private let pendingPeers = Mutex<[PeerIdentity: ContinuousClock.Instant]>([:])

  private let checkedPeers = Mutex<Set<PeerIdentity>>([])

  init(directory: URL, workload: any Workload) throws {
    modelsDirectory = OutputEntry.models.url(in: directory)
    dataDirectory = OutputEntry.data.url(in: directory)
    outputDirectory = OutputDirectory(directory)
    self.workload = workload
    events = try Mailbox()
  }

  /// The peers whose result is being checked, or whose request has waited for longer than `delay`. A quick reply is no
  /// wait: a stuck download repeats its request forever.
  func peers(waitingLongerThan delay: Duration) -> [PeerIdentity] {
    pendingPeers.withLock { Array($0.filter { $0.value + delay < .now }.keys) } + checkedPeers.withLock { Array($0) }
  }

  func dequeueEvents() -> [Event] {
    let received = events.receiveAll()
    for event in received {
      switch event {
      case .reply(let message): pendingPeers.withLock { $0[message.recipient] = nil }
      case .input(.message(_, let identity, _)): checkedPeers.withLock { _ = $0.remove(identity) }
      case .input, .decided, .failed: break
      }
    }
    return received
  }

  private func path(_ name: String, of trial: StoredTrial) -> String {
    modelsDirectory.appending(path: "\(trial.id)/\(name)").path
  }

  /// Returns the path at which an offered file is stored. Shared files are stored like other data that workers request
  /// by digest.
  private func path(of offer: FileOffer, of trial: StoredTrial) -> String {
    offer.kind == .shared ? dataDirectory.appending(path: offer.file.digest).path : path(offer.file.name, of: trial)
  }

  func remove(_ files: [SharedFile]) {
    for shared in files {
      unlink(dataDirectory.appending(path: shared.file.digest).path)
    }
  }

  /// Results and errors are reported as events.
  func perform(_ task: FileTask, _ trials: [ScheduledTrial]) {
    switch task {
    case .beginUpload(let upload, let identity):
      begin(upload, from: identity, to: path(of: upload.offer, of: trials[upload.offer.attempt.trialNumber].stored))
    case .write(let chunk, let identity):
      run { state in
        // The upload is removed first, since its file is incomplete if appending fails.
        guard let file = state.uploads.removeValue(forKey: identity) else { return }
        try file.append(chunk.payload)
        state.uploads[identity] = file
      }
    case .finishUpload(let upload, let identity):
      finish(upload, from: identity, of: trials[upload.offer.attempt.trialNumber].stored)
    case .cancelUpload(let identity): run { state in state.uploads[identity] = nil }
    // Publishing does not use the queue, since it only renames and removes files.
    case .publish(let files, let trialNumber): reportErrors { try publish(files, of: trials[trialNumber].stored) }
    case .remove(let names, let trialNumber):
      let paths = names.map { path($0, of: trials[trialNumber].stored) }
      run { _ in
        for path in paths {
          unlink(path)
        }
      }
    case .sendChunk(let request, let trialNumber, let identity):
      sendChunk(for: request, of: trials[trialNumber].stored, to: identity)
    case .sendDataInfo(let query, let identity):
      reply(to: identity) { [self] state in .dataInfo(try dataInfo(for: query.name, &state)) }
    case .answerQuery(let query, let trialNumber, let identity):
      reply(to: identity) { [workload, events] _ in
        let answer = try workload.answer(to: query.text, ofTrial: trialNumber)
        if let answer { events.post(.decided(answer.changes)) }
        return .queryResult(QueryResult(query: query.text, payload: answer?.payload ?? Data()))
      }
    }
  }

  private func begin(_ upload: Upload, from identity: PeerIdentity, to path: String) {
    run(upload, from: identity) { [events] state in
      let directory = URL(filePath: path).deletingLastPathComponent()
      try directory.makeDirectory(depth: 2)
      state.uploadDirectories.insert(directory.path)
      let file = try PartialFile(path: path, digest: upload.offer.file.digest, maxSize: upload.offer.file.size)
      state.uploads[identity] = file
      events.post(.input(.uploadOpened(upload, from: identity, offset: file.size)))
    }
  }

  private func finish(_ upload: Upload, from identity: PeerIdentity, of trial: StoredTrial) {
    let path = path(of: upload.offer, of: trial)
    run(upload, from: identity) { [self, events] state in
      // The payload stays on disk: if this process exits before storing the result, the worker sends the result again.
      if var report = upload.result, let payload = try state.uploads.removeValue(forKey: identity)?.contents() {
        report.payload = payload
        report.payloadFile = nil
        if check(report, of: trial, from: identity) { return }
      }
      let isIntact =
        if upload.offer.isInSharedDirectory {
          // The worker has written the file, whose content is verified when it is read.
          (try? FileManager.default.attributesOfItem(atPath: path))?[.size] as? Int == upload.offer.file.size
        } else {
          try state.uploads.removeValue(forKey: identity)?.finish() ?? false
        }
      events.post(.input(.uploadFinished(upload, from: identity, isIntact: isIntact)))
    }
  }

  /// Sends a part of a checkpoint or of training data.
  private func sendChunk(for request: ChunkRequest, of trial: StoredTrial, to identity: PeerIdentity) {
    let checkpoint = trial.checkpoints.first { $0.digest == request.digest }
    let dataPath = "\(OutputEntry.data.rawValue)/\(request.digest)"
    let path = checkpoint.map { "\(OutputEntry.models.rawValue)/\(trial.id)/\($0.name)" } ?? dataPath
    reply(to: identity) { [self] state in
      // A worker continues its download after a restart of the coordinator, without asking for the name again.
      if state.mappedData[request.digest] == nil,
        let name = try? String(contentsOf: outputDirectory.file(dataPath + Self.nameSuffix), encoding: .utf8)
      {
        _ = try dataInfo(for: name, &state)
      }
      if let data = state.mappedData[request.digest], request.offset < data.count {
        return .chunk(ChunkReader.read(request, from: data))
      }
      let file = try? FileHandle(forReadingFrom: outputDirectory.file(path))
      let chunk = file.flatMap { ChunkReader.read(request, from: $0) }
      return chunk.map(CoordinatorMessage.chunk) ?? .fileNotFound(FileNotFound(digest: request.digest))
    }
  }

  /// Gives the output files of an accepted result their published names, before the result is stored: reports and
  /// dashboards look for them as soon as they read the result.
  ///
  /// The output files keep their old names until `FileTask.publish`, since the result is checked again if this process
  /// exits before storing it. That task also publishes the output files on a file system without hard links.
  func link(_ outputFiles: [TrialFile], of trial: StoredTrial) {
    for file in outputFiles {
      // A link cannot replace the file of an earlier result, but a rename can. `publish` removes a leftover link.
      let temporary = path(".\(file.name)", of: trial)
      unlink(temporary)
      guard Foundation.link(path(file.name, of: trial), temporary) == 0 else { continue }
      rename(temporary, path(file.publishedName, of: trial))
    }
  }

  private func publish(_ files: [TrialFile], of trial: StoredTrial) throws {
    for file in files {
      let path = path(file.name, of: trial)
      guard FileManager.default.fileExists(atPath: path) else { continue }
      try DurableFile.rename(path, to: self.path(file.publishedName, of: trial))
    }
    // The names of unpublished output files end in a digest of 64 digits. A rename keeps both names of a linked file.
    let directory = modelsDirectory.appending(path: trial.id).path
    let names = (try? FileManager.default.contentsOfDirectory(atPath: directory)) ?? []
    for name in names where name.split(separator: ".").last?.utf8.count == 64 {
      unlink("\(directory)/\(name)")
    }
  }

  private func dataInfo(for name: String, _ state: inout State) throws -> DataInfo {
    if let info = state.dataInfo[name] { return info }
    // Unknown names are not cached, since workers may send any number of them.
    guard let data = try workload.data(named: name) else { return DataInfo(name: name, digest: nil, size: nil) }
    let digest = blake2b(data.bytes)
    // The file may have been verified hours ago. With a digest of its own, damage would pass the checks of all hosts.
    if let path = data.path, let expected = CacheDirectory.digest(ofEntryAt: URL(filePath: path)), digest != expected {
      throw HeatsweepError(
        "\(path): this file of the cache is damaged; run the study again to replace it", kind: .other)
    }
    let path = dataDirectory.appending(path: digest).path
    try dataDirectory.makeDirectory(depth: 1)
    if data.path != nil {
      state.mappedData[digest] = data.bytes
      try DurableFile.write(Data(name.utf8), to: path + Self.nameSuffix)
    } else {
      try DurableFile.write(data.bytes, to: path)
    }
    let info = DataInfo(name: name, digest: digest, size: data.bytes.count)
    state.dataInfo[name] = info
    return info
  }

  /// Reports back with the result, unless another result of this worker is being checked.
  @discardableResult func check(_ report: ResultReport, of trial: StoredTrial, from identity: PeerIdentity) -> Bool {
    guard checkedPeers.withLock({ $0.insert(identity).inserted }) else { return false }
    resultQueue.async { [self] in
      let checkedReport = checked(report, of: trial)
      events.post(.input(.message(.result(checkedReport), from: identity)))
    }
    return true
  }

  func checked(_ report: ResultReport, of trial: StoredTrial) -> ResultReport {
    // Once a result is accepted, files of other results are not stored.
    let hasFiles = trial.resultDigest == nil && report.outputFiles.allSatisfy(trial.outputFiles.contains)
    var report = report
    report.rejectionReason = workload.rejectionReason(
      of: report, files: hasFiles ? modelsDirectory.appending(path: trial.id) : nil)
    return report
  }

  /// Waits for all operations. Once the study is complete, removes the parts of interrupted uploads.
  func finish(isComplete: Bool) {
    queue.sync {}
    guard isComplete else { return }
    state.withLock { state in
      state.uploads = [:]
      for directory in state.uploadDirectories {
        PartialFile.removeInterrupted(in: directory, keeping: 0)
      }
    }
  }

  private func reply(
    to identity: PeerIdentity, _ makeReply: @escaping @Sendable (inout State) throws -> CoordinatorMessage
  ) {
    guard pendingPeers.withLock({ $0[identity] == nil }) else { return }
    pendingPeers.withLock { $0[identity] = .now }
    run { [self] state in
      do {
        events.post(.reply(OutgoingMessage(try makeReply(&state), to: identity)))
      } catch {
        pendingPeers.withLock { $0[identity] = nil }
        throw error
      }
    }
  }

  /// Runs a job for an upload. If the job fails, the upload is reported as not intact, and the worker offers the file
  /// again.
  private func run(
    _ upload: Upload, from identity: PeerIdentity, _ job: @escaping @Sendable (inout State) throws -> Void
  ) {
    run { [events] state in
      do {
        try job(&state)
      } catch {
        events.post(.input(.uploadFinished(upload, from: identity, isIntact: false)))
        throw error
      }
    }
  }

  private func run(_ job: @escaping @Sendable (inout State) throws -> Void) {
    queue.async { [self] in
      state.withLock { state in
        reportErrors { try job(&state) }
      }
    }
  }

  private func reportErrors(_ work: () throws -> Void) {
    do {
      try work()
    } catch {
      events.post(.failed(HeatsweepError(error, at: modelsDirectory.path)))
    }
  }
}
