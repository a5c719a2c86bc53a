import Coordination
import Foundation
import Testing

/// File transfers between the state machines of a worker and a coordinator.
struct FileTransferTests {
  private let a = PeerIdentity("a")
  private let b = PeerIdentity("b")
  private let attempt = TrialAttempt(trialNumber: 0, number: 1)

  private func file(_ letter: Character, size: Int = 10) -> TrialFile {
    TrialFile(name: "checkpoint-\(letter)", digest: String(repeating: letter, count: 64), size: size)
  }

  private func outputFile(_ letter: Character) -> TrialFile {
    .outputFile("weights", digest: String(repeating: letter, count: 64), size: 10)
  }

  private func offer(
    _ file: TrialFile, attempt: Int = 1, kind: FileOffer.Kind = .checkpoint, isInSharedDirectory: Bool = false
  )
    -> WorkerMessage
  {
    .fileOffer(
      FileOffer(
        attempt: TrialAttempt(trialNumber: 0, number: attempt), file: file, kind: kind,
        isInSharedDirectory: isInSharedDirectory))
  }

  private func chunk(_ file: TrialFile, _ offset: Int, _ count: Int) -> WorkerMessage {
    .chunk(FileChunk(digest: file.digest, offset: offset, payload: Data(repeating: 1, count: count)))
  }

  private func hello(_ name: String) -> WorkerMessage {
    .hello(
      Hello(
        build: "b", threads: 1, name: name, host: "h", pid: 1,
        status: WorkerStatus(requestNumber: 1, attempt: nil)))
  }

  /// A coordinator whose only trial is leased to `a`.
  private func coordinator(_ configuration: CoordinatorStateMachine.Configuration? = nil) -> CoordinatorStateMachine {
    let welcome = Welcome(generation: 1, study: "s", fingerprint: "f", host: "h", directory: "/")
    var machine = CoordinatorStateMachine(
      trials: [StoredTrial(PlannedTrial(number: 0, id: "t0", payload: Data()))],
      configuration: configuration ?? .init(welcome: welcome, build: "b"), timing: Timing(), reattachmentTimeout: .zero)
    _ = machine.receive(hello("a"), from: a, at: .zero)
    _ = machine.receive(.heartbeat(WorkerStatus(requestNumber: 1, attempt: nil)), from: a, at: .zero)
    return machine
  }

  private func requestsChunk(_ actions: CoordinatorActions, at offset: Int) -> Bool {
    chunkRequest(actions)?.offset == offset
  }

  private func chunkRequest(_ actions: CoordinatorActions) -> ChunkRequest? {
    actions.messages.compactMap {
      if case .chunkRequest(let request) = $0.message {
        request
      } else {
        nil
      }
    }.first
  }

