import CSQLite
import Coordination
import Files
import Foundation
import Processes
import SQLite

/// Persistent state of a study in `study.sqlite`. Changes are durable once the method that made them returns.
package final class StudyStore {
  package static let fileName = OutputEntry.store.rawValue

  let database: Database
  let path: String

  /// Throws `HeatsweepError` if the store is damaged or belongs to another study. `maxPages` is for tests.
  package convenience init(directory: URL, sweep: Sweep, format: StoreFormat = .current, maxPages: Int? = nil) throws {
    let path = directory.appending(path: Self.fileName).path
    if !FileManager.default.fileExists(atPath: path) { try Self.create(sweep, at: path, in: format) }
    let stored = try StoredStudy(directory: directory, format: format)
    guard stored.sweep.fingerprint == sweep.fingerprint else {
      throw HeatsweepError(
        "\(directory.path): contains the results of another study; choose another directory with --output")
    }
    try self.init(stored, maxPages: maxPages)
  }

  /// Opens the store of a study that was read, and thus verified: opening a damaged file for writing may change it.
  /// A store of an earlier version is migrated.
  package init(_ stored: StoredStudy, maxPages: Int? = nil) throws {
    try stored.header.removedFeatures.requireNone()
    path = stored.directory.appending(path: Self.fileName).path
    database = try withUserFacingErrors(path: path) { [path] in
      let database = try Database(path: path)
      // With these settings, a commit is durable once it returns.
      try database.execute("PRAGMA journal_mode = WAL; PRAGMA synchronous = FULL")
      // An edit may rewrite all rows. With a cache of 64 MiB, each page is written to the log only once.
      try database.execute("PRAGMA cache_size = -65536")
      if let maxPages { try database.execute("PRAGMA max_page_count = \(maxPages)") }
      try stored.format.migrate(database, at: path)
      return database
    }
    try finishRenamingDirectories()
  }

  private static func create(_ sweep: Sweep, at path: String, in format: StoreFormat) throws {
    for log in ["\(path)-wal", "\(path)-shm"] where FileManager.default.fileExists(atPath: log) {
      throw HeatsweepError("\(log): belongs to a missing \(fileName); restore that file, or remove this one")
    }
    let temporaryPath = "\(path).new"
    try withUserFacingErrors(path: path) {
      for suffix in ["", "-journal"] {
        try? FileManager.default.removeItem(atPath: temporaryPath + suffix)
      }
      let database = try Database(path: temporaryPath)
      try database.transaction(isWriting: true) {
        try format.create(in: database)
        try database.writeRows(
          of: "study",
          """
          INSERT INTO study (id, name, fingerprint, text, resolved, plan, planned, trials, generation, secret)
          VALUES (1, ?1, ?2, ?3, ?4, ?5, ?6, ?6, 0, lower(hex(randomblob(32))))
          """,
          [sweep.name, sweep.fingerprint, sweep.studyText, sweep.resolvedStudy, sweep.analysisPlan, sweep.trials.count])
        for trial in sweep.trials {
          try database.insert(trial)
        }
      }
      try DurableFile.rename(temporaryPath, to: path)
    }
  }

  private static func lockFile(_ directory: URL) -> String {
    OutputEntry.lock.url(in: directory).path
  }

  /// Throws `HeatsweepError` with the process ID of another coordinator that is using the directory.
  package static func lock(_ directory: URL) throws -> FileLock {
    try OutputDirectory(directory).check()
    let path = lockFile(directory)
    // A killed process keeps its lock until its last thread has ended.
    for _ in 0..<50 {
      if let lock = try FileLock.acquire(path) {
        // All who may read the study can see whether it is running.
        chmod(path, 0o644)
        return lock
      }
      usleep(20_000)
    }
    throw HeatsweepError(
      "\(directory.path): another coordinator is using this directory (process \(FileLock.holder(path) ?? 0)); "
        + "wait until it has finished, or stop it")
  }

  /// Throws the error of `lock` if another process is using the directory.
  package static func requireUnlocked(_ directory: URL) throws {
    if isLocked(directory) { _ = try lock(directory) }
  }

  package static func isLocked(_ directory: URL) -> Bool {
    lockHolder(directory) != nil
  }

  /// The ID of the process that is using the directory; `nil` if there is none.
  static func lockHolder(_ directory: URL) -> pid_t? {
    FileLock.holder(lockFile(directory))
  }

  /// Returns the number of coordinators that were started for this study.
  package func beginGeneration() throws -> Int {
    try writeTransaction {
      try database.writeRows(of: "study", "UPDATE study SET generation = generation + 1")
      return try database.value("SELECT generation FROM study") ?? 1
    }
  }

  /// Computes `TrialAttempt.token` from a secret in the store.
  package func tokenGenerator() throws -> @Sendable (_ trialNumber: Int, _ attempt: Int, _ keyName: String) -> String {
    let secret: String? = try withUserFacingErrors(path: path) { try database.value("SELECT secret FROM study") }
    // The digest is truncated to prevent length-extension attacks.
    return { trialNumber, attempt, keyName in
      String(sha256(Data("\(secret ?? "") \(trialNumber) \(attempt) \(keyName)".utf8)).prefix(32))
    }
  }

  /// Requeues the failed trials if all others are finished, so that running a finished study again retries them.
  package func requeueFailedTrials() throws {
    try writeTransaction {
      try database.requeueTrials(
        where: """
          state = ?1 AND number < (SELECT trials FROM study) AND NOT EXISTS (
            SELECT 1 FROM trial WHERE state NOT IN ('done', 'cancelled', ?1)
              AND number < (SELECT trials FROM study))
          """, [TrialState.failed.rawValue])
    }
  }

  /// Requeues the trials that time limits have cancelled, unless the same limit would cancel them again.
  func requeueCancelledTrials(for limits: TimeLimits) throws {
    let reasons = limits.lastingCauses.map(\.description)
    let placeholders = reasons.map { _ in "?" }.joined(separator: ", ")
    try writeTransaction {
      try database.requeueTrials(where: "state = 'cancelled' AND failure NOT IN (\(placeholders))", reasons)
    }
  }

  /// Returns the stored shared files. Damaged rows are skipped, since workers compute such files again.
  func sharedFiles() throws -> [SharedFile] {
    try withUserFacingErrors(path: path) {
      try database.rows("SELECT * FROM shared_file").compactMap { row in
        let key: String = try row["key"]
        return SharedFile(json: try row["json"]).flatMap { $0.file.name == key && $0.file.isValid ? $0 : nil }
      }
    }
  }

  /// Deletes and returns the records of a complete study's shared files.
  func removeSharedFiles() throws -> [SharedFile] {
    let files = try sharedFiles()
    guard !files.isEmpty else { return [] }
    try writeTransaction { try database.execute("DELETE FROM shared_file") }
    return files
  }

  /// Returns the trials with their files. The coordinator does not need their results, which may be large.
  package func trials() throws -> [StoredTrial] {
    try withUserFacingErrors(path: path) {
      let checkpoints = try files(.checkpoint)
      let outputFiles = try files(.outputFile)
      var trials = try database.trials(where: "number < (SELECT trials FROM study)", includesResults: false)
      for number in trials.indices {
        trials[number].checkpoints = checkpoints[number] ?? []
        trials[number].outputFiles = outputFiles[number] ?? []
      }
      return trials
    }
  }

  /// Returns, by trial number, the names of the workers to which unfinished trials were leased last.
  func owners() throws -> [Int: String] {
    try withUserFacingErrors(path: path) {
      try database.rows(
        "SELECT number, worker FROM trial WHERE state = 'leased' AND number < (SELECT trials FROM study)"
      ).reduce(into: [:]) { owners, row in
        let name: String? = try row["worker"]
        owners[try row["number"]] = name
      }
    }
  }

  private func files(_ kind: FileOffer.Kind) throws -> [Int: [TrialFile]] {
    var files: [Int: [TrialFile]] = [:]
    let rows = try database.rows("SELECT * FROM file WHERE kind = ? ORDER BY id DESC", [kind.rawValue])
    for row in rows {
      let file = try TrialFile(name: row["name"], digest: row["digest"], size: row["size"])
      guard file.isValid else { throw Database.Failure.corrupted }
      try files[row["trial"], default: []].append(file)
    }
    return files
  }

  /// Stores the changes in one transaction. Returns the events, except duplicate results that were recorded before.
  /// - Parameter time: the time of the events, in seconds since 1970.
  @discardableResult
  package func apply(_ changes: [DurableChange], events: [Event] = [], at time: Double = Date().timeIntervalSince1970)
    throws -> [Event]
  {
    guard !changes.isEmpty || events.contains(where: { $0.incident != nil }) else { return events }
    return try writeTransaction {
      for change in changes {
        try change.write(to: database)
      }
      return try events.filter { try $0.record(in: database, at: time) }
    }
  }

  package func incidents() throws -> IncidentCounts {
    try withUserFacingErrors(path: path) { try database.incidents() }
  }

  /// A `StudyStatus` as JSON, for programs that read the directory.
  package func save(status: Data) throws {
    try writeTransaction { try database.execute("INSERT OR REPLACE INTO status VALUES (1, ?)", [status]) }
  }

  func writeTransaction<Value>(_ work: () throws -> Value) throws -> Value {
    try withUserFacingErrors(path: path) {
      let value = try database.transaction(isWriting: true) {
        let value = try work()
        // Fault points mark where tests inject crashes.
        FaultPoint.transactionOpen.hit()
        return value
      }
      FaultPoint.transactionDurable.hit()
      return value
    }
  }
}

