import Cluster
import Coordination
import Files
import Foundation
import Launchers
import SQLite
import Testing

/// Persistence, and rejection of damaged and unrelated files.
final class StoreTests {
  private let directory = FileManager.default.temporaryDirectory.appending(path: "store-\(UUID().uuidString)")

  private var file: URL { directory.appending(path: StudyStore.fileName) }

  init() throws {
    try FileManager.default.createDirectory(at: directory, withIntermediateDirectories: true)
  }

  deinit {
    try? FileManager.default.removeItem(at: directory)
  }

  private func sweep(_ payload: String = "p", trials: Int = 3) throws -> Sweep {
    try Sweep(
      name: "n", studyText: "text", trials: (0..<trials).map { PlannedTrial(id: "t\($0)", payload: Data(payload.utf8)) }
    )
  }

  private func result(_ trial: Int, _ digest: String) -> ResultReport {
    ResultReport(
      attempt: TrialAttempt(trialNumber: trial, number: 1), requestNumber: 1, digest: digest, kind: .done,
      payload: Data(digest.utf8))
  }

  @Test func `changes are persistent`() throws {
    let domains = [FailureDomain(keyName: "lab1", host: "one"), FailureDomain(host: "two")]
    let outputFile = TrialFile.outputFile("weights", digest: String(repeating: "a", count: 64), size: 4)
    let token: String
    do {
      let store = try StudyStore(directory: directory, sweep: sweep())
      #expect(try store.beginGeneration() == 1)
      try store.apply([
        .leased(TrialAttempt(trialNumber: 0, number: 1), worker: "a"), .accepted(result(0, "d"), worker: "a"),
        .leased(TrialAttempt(trialNumber: 1, number: 1), worker: "b"),
        .failed(
          TrialAttempt(trialNumber: 1, number: 1), failures: 1, reason: "r", domains: domains,
          state: .backoff),
        .fileStored(TrialAttempt(trialNumber: 1, number: 1), outputFile, .outputFile),
        .leased(TrialAttempt(trialNumber: 2, number: 1), worker: "b"), .requeued(trial: 2),
        .mismatched(result(0, "other"), worker: "b"), .mismatched(result(0, "other"), worker: "b"),
        .leased(TrialAttempt(trialNumber: 2, number: 2), worker: "b"),
        .leased(TrialAttempt(trialNumber: 2, number: 12), worker: "a"),
        .closed(TrialAttempt(trialNumber: 2, number: 2)),
        .leased(TrialAttempt(trialNumber: 2, number: 1), worker: "b"),
      ])
      token = try store.tokenGenerator()(1, 2, "lab1")
    }
    let store = try StudyStore(directory: directory, sweep: sweep())
    #expect(try store.beginGeneration() == 2)
    let entries = try store.trials()
    #expect(entries.map(\.state) == [.done, .backoff, .leased])
    #expect(entries.map(\.attempts) == [1, 1, 12])
    #expect(entries.map { Set($0.openAttempts) } == [[1], [1], [1, 12]])
    #expect(entries[0].resultDigest == "d")
    #expect(entries[1].lastFailedAttempt == 1 && entries[1].domainsWithFailures == domains)
    #expect(entries[1].outputFiles == [outputFile])
    #expect(entries.map(\.hasResultMismatch) == [true, false, false])
    // Tokens stay the same after a restart.
    let generate = try store.tokenGenerator()
    #expect(generate(1, 2, "lab1") == token && generate(2, 1, "lab1") != token && generate(1, 2, "lab2") != token)
    let study = try StoredStudy(directory: directory)
    #expect(study.trials.map(\.hasResultMismatch) == [true, false, false])
    #expect(study.sweep.studyText == "text")
    #expect(study.trials[0].result == Data("d".utf8) && study.trials[0].worker == "a")
    #expect(study.trials[1].failureReason == "r")
  }

