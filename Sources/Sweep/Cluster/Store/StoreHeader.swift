import Coordination
import Files
import Foundation
import SQLite

/// A stored study and its progress, without the payloads and results of its trials. It takes milliseconds to read for
/// thousands of trials, for which a `StoredStudy` takes seconds, since that reads and verifies every row.
package struct StoreHeader: Sendable {
  /// See `Sweep` for this and the following properties.
  package let name: String

  package let studyText: String
  package let resolvedStudy: Data
  package let analysisPlan: Data
  package let fingerprint: String

  /// The number of coordinators that were started for this study.
  package let generation: Int

  /// Whether a coordinator is using the directory.
  package let isRunning: Bool

  package let removedFeatures: RemovedFeatures

  /// Changes with the study, and with the outcome of any trial.
  package let revision: String

  /// The number of trials, including those that were added while the study ran.
  let trialCount: Int

  /// The number of trials in the `Sweep`, which lacks those that were added while it ran.
  let plannedCount: Int

  fileprivate let counts: StudyStatus.TrialCounts

  /// The trials without a result that have failed at least once.
  fileprivate let failedTrials: [StoredTrial]

  fileprivate let incidents: IncidentCounts
  fileprivate let lastStatus: StudyStatus?

  /// The time at which a coordinator was last running, in seconds since 1970; `nil` if none ever was. Unlike the dates
  /// of files, it survives copying the directory.
  package var lastRunTime: Double? { lastStatus?.time }

  /// The state in which the last run has left the study; `nil` if there was none.
  package var lastRunState: StudyState? { lastStatus?.state }

  /// Throws `HeatsweepError` if the directory contains no study, or if what is read of it is damaged.
  package init(directory: URL) throws {
    self = try Self.read(directory, StudyStore.fileName, in: .current) { header, _ in header }
  }

  /// Reads the header, and whatever `body` needs, in one transaction.
  static func read<Value>(
    _ directory: URL, _ fileName: String, in format: StoreFormat, _ body: (StoreHeader, Database) throws -> Value
  ) throws -> Value {
    let path = directory.appending(path: fileName).path
    guard let status = directory.fileStatus else {
      throw HeatsweepError("\(directory.path): no such directory")
    }
    guard status.st_mode & S_IFMT == S_IFDIR else {
      throw HeatsweepError("\(directory.path): expected the output directory of a study, found a file")
    }
    // The folders that grow with the trials are left to the commands, since the header is read every second.
    let largeFolders: Set<OutputEntry> = [.models, .logs, .tensorboard, .tests, .data, .figures, .inputs]
    try OutputDirectory(directory).check(OutputEntry.allCases.filter { !largeFolders.contains($0) })
    guard access(path, R_OK) == 0 else {
      let error = FileError(path: path, action: "read", code: errno)
      guard error.code == ENOENT else { throw HeatsweepError(error.description) }
      throw HeatsweepError("\(directory.path): contains no study (no \(StudyStore.fileName))")
    }
    let isRunning = StudyStore.isLocked(directory)
    // A coordinator writes only its own store, so a file with another name is read in place.
    let copy = fileName == StudyStore.fileName ? try StoreCopy(ifNeededFor: directory) : nil
    defer { withExtendedLifetime(copy) {} }
    return try withUserFacingErrors(path: path) {
      guard StoreSchema.hasValidHeaderAndLength(copy?.path ?? path) else { throw Database.Failure.corrupted }
      return try format.read(copy?.path ?? path, at: path) { database, removedFeatures in
        try body(StoreHeader(database, isRunning: isRunning, removedFeatures: removedFeatures), database)
      }
    }
  }

  private init(_ database: Database, isRunning: Bool, removedFeatures: RemovedFeatures) throws {
    guard let study = try database.rows("SELECT * FROM study").first else { throw Database.Failure.corrupted }
    name = try study["name"]
    studyText = try study["text"]
    resolvedStudy = try study["resolved"]
    analysisPlan = try study["plan"]
    fingerprint = try study["fingerprint"]
    generation = try study["generation"]
    trialCount = try study["trials"]
    plannedCount = try study["planned"]
    let upcomingCount: Int = try study["upcoming"]
    guard [trialCount, plannedCount, upcomingCount].allSatisfy(MessageLimits.numberRange.contains) else {
      throw Database.Failure.corrupted
    }
    self.isRunning = isRunning
    self.removedFeatures = removedFeatures
    incidents = try database.incidents()
    let status: Data? = try database.value("SELECT json FROM status")
    lastStatus = status.flatMap { try? StudyStatus(json: $0) }
    failedTrials = try database.trials(
      where: "number < ? AND failure NOT NULL AND state NOT IN ('done', 'cancelled')", [trialCount],
      includesResults: false)
    var tally = try Self.tally(of: trialCount, in: database)
    tally.counts.addPending(upcomingCount)
    counts = tally.counts
    revision = blake2b(resolvedStudy + analysisPlan + Data(tally.outcomes.utf8))
    guard MessageLimits.numberRange ~= generation, name.isSafeFileName else { throw Database.Failure.corrupted }
  }

  /// Returns the numbers of trials by state, and a text that identifies their states and results.
  private static func tally(
    of trialCount: Int, in database: Database
  ) throws -> (counts: StudyStatus.TrialCounts, outcomes: String) {
    let groups = try database.rows(
      """
      SELECT state, kind, count(*) AS count,
        group_concat(number || ifnull(' ' || result.attempt || ' ' || digest, '')) AS outcomes
      FROM trial LEFT JOIN result ON result.trial = number WHERE number < ? GROUP BY 1, 2 ORDER BY 1, 2
      """, [trialCount])
    var counts = StudyStatus.TrialCounts(planned: trialCount)
    var outcomes = ""
    var total = 0
    for group in groups {
      guard let state = try TrialState(rawValue: group["state"]) else { throw Database.Failure.corrupted }
      let count: Int = try group["count"]
      try counts.adjustCount(of: state, kind: group.resultKind(), by: count)
      outcomes += "\(state.rawValue) \(try group["outcomes"] as String)\n"
      total += count
    }
    guard total == trialCount else { throw Database.Failure.corrupted }
    return (counts, outcomes)
  }
}