package func withUserFacingErrors<Value>(path: String, _ work: () throws -> Value) throws -> Value {
  do {
    return try work()
  } catch let error as Database.Failure {
    if error.code == SQLITE_FULL { throw HeatsweepError.diskFull(at: path) }
    let reason =
      switch error.code {
      // A missing table or column means that the schema is damaged.
      case SQLITE_NOTADB, SQLITE_CORRUPT, SQLITE_ERROR:
        "is damaged or not a heatsweep study; restore a backup, or choose another directory"
      case SQLITE_IOERR: "cannot be read or written (\(error)); stored results are not affected"
      case SQLITE_CANTOPEN, SQLITE_PERM: "cannot be opened"
      case SQLITE_READONLY: "cannot be written"
      case SQLITE_BUSY, SQLITE_LOCKED: "is in use by another program"
      default: error.description
      }
    throw HeatsweepError("\(path): \(reason)")
  } catch let error where error.isDiskFull {
    throw HeatsweepError.diskFull(at: path)
  }
}

extension DurableChange {
  func write(to database: Database) throws {
    switch self {
    case .leased(let attempt, let worker):
      // `open_attempts` is a list separated by spaces.
      try database.updateTrial(
        attempt.trialNumber,
        set: """
          attempts = max(attempts, ?1), state = 'leased', worker = ?2,
          open_attempts = trim(replace(' ' || open_attempts || ' ', ' ' || ?1 || ' ', ' ') || ?1)
          """, [attempt.number, worker])
    case .closed(let attempt):
      let assignment = "open_attempts = trim(replace(' ' || open_attempts || ' ', ' ' || ?1 || ' ', ' '))"
      try database.updateTrial(attempt.trialNumber, set: assignment, [attempt.number])
    case .added(let addition):
      try database.add(addition)
    case .decided(let state, let trialNumber):
      try database.updateTrial(trialNumber, set: "search_state = ?", [state])
    case .requeued(let trialNumber):
      try database.updateTrial(trialNumber, set: "state = 'pending'")
    case .epochsFinished(let epochs, let trialNumber):
      // The column has the items of a JSON array, so that more can be appended.
      let items = epochs.compactMap(\.json).joined(separator: ",")
      try database.updateTrial(trialNumber, set: "epochs = ifnull(epochs || ',', '') || ?", [items])
    case .cancelled(let trialNumber, let reason):
      try database.updateTrial(trialNumber, set: "state = 'cancelled', failure = ?, open_attempts = ''", [reason])
    case .sharedFileStored(let file):
      try database.execute("INSERT OR REPLACE INTO shared_file VALUES (?, ?)", [file.file.name, file.json])
    case .failed(let attempt, let failures, let reason, let domains, let state):
      try database.updateTrial(
        attempt.trialNumber, set: "state = ?, failures = ?, last_failed_attempt = ?, failure = ?, failure_domains = ?",
        [state.rawValue, failures, attempt.number, reason, domains.json])
    case .accepted(let report, let worker):
      let trialNumber = report.attempt.trialNumber
      try database.execute("DELETE FROM result WHERE trial = ? AND is_outdated", [trialNumber])
      try database.writeRows(
        of: "result", "INSERT INTO result VALUES (?, ?, ?, ?, ?, ?, 0, NULL)", report.columns(worker))
      try database.updateTrial(trialNumber, set: "state = 'done', worker = ?", [worker])
      try database.execute("DELETE FROM file WHERE trial = ?", [trialNumber])
      for file in report.outputFiles {
        try database.insert(file, .outputFile, ofTrial: trialNumber)
      }
    case .fileStored(let attempt, let file, let kind):
      try database.insert(file, kind, ofTrial: attempt.trialNumber)
      // Keeps only the latest files, as `ScheduledTrial.add` does.
      let count = kind == .checkpoint ? StoredTrial.maxCheckpoints : StoredTrial.maxOutputFiles
      try database.execute(
        """
        DELETE FROM file WHERE trial = ?1 AND kind = ?2 AND id NOT IN (
          SELECT id FROM file WHERE trial = ?1 AND kind = ?2 ORDER BY id DESC LIMIT ?3)
        """, [attempt.trialNumber, kind.rawValue, count])
    case .mismatched(let report, let worker):
      try database.writeRows(
        of: "result_mismatch", "INSERT OR IGNORE INTO result_mismatch VALUES (?, ?, ?, ?, ?, ?, NULL)",
        report.columns(worker))
    }
  }
}

