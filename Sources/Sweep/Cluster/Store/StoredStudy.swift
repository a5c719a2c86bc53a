import Coordination
import Files
import Foundation
import SQLite

/// A read-only snapshot of a study's output directory. It can be taken while a coordinator is running.
package struct StoredStudy: Sendable {
  package let sweep: Sweep
  package let generation: Int

  /// The trials of `sweep`, with their states and results.
  package let trials: [StoredTrial]

  /// All trials. The trials that were left out when the study was edited come last.
  package let allTrials: [StoredTrial]

  fileprivate let incidents: IncidentCounts
  fileprivate let lastStatus: Data?

  /// Whether a coordinator is using the directory.
  package let isRunning: Bool

  /// Throws `HeatsweepError` if the directory contains no study, or the study is damaged.
  package init(directory: URL) throws {
    let path = directory.appending(path: StudyStore.fileName).path
    var isDirectory: ObjCBool = false
    guard FileManager.default.fileExists(atPath: directory.path, isDirectory: &isDirectory) else {
      throw HeatsweepError("\(directory.path): no such directory")
    }
    guard isDirectory.boolValue else {
      throw HeatsweepError("\(directory.path): expected the output directory of a study, found a file")
    }
    guard access(path, R_OK) == 0 else {
      let error = FileError(path: path, action: "read", code: errno)
      guard error.code == ENOENT else { throw HeatsweepError(error.description) }
      throw HeatsweepError("\(directory.path): contains no study (no \(StudyStore.fileName))")
    }
    let isRunning = StudyStore.isLocked(directory)
    let copy = try StoreCopy(ifNeededFor: directory)
    defer { withExtendedLifetime(copy) {} }
    self = try withReadableErrors(path: path) {
      guard StoreSchema.hasValidHeaderAndLength(copy?.path ?? path) else { throw Database.Failure.corrupted }
      let database = try Database(reading: copy?.path ?? path)
      return try database.transaction {
        try StoreSchema.check(database, path: path)
        return try StoredStudy(database, isRunning: isRunning)
      }
    }
  }

  private init(_ database: Database, isRunning: Bool) throws {
    guard let study = try database.rows("SELECT * FROM study").first else { throw Database.Failure.corrupted }
    allTrials = try database.trials(where: "TRUE")
    trials = try Array(allTrials.prefix(study["trials"]))
    sweep = try Sweep(
      name: study["name"], studyText: study["text"], resolvedStudy: study["resolved"], analysisPlan: study["plan"],
      trials: trials.map(\.plan))
    generation = try study["generation"]
    incidents = try database.incidents()
    lastStatus = try database.value("SELECT json FROM status")
    self.isRunning = isRunning
    // Detects missing rows, and numbers that are too large for messages.
    let areTrialsValid = allTrials.enumerated().allSatisfy { index, trial in
      let stateMatchesResult = (trial.state == .done) == (trial.resultDigest != nil)
      return trial.number == index && MessageLimits.numberRange ~= trial.attempts && stateMatchesResult
    }
    guard try study["fingerprint"] == sweep.fingerprint, MessageLimits.numberRange ~= generation, areTrialsValid
    else { throw Database.Failure.corrupted }
  }
}

extension Database {
  /// The trials that satisfy a condition, sorted by number, without their files and compared results.
  func trials(
    where condition: String, _ values: [(any Storable)?] = [], includesResults: Bool = true
  ) throws -> [StoredTrial] {
    try rows(
      """
      SELECT trial.*, \(includesResults ? "result.payload" : "NULL") AS result, is_diverged,
        result.worker AS result_worker, iif(is_outdated, NULL, digest) AS digest,
        iif(is_outdated, NULL, result.attempt) AS accepted_attempt,
        EXISTS (SELECT 1 FROM result_mismatch WHERE trial = number) AS has_mismatch,
        (SELECT difference FROM compared_result WHERE trial = number ORDER BY compared_result.attempt DESC LIMIT 1)
          AS difference
      FROM trial LEFT JOIN result ON result.trial = trial.number WHERE \(condition) ORDER BY number
      """, values
    ).map(StoredTrial.init)
  }

  func incidents() throws -> IncidentCounts {
    var counts = IncidentCounts()
    for row in try rows("SELECT kind, count(*) AS count FROM incident GROUP BY kind") {
      if let incident = try Incident(rawValue: row["kind"]) { counts[incident] = try row["count"] }
    }
    return counts
  }
}