  @Test func `changes are applied atomically`() throws {
    let store = try StudyStore(directory: directory, sweep: sweep())
    try store.apply([.accepted(result(0, "d"), worker: "a")])
    // The second result for trial 0 is impossible, so the result for trial 1 must not be stored either.
    #expect(throws: HeatsweepError.self) {
      try store.apply([.accepted(self.result(1, "e"), worker: "a"), .accepted(self.result(0, "f"), worker: "a")])
    }
    #expect(try store.trials().map(\.state) == [.done, .pending, .pending])
  }

  /// Without this lock, another program deletes the write-ahead log when it closes the file.
  @Test func `writer keeps its lock while its process reads the store`() throws {
    let store = try StudyStore(directory: directory, sweep: sweep())
    defer { withExtendedLifetime(store) {} }
    _ = try store.beginGeneration()
    _ = try StoredStudy(directory: directory)
    let descriptor = open(file.path, O_RDONLY | O_CLOEXEC)
    defer { close(descriptor) }
    // This is F_OFD_GETLK, which also finds the locks of the calling process.
    let getLock: Int32 = 36
    var lock = flock()
    lock.l_type = Int16(F_WRLCK)
    let code = fcntl(descriptor, getLock, &lock)
    #expect(code == 0 && lock.l_type == Int16(F_RDLCK))
  }

  @Test func `store of another study is rejected`() throws {
    _ = try StudyStore(directory: directory, sweep: sweep())
    let error = #expect(throws: HeatsweepError.self) {
      try StudyStore(directory: self.directory, sweep: self.sweep("other"))
    }
    #expect(error?.description.contains("another study") == true)
  }

  @Test(arguments: [
    (104, "is not a study of heatsweep 3.0 or later"),
    (StoreFormat.current.version + 1, "is from a newer heatsweep"),
  ])
  func `store of an unknown version is rejected`(version: Int, reason: String) throws {
    do {
      _ = try StudyStore(directory: directory, sweep: sweep())
    }
    try Database(path: file.path).execute("PRAGMA user_version = \(version)")
    let error = #expect(throws: HeatsweepError.self) { try StoredStudy(directory: self.directory) }
    #expect(error?.description.hasPrefix("\(file.path): \(reason)") == true)
  }

  @Test(arguments: [0, 1, 99, 100, 2000, 4095, 4096, 10_000])
  func `truncated file is rejected and left unchanged`(length: Int) throws {
    do {
      _ = try StudyStore(directory: directory, sweep: sweep(trials: 200))
    }
    let bytes = try Data(contentsOf: file)
    try bytes.prefix(length).write(to: file)
    try expectRejected(leaving: bytes.prefix(length))
  }

  @Test func `damaged page is detected and the file left unchanged`() throws {
    do {
      _ = try StudyStore(directory: directory, sweep: sweep(trials: 200))
    }
    var bytes = try Data(contentsOf: file)
    for index in 4096..<bytes.count {
      bytes[index] = UInt8(truncatingIfNeeded: index &* 31)
    }
    try bytes.write(to: file)
    try expectRejected(leaving: bytes)
  }

  @Test func `file that is no database is rejected and left unchanged`() throws {
    let bytes = Data("not a database".utf8)
    try bytes.write(to: file)
    try expectRejected(leaving: bytes)
  }

  private func expectRejected(leaving bytes: Data) throws {
    let error = #expect(throws: HeatsweepError.self) {
      try StudyStore(directory: self.directory, sweep: self.sweep(trials: 200)).trials()
    }
    #expect(error?.description.contains("study.sqlite: is damaged or not a heatsweep study") == true)
    #expect(error?.description.contains("\n") == false)
    #expect(throws: HeatsweepError.self) { try StoredStudy(directory: self.directory) }
    #expect(try Data(contentsOf: file) == bytes)
  }

  @Test func `write-ahead log without its database is an error`() throws {
    try Data("log".utf8).write(to: directory.appending(path: "study.sqlite-wal"))
    #expect(throws: HeatsweepError.self) { try StudyStore(directory: self.directory, sweep: self.sweep()) }
  }

  @Test func `directory without a study is an error`() throws {
    #expect(throws: HeatsweepError.self) { try StoredStudy(directory: self.directory) }
    #expect(throws: HeatsweepError.self) { try StoredStudy(directory: self.directory.appending(path: "missing")) }
  }

  @Test func `directory can be locked only once`() throws {
    do {
      let lock = try StudyStore.lock(directory)
      let error = #expect(throws: HeatsweepError.self) { try StudyStore.lock(self.directory) }
      #expect(error?.description.contains("process \(getpid())") == true)
      withExtendedLifetime(lock) {}
    }
    _ = try StudyStore.lock(directory)
  }

  @Test(arguments: ["", ".", "..", "a/b", "/etc", ".hidden", "ä", "a b", String(repeating: "x", count: 129)])
  func `trial ID that escapes its directory is rejected`(id: String) {
    #expect(throws: HeatsweepError.self) {
      try Sweep(name: "n", studyText: "", trials: [PlannedTrial(id: id, payload: Data())])
    }
  }

  @Test func `duplicate trial ID is rejected`() {
    let trial = PlannedTrial(id: "a", payload: Data())
    #expect(throws: HeatsweepError.self) { try Sweep(name: "n", studyText: "", trials: [trial, trial]) }
  }
}