extension Database {
  fileprivate func updateTrial(_ number: Int, set assignments: String, _ values: [(any Storable)?] = []) throws {
    try writeRows(of: "trial", "UPDATE trial SET \(assignments) WHERE number = ?", values + [number])
  }

  func insert(_ file: TrialFile, _ kind: FileOffer.Kind, ofTrial number: Int) throws {
    try writeRows(
      of: "file", "INSERT OR REPLACE INTO file (trial, name, kind, digest, size) VALUES (?, ?, ?, ?, ?)",
      [number, file.name, kind.rawValue, file.digest, file.size])
  }
}

extension Encodable {
  fileprivate var json: String? { (try? JSONEncoder().encode(self)).map { String(decoding: $0, as: UTF8.self) } }
}

extension Decodable {
  init?(json: String?) {
    guard let json, let value = try? JSONDecoder().decode(Self.self, from: Data(json.utf8)) else { return nil }
    self = value
  }
}

extension ResultReport {
  /// The first columns of `result` and `result_mismatch`, without the checksum.
  fileprivate func columns(_ worker: String) -> [(any Storable)?] {
    [attempt.trialNumber, attempt.number, worker, digest, kind.rawValue, payload]
  }
}

extension Event {
  /// Returns `false` for a repeated `duplicate` event, since workers send a result until it is acknowledged.
  func record(in database: Database, at time: Double) throws -> Bool {
    try recordEndOfAttempt(in: database)
    guard let incident else { return true }
    try database.execute(
      "INSERT OR IGNORE INTO incident VALUES (?, ?, ?, ?, ?, ?)",
      [
        time, incident.kind.rawValue, incident.attempt.trialNumber, incident.attempt.number, incident.worker,
        incident.reason,
      ])
    if case .duplicate = self { return database.changes > 0 }
    return true
  }

  /// An attempt that was taken for lost no longer counts as such if its result arrives.
  private func recordEndOfAttempt(in database: Database) throws {
    func insert(_ attempt: Attempt?, _ worker: Worker, isLost: Bool) throws {
      try database.execute(
        "INSERT OR REPLACE INTO attempt VALUES (?, ?, ?, ?)",
        [attempt?.trialID, attempt?.number, worker.host, isLost ? 1 : 0])
    }

    switch self {
    case .finished(let attempt, let worker, _, _): try insert(attempt, worker, isLost: false)
    case .lost(let worker, let attempt?, _), .failed(let attempt, let worker, _, _):
      try insert(attempt, worker, isLost: true)
    case .workerFault(let worker, _): try insert(nil, worker, isLost: true)
    default: break
    }
  }
}