extension StoredTrial {
  fileprivate init(_ row: Row) throws {
    let plan = try PlannedTrial(
      number: row["number"], id: row["id"], payload: row["payload"], identity: row["identity"])
    try self.init(
      plan, state: TrialState(rawValue: row["state"]) ?? .pending, attempts: row["attempts"],
      openAttempts: (row["open_attempts"] as String).split(separator: " ").compactMap { Int($0) })
    failures = try row["failures"]
    lastFailedAttempt = try row["last_failed_attempt"]
    failureReason = try row["failure"]
    domainsWithFailures = try [FailureDomain](json: row["failure_domains"]) ?? []
    result = try row["result"]
    resultDigest = try row["digest"]
    acceptedAttempt = try row["accepted_attempt"]
    isDiverged = try row["is_diverged"] ?? false
    worker = try row["result_worker"]
    hasResultMismatch = try row["has_mismatch"]
    difference = try row["difference"]
  }
}

/// Reads changes of a study's trials, even while a coordinator is running.
package final class StudyReader {
  private let directory: URL
  private let path: String

  /// The connection to the store itself; `nil` while a coordinator on another machine is using it.
  private var connection: Database?

  private var lastChecksums: [Int: String] = [:]

  package init(directory: URL) throws {
    self.directory = directory
    path = directory.appending(path: StudyStore.fileName).path
    guard !StudyStore.isLockedOnOtherMachine(directory) else { return }
    connection = try withReadableErrors(path: path) { [path] in try Database(reading: path) }
  }

  /// Returns the trials that have changed, sorted by number. Throws `HeatsweepError` if the store cannot be read.
  package func changedTrials() throws -> [StoredTrial] {
    let copy = try StoreCopy(ifNeededFor: directory)
    defer { withExtendedLifetime(copy) {} }
    if copy != nil { connection = nil }
    return try withReadableErrors(path: path) {
      let database = try connection ?? Database(reading: copy?.path ?? path)
      if copy == nil { connection = database }
      return try database.transaction {
        var checksums = lastChecksums
        let trials = try database.rows(
          "SELECT number, checksum FROM trial WHERE number < (SELECT trials FROM study) ORDER BY number"
        ).compactMap { row -> StoredTrial? in
          let number: Int = try row["number"]
          let checksum: String = try row["checksum"]
          let previousChecksum = checksums.updateValue(checksum, forKey: number)
          guard checksum != previousChecksum else { return nil }
          return try database.trials(where: "number = ?", [number]).first
        }
        lastChecksums = checksums
        return trials
      }
    }
  }
}

extension StoredStudy {
  /// The time at which a coordinator was last running, in seconds since 1970; `nil` if none ever was. Unlike the dates
  /// of files, it survives copying the directory.
  package var lastRunTime: Double? { lastStatus.flatMap { try? StudyStatus(json: $0) }?.time }
}

extension StudyStatus {
  /// `subset` returns the description of the subset that a study is limited to. Throws `HeatsweepError`.
  package init(directory: URL, subset: (Sweep) -> String?) throws {
    let study = try StoredStudy(directory: directory)
    self.init(
      study: study.sweep.name, subset: subset(study.sweep), generation: study.generation,
      trials: study.trials, incidents: study.incidents, time: Date().timeIntervalSince1970)
    let last = study.lastStatus.flatMap { try? StudyStatus(json: $0) }
    resumeCommand = last?.resumeCommand
    guard study.isRunning else {
      end(error: last?.error)
      // A coordinator saves its status when it begins and when it ends.
      let crash = CoordinatorCrash.description(in: directory)
      if last.map({ $0.isRunning || $0.generation != generation }) ?? (crash != nil) {
        state = .died
        error = crash
      }
      mayHaveWorkers = LaunchedHosts(directory: directory).exists
      return
    }
    // The remaining values are known only to a running coordinator, which saves them.
    guard let last, last.generation == generation else { return }
    time = last.time
    elapsedSeconds = last.elapsedSeconds
    trialsPerHour = last.trialsPerHour
    secondsLeft = last.secondsLeft
    workers = last.workers
    omittedWorkers = last.omittedWorkers
    hosts = last.hosts
  }
}