/// Reading changes while a coordinator writes.
final class StudyReaderTests {
  private let directory = FileManager.default.temporaryDirectory.appending(path: "reader-\(UUID().uuidString)")

  init() throws {
    try FileManager.default.createDirectory(at: directory, withIntermediateDirectories: true)
  }

  deinit {
    try? FileManager.default.removeItem(at: directory)
  }

  @Test func `reader returns all trials first, then only changed ones`() throws {
    let trials = (0..<3).map { PlannedTrial(id: "t\($0)", payload: Data("p".utf8)) }
    let store = try StudyStore(directory: directory, sweep: Sweep(name: "n", studyText: "text", trials: trials))
    let reader = StudyReader(directory: directory)
    #expect(try reader.changedTrials().map(\.id) == ["t0", "t1", "t2"])
    #expect(try reader.changedTrials() == [])
    try store.apply([.leased(TrialAttempt(trialNumber: 1, number: 1), worker: "a")])
    let leased = try reader.changedTrials()
    #expect(leased.map(\.number) == [1] && leased[0].state == .leased && leased[0].result == nil)
    let report = ResultReport(
      attempt: TrialAttempt(trialNumber: 1, number: 1), requestNumber: 1, digest: "d", kind: .diverged,
      payload: Data("result".utf8))
    try store.apply([
      .accepted(report, worker: "a"), .leased(TrialAttempt(trialNumber: 2, number: 1), worker: "b"),
      .failed(
        TrialAttempt(trialNumber: 2, number: 1), failures: 1, reason: "r", domains: [], state: .backoff),
    ])
    let changes = try reader.changedTrials()
    #expect(changes.map(\.state) == [.done, .backoff])
    #expect(changes[0].result == Data("result".utf8) && changes[0].resultKind == .diverged && changes[0].worker == "a")
    #expect(changes[1].failureReason == "r" && changes[1].attempts == 1)
    // A second failure does not change the state.
    try store.apply([
      .leased(TrialAttempt(trialNumber: 2, number: 2), worker: "b"),
      .failed(
        TrialAttempt(trialNumber: 2, number: 2), failures: 2, reason: "r", domains: [], state: .backoff),
    ])
    #expect(try reader.changedTrials().map(\.attempts) == [2])
  }

  @Test func `directory without a study is an error`() {
    #expect(throws: HeatsweepError.self) { try StudyReader(directory: self.directory).changedTrials() }
  }
}

/// Incidents are counted once and stored.
final class IncidentTests {
  private let directory = FileManager.default.temporaryDirectory.appending(path: "incidents-\(UUID().uuidString)")

  init() throws {
    try FileManager.default.createDirectory(at: directory, withIntermediateDirectories: true)
  }

  deinit {
    try? FileManager.default.removeItem(at: directory)
  }

  private func store() throws -> StudyStore {
    try StudyStore(
      directory: directory,
      sweep: Sweep(name: "n", studyText: "", trials: (0..<3).map { .init(id: "t\($0)", payload: Data()) }))
  }

  private func status() throws -> StudyStatus {
    try StudyStatus(directory: directory) { _ in "a subset" }
  }

  private static let worker = Event.Worker(identity: PeerIdentity("a"), name: "a", host: "h", pid: 1, threads: 1)

  @Test func `hosts count their trials and lost attempts over all runs`() throws {
    func attempt(_ number: Int) -> Event.Attempt {
      Event.Attempt(trialID: "t0", trialNumber: 0, number: number)
    }

    var other = Self.worker
    other.host = "other"
    let events: [Event] = [
      .lost(Self.worker, holding: attempt(1), reason: "silent"), .lost(other, holding: nil, reason: "silent"),
      .failed(attempt(2), other, reason: "r", willRetry: true), .workerFault(other, reason: "full"),
      .requeued(attempt(4), other, reason: nil), .lost(Self.worker, holding: attempt(5), reason: "silent"),
      // The worker was only cut off.
      .finished(attempt(5), Self.worker, seconds: 1, kind: .done),
    ]
    for event in events {
      try store().apply([.requeued(trial: 0)], events: [event])
    }
    let hosts = try StoredStudy(directory: directory).hosts
    #expect(hosts.map { "\($0.name) \($0.trials) \($0.lostAttempts)" } == ["h 1 1", "other 0 2"])
  }

