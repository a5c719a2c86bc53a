import Coordination
import Foundation
import SQLite

/// A read-only snapshot of a study's output directory. It can be taken while a coordinator is running.
package struct StoredStudy: Sendable {
  package let directory: URL
  let format: StoreFormat
  package let header: StoreHeader
  package let sweep: Sweep

  /// The trials of `sweep` and those that were added while it ran, with their states and results.
  package let trials: [StoredTrial]

  /// All trials, followed by those that the study has left out as it grew, such as the unfinished final trials of a
  /// former winner.
  package let allTrials: [StoredTrial]

  /// The hosts by name, with the attempts of all runs that have delivered a result there, or were lost there.
  package let hosts: [(name: String, trials: Int, lostAttempts: Int)]

  package var generation: Int { header.generation }

  /// Throws `HeatsweepError` if the directory contains no study, or the study is damaged.
  package init(directory: URL, fileName: String = StudyStore.fileName, format: StoreFormat = .current) throws {
    self = try StoreHeader.read(directory, fileName, in: format) { try StoredStudy(directory, format, $0, $1) }
  }

  private init(_ directory: URL, _ format: StoreFormat, _ header: StoreHeader, _ database: Database) throws {
    try StoreSchema.checkContents(of: database)
    self.directory = directory
    self.format = format
    self.header = header
    allTrials = try database.trials(where: "TRUE")
    hosts = try database.rows(
      "SELECT host, sum(NOT is_lost) AS trials, sum(is_lost != 0) AS lost FROM attempt GROUP BY host ORDER BY host"
    ).map { try ($0["host"], $0["trials"], $0["lost"]) }
    trials = Array(allTrials.prefix(header.trialCount))
    sweep = try Sweep(
      name: header.name, studyText: header.studyText, resolvedStudy: header.resolvedStudy,
      analysisPlan: header.analysisPlan, trials: trials.prefix(header.plannedCount).map(\.plan))
    // Detects missing rows, and numbers that are too large for messages.
    let areTrialsValid = allTrials.enumerated().allSatisfy { index, trial in
      let stateMatchesResult = (trial.state == .done) == (trial.resultDigest != nil)
      return trial.number == index && MessageLimits.numberRange ~= trial.attempts && stateMatchesResult
    }
    guard header.fingerprint == sweep.fingerprint, areTrialsValid else { throw Database.Failure.corrupted }
  }
}

extension Database {
  /// The trials that satisfy a condition, sorted by number, without their files.
  func trials(
    where condition: String, _ values: [(any Storable)?] = [], includesResults: Bool = true
  ) throws -> [StoredTrial] {
    try rows(
      """
      SELECT trial.*, \(includesResults ? "result.payload" : "NULL") AS result, result.kind,
        result.worker AS result_worker, iif(is_outdated, NULL, digest) AS digest,
        iif(is_outdated, NULL, result.attempt) AS accepted_attempt,
        EXISTS (SELECT 1 FROM result_mismatch WHERE trial = number) AS has_mismatch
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
    let plan = try PlannedTrial(number: row["number"], id: row["id"], payload: row["payload"])
    try self.init(
      plan, state: TrialState(rawValue: row["state"]) ?? .pending, attempts: row["attempts"],
      openAttempts: (row["open_attempts"] as String).split(separator: " ").compactMap { Int($0) })
    guard id.isSafeFileName else { throw Database.Failure.corrupted }
    failures = try row["failures"]
    lastFailedAttempt = try row["last_failed_attempt"]
    failureReason = try row["failure"]
    domainsWithFailures = try [FailureDomain](json: row["failure_domains"]) ?? []
    if state != .done, let items: String = try row["epochs"] { epochs = [ReportedEpoch](json: "[\(items)]") ?? [] }
    searchState = try row["search_state"]
    formerIdentity = try row["former_identity"]
    result = try row["result"]
    resultDigest = try row["digest"]
    acceptedAttempt = try row["accepted_attempt"]
    resultKind = try row.resultKind()
    worker = try row["result_worker"]
    hasResultMismatch = try row["has_mismatch"]
  }
}

/// Reads changes of a study's trials, even while a coordinator is running.
package final class StudyReader {
  private let directory: URL

  private var lastChecksums: [Int: String] = [:]

  package init(directory: URL) {
    self.directory = directory
  }

  /// Returns the trials that have changed, sorted by number. Throws `HeatsweepError` if the store cannot be read.
  package func changedTrials() throws -> [StoredTrial] {
    let path = OutputEntry.store.url(in: directory).path
    let copy = try StoreCopy(ifNeededFor: directory)
    defer { withExtendedLifetime(copy) {} }
    let (trials, checksums) = try withUserFacingErrors(path: path) {
      try StoreFormat.current.read(copy?.path ?? path, at: path) { database, _ in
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
        return (trials, checksums)
      }
    }
    lastChecksums = checksums
    return trials
  }
}

extension Row {
  /// Returns the column `kind` of a trial's result, which is `done` if the trial has none.
  func resultKind() throws -> ResultKind {
    guard let name: String = try self["kind"] else { return .done }
    guard let kind = ResultKind(rawValue: name) else { throw Database.Failure.corrupted }
    return kind
  }
}