  private func finishedUpload(_ actions: CoordinatorActions) throws -> Upload {
    try #require(
      actions.fileTasks.compactMap {
        if case .finishUpload(let file, _) = $0 {
          file
        } else {
          nil
        }
      }.first, "\(actions)"
    )
  }

  private func receipt(_ actions: CoordinatorActions) -> Receipt.Status? {
    actions.messages.compactMap {
      if case .receipt(let receipt) = $0.message {
        receipt.status
      } else {
        nil
      }
    }.first
  }

  /// Uploads a complete checkpoint.
  private func upload(_ file: TrialFile, _ machine: inout CoordinatorStateMachine) throws -> CoordinatorActions {
    _ = machine.receive(offer(file), from: a, at: .zero)
    let actions = machine.receive(chunk(file, 0, file.size), from: a, at: .zero)
    return machine.uploadFinished(try finishedUpload(actions), from: a, isIntact: true)
  }

  @Test func `chunks are requested one by one and the receipt is sent after the file is stored`() throws {
    var machine = coordinator()
    let file = file("1")
    let begun = machine.receive(offer(file), from: a, at: .zero)
    #expect(requestsChunk(begun, at: 0))
    #expect(requestsChunk(machine.receive(chunk(file, 0, 4), from: a, at: .zero), at: 4))
    let complete = machine.receive(chunk(file, 4, 6), from: a, at: .zero)
    #expect(receipt(complete) == nil)
    let stored = machine.uploadFinished(try finishedUpload(complete), from: a, isIntact: true)
    #expect(stored.changes == [.fileStored(attempt, file, .checkpoint)])
    #expect(receipt(stored) == .stored)
    // Repeated because the receipt was lost.
    #expect(receipt(machine.receive(offer(file), from: a, at: .zero)) == .stored)
  }

  @Test func `chunks out of order are ignored`() {
    var machine = coordinator()
    let file = file("1")
    _ = machine.receive(offer(file), from: a, at: .zero)
    _ = machine.receive(chunk(file, 0, 4), from: a, at: .zero)
    for invalid in [chunk(file, 0, 4), chunk(file, 8, 2), chunk(file, 4, 7), chunk(self.file("2"), 4, 2)] {
      #expect(machine.receive(invalid, from: a, at: .zero).isEmpty)
    }
    // Chunks without an upload are ignored as well.
    _ = machine.receive(hello("b"), from: b, at: .zero)
    #expect(machine.receive(chunk(file, 4, 2), from: b, at: .zero).isEmpty)
  }

  @Test func `lost chunk is requested again`() {
    var machine = coordinator()
    _ = machine.receive(offer(file("1")), from: a, at: .zero)
    #expect(!requestsChunk(machine.tick(at: .seconds(4)), at: 0))
    #expect(requestsChunk(machine.tick(at: .seconds(5)), at: 0))
  }

  @Test func `chunks take about a second on any connection`() throws {
    for bytesPerSecond in [1000.0, 8000, 100_000, 1e8] {
      var machine = coordinator()
      let file = file("1", size: 10_000_000)
      var request = try #require(chunkRequest(machine.receive(offer(file), from: a, at: .zero)))
      var now = Duration.zero
      var sizes: [Int] = []
      for _ in 0..<12 {
        sizes.append(request.size)
        now += .seconds(Double(request.size) / bytesPerSecond)
        let next = machine.receive(chunk(file, request.offset, request.size), from: a, at: now)
        request = try #require(chunkRequest(next))
      }
      let expected = min(max(Int(bytesPerSecond), 1024), MessageLimits.chunkSize)
      #expect(abs(request.size - expected) <= expected / 10, "\(bytesPerSecond) bytes per second: \(sizes)")
      // The first one must arrive before the lease expires, even on the slowest connection.
      #expect(Double(sizes[0]) / bytesPerSecond < 30)
    }
  }

  @Test func `interrupted upload continues where it stopped`() throws {
    var machine = coordinator()
    let file = file("1")
    _ = machine.receive(offer(file), from: a, at: .zero)
    _ = machine.receive(chunk(file, 0, 4), from: a, at: .zero)
    for second in 1...31 {
      _ = machine.tick(at: .seconds(second))
    }
    #expect(machine.workers.isEmpty)
    _ = machine.receive(hello("a"), from: a, at: .seconds(32))
    _ = machine.receive(
      .heartbeat(WorkerStatus(requestNumber: 1, attempt: attempt)), from: a, at: .seconds(32))
    let begun = machine.step(.message(offer(file), from: a), at: .seconds(32))
    guard case .beginUpload(let upload, _) = begun.fileTasks.first else {
      Issue.record("the upload does not begin: \(begun)")
      return
    }
    // The file on the disk contains the first chunk.
    #expect(requestsChunk(machine.step(.uploadOpened(upload, from: a, offset: 4), at: .seconds(32)), at: 4))
    // A file that was received completely, but not recorded, is finished at once.
    var complete = coordinator()
    let tasks = complete.step(.message(offer(file), from: a), at: .zero).fileTasks
    #expect(tasks.count == 1)
    #expect(throws: Never.self) {
      try finishedUpload(complete.step(.uploadOpened(upload, from: a, offset: file.size), at: .zero))
    }
  }

  @Test func `transferred chunks count as progress of the trial`() throws {
    for isUpload in [true, false] {
      var machine = coordinator()
      _ = machine.receive(.heartbeat(WorkerStatus(requestNumber: 1, attempt: attempt)), from: a, at: .zero)
      let file = file("1", size: 2000)
      _ = machine.receive(offer(file), from: a, at: .zero)

      func transfer(_ number: Int) -> WorkerMessage {
        isUpload ? chunk(file, number, 1) : .chunkRequest(ChunkRequest(digest: file.digest, offset: number))
      }

      // For longer than a trial may go without progress.
      for number in 0..<1000 {
        _ = machine.receive(transfer(number), from: a, at: .seconds(3 * number))
        #expect(machine.tick(at: .seconds(3 * number)).changes.isEmpty)
      }
      // Repeating the same chunk is no progress.
      var hasFailed = false
      for number in 1000..<1700 {
        _ = machine.receive(transfer(999), from: a, at: .seconds(3 * number))
        hasFailed = hasFailed || machine.tick(at: .seconds(3 * number)).failure != nil
      }
      #expect(hasFailed)
    }
  }

  @Test func `file that is larger than the trial can produce is not received`() {
    let welcome = Welcome(generation: 1, study: "s", fingerprint: "f", host: "h", directory: "/")
    var configuration = CoordinatorStateMachine.Configuration(welcome: welcome, build: "b")
    configuration.maxFileSize = { $1 == .checkpoint ? 30 : 10 }
    var machine = coordinator(configuration)
    #expect(requestsChunk(machine.receive(offer(file("1", size: 30)), from: a, at: .zero), at: 0))
    let actions = machine.receive(offer(file("1", size: 31)), from: a, at: .zero)
    #expect(receipt(actions) == .notNeeded)
    #expect(actions.messages.contains { if case .notice = $0.message { true } else { false } })
    let warning = "warning: refused a checkpoint of t0 from a: it has 31 bytes, but the trial can produce at most 30"
    #expect(actions.events == [.notice(warning)])
    #expect(machine.receive(offer(file("2", size: 32)), from: a, at: .zero).events == [], "one warning per trial")
  }

  @Test func `user is warned of a file with an invalid name`() {
    var machine = coordinator()
    let actions = machine.receive(offer(outputFile("1"), kind: .checkpoint), from: a, at: .zero)
    #expect(actions.events == [.notice("warning: refused a checkpoint of t0 from a: its name is invalid")])
  }

  @Test func `user is warned of a result of an attempt that is not valid`() {
    var machine = coordinator()
    let report = ResultReport(
      attempt: TrialAttempt(trialNumber: 0, number: 2), requestNumber: 1, digest: "d", kind: .done,
      payload: Data())
    let actions = machine.receive(.result(report), from: a, at: .zero)
    #expect(actions.events == [.notice("warning: refused a result of t0 from a: its attempt is no longer valid")])
  }

  private func largeResult(_ digest: String = "d") -> ResultReport {
    ResultReport(
      attempt: attempt, requestNumber: 1, digest: digest, kind: .done, payload: Data(count: 100_000)
    ).replacingLargePayload { _ in String(repeating: "e", count: 64) }
  }

  @Test func `large payload of a result is requested in chunks`() throws {
    var machine = coordinator()
    let announcement = largeResult()
    let payload = try #require(announcement.payloadFile)
    #expect(announcement.payload.isEmpty && payload.size == 100_000)
    #expect(requestsChunk(machine.receive(.result(announcement), from: a, at: .zero), at: 0))
    #expect(machine.receive(.result(announcement), from: a, at: .zero).isEmpty, "a repeated announcement")
    let complete = machine.receive(chunk(payload, 0, payload.size), from: a, at: .zero)
    #expect(complete.changes.isEmpty)
    #expect(try finishedUpload(complete).result == announcement)
    var report = announcement
    report.payload = Data(count: 100_000)
    report.payloadFile = nil
    #expect(machine.receive(.result(report), from: a, at: .zero).changes == [.accepted(report, worker: "a")])
    // The same result of another worker needs no payload.
    let repeated = machine.receive(.result(announcement), from: a, at: .zero)
    #expect(repeated.fileTasks.isEmpty && status(repeated) == .duplicate && !repeated.hasDuplicate)
    #expect(requestsChunk(machine.receive(.result(largeResult("other")), from: a, at: .zero), at: 0))
  }

  @Test func `two checkpoints are kept, and older ones are removed after the latest is stored`() throws {
    var machine = coordinator()
    _ = try upload(file("1"), &machine)
    let second = try upload(file("2"), &machine)
    #expect(second.fileTasks.isEmpty)
    let third = try upload(file("3"), &machine)
    #expect(third.changes == [.fileStored(attempt, file("3"), .checkpoint)])
    #expect(third.fileTasks == [.remove(["checkpoint-1"], trial: 0)])
    #expect(machine.trials[0].stored.checkpoints == [file("3"), file("2")])
  }

  @Test func `assignment lists the checkpoints to resume from`() throws {
    var machine = coordinator()
    _ = try upload(file("1"), &machine)
    _ = machine.receive(.bye(Reason("r")), from: a, at: .zero)
    _ = machine.receive(hello("b"), from: b, at: .zero)
    let actions = machine.receive(.heartbeat(WorkerStatus(requestNumber: 1, attempt: nil)), from: b, at: .zero)
    let assignment = actions.messages.compactMap {
      if case .assign(let assignment) = $0.message {
        assignment
      } else {
        nil
      }
    }.first
    #expect(assignment?.checkpoints == [file("1")])
    let request = ChunkRequest(digest: file("1").digest, offset: 0)
    #expect(
      machine.receive(.chunkRequest(request), from: b, at: .zero).fileTasks == [.sendChunk(request, trial: 0, to: b)])
  }

  @Test func `damaged upload is discarded and requested again`() throws {
    var machine = coordinator()
    _ = machine.receive(offer(file("1")), from: a, at: .zero)
    let complete = machine.receive(chunk(file("1"), 0, 10), from: a, at: .zero)
    let actions = machine.uploadFinished(try finishedUpload(complete), from: a, isIntact: false)
    let warning = "warning: refused a checkpoint of t0 from a: it has not arrived intact; the worker sends it again"
    #expect(actions.events == [.notice(warning)] && actions.changes.isEmpty && receipt(actions) == nil)
    #expect(machine.trials[0].stored.checkpoints.isEmpty)
    #expect(requestsChunk(machine.receive(offer(file("1")), from: a, at: .zero), at: 0))
  }

  @Test func `checkpoint is recorded even if its worker has started another upload`() throws {
    var machine = coordinator()
    _ = machine.receive(offer(file("1")), from: a, at: .zero)
    let upload = try finishedUpload(machine.receive(chunk(file("1"), 0, 10), from: a, at: .zero))
    _ = machine.receive(offer(file("2")), from: a, at: .zero)
    let actions = machine.uploadFinished(upload, from: a, isIntact: true)
    #expect(actions == CoordinatorActions(changes: [.fileStored(attempt, file("1"), .checkpoint)]))
    #expect(machine.trials[0].stored.checkpoints == [file("1")])
  }

  @Test func `checkpoint that is stored after its trial is done is removed`() throws {
    var machine = coordinator()
    _ = machine.receive(offer(file("1")), from: a, at: .zero)
    let upload = try finishedUpload(machine.receive(chunk(file("1"), 0, 10), from: a, at: .zero))
    let report = ResultReport(attempt: attempt, requestNumber: 1, digest: "d", kind: .done, payload: Data())
    _ = machine.receive(.result(report), from: a, at: .zero)
    #expect(
      machine.uploadFinished(upload, from: a, isIntact: true)
        == CoordinatorActions(fileTasks: [.remove(["checkpoint-1"], trial: 0)]))
  }

  @Test func `checkpoint of an earlier attempt is rejected`() throws {
    var machine = coordinator()
    _ = machine.receive(offer(file("1")), from: a, at: .zero)
    for second in 1...31 {
      _ = machine.tick(at: .seconds(second))
    }
    _ = machine.receive(hello("b"), from: b, at: .seconds(31))
    _ = machine.receive(.heartbeat(WorkerStatus(requestNumber: 1, attempt: nil)), from: b, at: .seconds(31))
    #expect(machine.trials[0].stored.attempts == 2)
    _ = machine.receive(hello("a"), from: a, at: .seconds(32))
    #expect(receipt(machine.receive(offer(file("1")), from: a, at: .seconds(32))) == .notNeeded)
    // Output files are needed until a result is accepted, whichever attempt they are from.
    let outputFile = offer(outputFile("2"), kind: .outputFile)
    #expect(requestsChunk(machine.receive(outputFile, from: a, at: .seconds(32)), at: 0))
  }

  @Test func `checkpoints are removed once a result is accepted`() throws {
    var machine = coordinator()
    _ = try upload(file("1"), &machine)
    let report = ResultReport(attempt: attempt, requestNumber: 1, digest: "d", kind: .done, payload: Data())
    let actions = machine.receive(.result(report), from: a, at: .zero)
    #expect(actions.changes == [.accepted(report, worker: "a")])
    #expect(actions.fileTasks == [.remove(["checkpoint-1"], trial: 0)])
    #expect(receipt(machine.receive(offer(file("2")), from: a, at: .zero)) == .notNeeded)
  }

  @Test func `upload of a lost worker is discarded`() {
    var machine = coordinator()
    _ = machine.receive(offer(file("1")), from: a, at: .zero)
    let actions = (1...31).map { machine.tick(at: .seconds($0)) }.combined
    #expect(actions.fileTasks.contains { if case .cancelUpload = $0 { true } else { false } })
    #expect(machine.workers.isEmpty)
  }

  // MARK: Worker

  private func worker(_ checkpoints: [TrialFile] = []) -> WorkerStateMachine {
    var machine = WorkerStateMachine(
      profile: .init(build: "b", threads: 1, name: "a", host: "h", pid: 1), timing: Timing(),
      seed: 1, now: .zero)
    let welcome = Welcome(generation: 1, study: "s", fingerprint: "f", host: "h", directory: "/")
    _ = machine.receive(.welcome(welcome), at: .zero)
    let assignment = Assignment(
      attempt: attempt, requestNumber: 1, trialID: "t0", checkpoints: checkpoints, payload: Data())
    _ = machine.receive(.assign(assignment), at: .zero)
    return machine
  }

  private func localOffer(_ file: TrialFile, _ kind: FileOffer.Kind = .checkpoint) -> FileOffer {
    FileOffer(attempt: attempt, file: file, kind: kind, isInSharedDirectory: false)
  }

  private func receipt(for file: TrialFile) -> CoordinatorMessage {
    .receipt(Receipt(attempt: attempt, digest: file.digest, status: .stored))
  }

  @Test func `only the latest checkpoint is queued`() {
    var machine = worker()
    let first = localOffer(file("1"))
    let second = localOffer(file("2"))
    let third = localOffer(file("3"))
    #expect(machine.didSaveFile(first, at: .zero) == [.send(.fileOffer(first))])
    #expect(machine.didSaveFile(second, at: .zero).isEmpty)
    #expect(machine.didSaveFile(third, at: .zero).isEmpty)
    #expect(machine.receive(receipt(for: first.file), at: .zero) == [.send(.fileOffer(third))])
  }

  @Test func `result is sent after its output files`() {
    var machine = worker()
    let outputFile = localOffer(outputFile("1"), .outputFile)
    let report = ResultReport(attempt: attempt, requestNumber: 1, digest: "d", kind: .done, payload: Data())
    #expect(machine.didFinish(report, outputFiles: [outputFile], at: .zero) == [.send(.fileOffer(outputFile))])
    let request = ChunkRequest(digest: outputFile.file.digest, offset: 3)
    #expect(machine.receive(.chunkRequest(request), at: .zero) == [.sendChunk(request, outputFile)])
    #expect(machine.receive(receipt(for: outputFile.file), at: .zero) == [.send(.result(report))])
  }

  @Test func `worker sends chunks of a large payload until the result is acknowledged`() throws {
    var machine = worker()
    var report = largeResult()
    #expect(machine.didFinish(report, at: .zero) == [.send(.result(report))])
    let payload = try #require(report.payloadFile)
    let request = ChunkRequest(digest: payload.digest, offset: 5)
    #expect(machine.receive(.chunkRequest(request), at: .zero) == [.sendPayloadChunk(request)])
    report.payloadFile = nil
    _ = machine.receive(.acknowledge(Acknowledgement(attempt: attempt, status: .accepted)), at: .zero)
    #expect(machine.receive(.chunkRequest(request), at: .zero).isEmpty)
  }

  @Test func `progress is sent as often as heartbeats`() {
    var machine = worker()
    var reports: [ProgressReport] = []
    for millisecond in 0..<10_000 {
      let now = Duration.milliseconds(millisecond)
      var actions = machine.didProgress(attempt, fraction: Double(millisecond) / 1e4, description: "", at: now)
      if millisecond.isMultiple(of: 200) { actions += machine.tick(at: now) }
      reports += actions.compactMap {
        if case .send(.progress(let report)) = $0 {
          report
        } else {
          nil
        }
      }
    }
    #expect(reports.count == 10)
    // The last report is sent, too, although it came too early.
    #expect(machine.tick(at: .seconds(10)).contains { if case .send(.progress) = $0 { true } else { false } })
  }

  @Test func `offer is repeated until there is a receipt`() {
    var machine = worker()
    let offer = localOffer(file("1"))
    _ = machine.didSaveFile(offer, at: .zero)
    #expect(machine.tick(at: .seconds(3)).contains(.send(.fileOffer(offer))))
    // A restarted coordinator does not know the offer.
    let welcome = Welcome(generation: 2, study: "s", fingerprint: "f", host: "h", directory: "/")
    _ = machine.receive(.welcome(welcome), at: .seconds(3))
    #expect(machine.tick(at: .seconds(3.1)).contains(.send(.fileOffer(offer))))
  }

  @Test func `file is downloaded in chunks`() {
    var machine = worker([file("1")])
    let digest = file("1").digest
    #expect(
      machine.request(.file(digest: digest, size: 10), at: .zero) == [
        .send(.chunkRequest(ChunkRequest(digest: digest, offset: 0, size: 16 * 1024)))
      ])
    let first = FileChunk(digest: digest, offset: 0, payload: Data(repeating: 1, count: 6))
    #expect(
      machine.receive(.chunk(first), at: .zero) == [
        .receivedChunk(first), .send(.chunkRequest(ChunkRequest(digest: digest, offset: 6, size: 16 * 1024))),
      ])
    // A repeated and an oversized chunk.
    #expect(machine.receive(.chunk(first), at: .zero).isEmpty)
    let oversized = FileChunk(digest: digest, offset: 6, payload: Data(repeating: 1, count: 5))
    #expect(machine.receive(.chunk(oversized), at: .zero).isEmpty)
    let last = FileChunk(digest: digest, offset: 6, payload: Data(repeating: 1, count: 4))
    #expect(machine.receive(.chunk(last), at: .zero) == [.receivedChunk(last), .downloaded(digest: digest)])
  }

  @Test func `missing file is reported as not found`() {
    var machine = worker([file("1")])
    _ = machine.request(.file(digest: file("1").digest, size: 10), at: .zero)
    #expect(machine.receive(.fileNotFound(FileNotFound(digest: file("2").digest)), at: .zero).isEmpty)
    let digest = file("1").digest
    #expect(machine.receive(.fileNotFound(FileNotFound(digest: digest)), at: .zero) == [.fileNotFound(digest: digest)])
  }
}