extension StudyStatus {
  /// `subset` returns the description of the subset that a study is limited to. Throws `HeatsweepError`.
  package init(directory: URL, subset: (StoreHeader) -> String?) throws {
    let study = try StoreHeader(directory: directory)
    self.init(
      study: study.name, subset: subset(study), generation: study.generation,
      trials: study.failedTrials, incidents: study.incidents, time: Date().timeIntervalSince1970)
    trials = study.counts
    let last = study.lastStatus
    resumeCommand = last?.resumeCommand
    let isDiskFull = FileManager.default.fileExists(atPath: StudyLogs(of: directory).fullDiskPath)
    let fullDisk = "\(directory.path): no space left on the disk"
    guard study.isRunning else {
      if let last, last.state == .stopped, last.isComplete { state = .stopped }
      end(error: last?.error)
      // A coordinator saves its status when it begins and when it ends.
      let crash = CoordinatorCrash.description(in: directory)
      if last.map({ $0.isRunning || $0.generation != generation }) ?? (crash != nil) {
        state = .died
        error = crash ?? (isDiskFull ? "\(fullDisk) when the coordinator ended" : nil)
      }
      mayHaveWorkers = FileManager.default.fileExists(atPath: OutputEntry.activeHosts.url(in: directory).path)
      return
    }
    if isDiskFull { error = "\(fullDisk); the study continues as soon as there is some" }
    // The remaining values are known only to a running coordinator, which saves them.
    guard let last, last.generation == generation else { return }
    let age = time - last.time
    time = last.time
    elapsedSeconds = last.elapsedSeconds
    trialsPerHour = last.trialsPerHour
    secondsLeft = last.secondsLeft
    workers = last.workers
    omittedWorkers = last.omittedWorkers
    hosts = last.hosts
    // No status is saved while the report is written.
    guard age >= Self.maxAge, !isComplete else { return }
    staleSeconds = age.rounded()
    trialsPerHour = nil
    secondsLeft = nil
    for index in workers.indices {
      workers[index].secondsSinceLastSeen += age.rounded()
    }
  }

  /// The age in seconds from which a status is stale. It is saved every second, but the clocks of machines may differ.
  private static let maxAge = 20.0
}