  @Test func `incidents are counted once and stored`() throws {
    let first = TrialAttempt(trialNumber: 0, number: 1)
    let other = ResultReport(attempt: first, requestNumber: 1, digest: "e", kind: .done, payload: Data())
    do {
      let store = try store()
      try store.apply([.leased(first, worker: "a"), .leased(TrialAttempt(trialNumber: 1, number: 1), worker: "b")])

      let attempt = Event.Attempt(trialID: "t0", trialNumber: 0, number: 1)
      let duplicate = Event.duplicate(attempt, Self.worker)
      let events: [Event] = [
        .requeued(attempt, Self.worker, reason: nil), .resultMismatch(attempt, Self.worker, digest: "e"),
        .lost(Self.worker, holding: attempt, reason: "silent"), duplicate,
        .progressed(attempt, Self.worker, fraction: 0.5, description: ""),
      ]
      #expect(try store.apply([.requeued(trial: 0), .mismatched(other, worker: "a")], events: events) == events)
      // A repeated result is not recorded again.
      #expect(try store.apply([.mismatched(other, worker: "a")], events: [duplicate]) == [])
    }
    let counts = try store().incidents()
    #expect(counts == (try status().incidents))
    let incidents: [Incident] = [.workerLost, .trialRequeued, .resultMismatch, .duplicateResult]
    for incident in Incident.allCases {
      #expect(counts[incident] == (incidents.contains(incident) ? 1 : 0), "\(incident)")
    }
  }

  @Test func `stopping a crashed study keeps the status of a later coordinator`() throws {
    let store = try store()
    try store.save(status: StudyStatus(study: "n", generation: store.beginGeneration(), trials: [], time: 1).json())
    let crashed = try status()
    try store.save(status: StudyStatus(study: "n", generation: store.beginGeneration(), trials: [], time: 2).json())
    try StudyStore.markStopped(crashed, in: directory)
    #expect(try StoreHeader(directory: directory).lastRunTime == 2)
  }

  @Test func `directory status lists failed trials with reasons`() throws {
    let store = try store()
    let attempt = TrialAttempt(trialNumber: 1, number: 3)
    try store.apply([.leased(attempt, worker: "a")])
    let failed = Event.failed(
      Event.Attempt(trialID: "t1", trialNumber: 1, number: 3), Self.worker, reason: "why", willRetry: false)
    try store.apply(
      [.failed(attempt, failures: 3, reason: "why\nlog", domains: [], state: .failed)], events: [failed])
    let status = try status()
    #expect(status.failures.map(\.trial) == ["t1"] && status.failures[0].isFinal)
    #expect(status.failures[0].attempts == 3 && status.failures[0].reason == "why")
    #expect(status.incidents.trialsFailed == 1 && status.incidents.failuresRetried == 0)
    #expect(status.trials.failed == 1 && status.trials.pending == 2 && status.trials.finished == 1)
    #expect(!status.isRunning && status.workers == [] && status.subset == "a subset")
  }

  @Test func `revision changes with each outcome, and not with a new coordinator`() throws {
    let store = try store()
    var revisions: [String] = []

    func record(after changes: DurableChange...) throws {
      try store.apply(changes)
      revisions.append(try StoreHeader(directory: directory).revision)
    }

    func result(ofAttempt number: Int) -> DurableChange {
      let attempt = TrialAttempt(trialNumber: 0, number: number)
      let report = ResultReport(attempt: attempt, requestNumber: 1, digest: "e", kind: .done, payload: Data())
      return .accepted(report, worker: "a")
    }

    try record()
    try record(after: result(ofAttempt: 1))
    try store.retry([0])
    try record(after: result(ofAttempt: 2))
    try record(after: .cancelled(trial: 1, reason: "by request"))
    #expect(Set(revisions).count == 4)
    _ = try store.beginGeneration()
    #expect(try StoreHeader(directory: directory).revision == revisions.last)
  }

  @Test func `status of a missing directory is an error`() {
    #expect(throws: HeatsweepError("/missing: no such directory")) {
      try StudyStatus(directory: URL(filePath: "/missing")) { _ in nil }
    }
  }
}
