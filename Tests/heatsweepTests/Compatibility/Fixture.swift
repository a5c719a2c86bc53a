import Cluster
import Coordination
import Documents
import Foundation
import SQLite
import Testing

/// An archive of files that a `Release` has written, which stands for those of users. It is never written again.
///
/// A study's archive has `study.yaml`, its images, the directory `output`, and in `expected` what commands printed.
enum Fixture: String {
  /// A finished comparison of two arms on synthetic images.
  case comparison

  /// A Bayesian search with pruning that was stopped, with finished, pruned, interrupted and pending trials.
  case search

  /// A cross-validation on scans with masks and patients, with an external test and exported models.
  case masks

  /// A study with sites, groups, a finished search and many settings of arms, without images and models. Since 4.0,
  /// it also has the center as a region, and since 5.0, an arm that ignores concepts.
  case settings

  /// The reference of the manual, the shipped study files and a host file.
  case interface

  /// Returns a sandbox with the files.
  func sandbox(of release: Release = .version3) throws -> StudySandbox {
    let sandbox = try StudySandbox()
    try sandbox.unpack(release.folder.appending(path: "\(rawValue).tar.gz"))
    return sandbox
  }
}

extension StudySandbox {
  func unpack(_ archive: URL) throws {
    let tar = try ProgramRun(["tar", "xzf", archive.path], in: root, program: URL(filePath: "/usr/bin/env"))
    try #require(try tar.waitForExit() == 0, "\(tar.errors)")
  }

  /// Brings the store of `output` to a format and changes it by SQL statements, as if it were written that way.
  func rewriteStore(_ sql: String, in format: StoreFormat = .current) throws {
    let next = StoreFormat(firstVersion: format.firstVersion, migrations: format.migrations + [{ try $0.execute(sql) }])
    let path = file(StudyStore.fileName).path
    let database = try Database(path: path)
    try next.migrate(database, at: path)
    try database.execute("PRAGMA user_version = \(format.version)")
  }
}

/// Returns the SQL statement that replaces a text in a column with JSON.
func replacement(of old: String, by new: String, in table: String, _ column: String) -> String {
  "UPDATE \(table) SET \(column) = CAST(replace(CAST(\(column) AS TEXT), '\(old)', '\(new)') AS BLOB);"
}

/// Creates the store again, for another sweep or with other results.
/// - Parameter payload: returns the result of a trial by its ID; `nil` to keep it.
func replaceResults(of sandbox: StudySandbox, in sweep: Sweep? = nil, _ payload: (String) -> Data?) throws {
  let stored = try StoredStudy(directory: sandbox.output)
  for suffix in ["", "-wal", "-shm"] {
    try? FileManager.default.removeItem(at: sandbox.file(StudyStore.fileName + suffix))
  }
  let store = try StudyStore(directory: sandbox.output, sweep: sweep ?? stored.sweep)
  for record in stored.trials {
    let work = TrialAttempt(trialNumber: record.number, number: 1)
    let bytes = try #require(payload(record.id) ?? record.result)
    let result = ResultReport(attempt: work, requestNumber: 1, digest: record.id, kind: .done, payload: bytes)
    try store.apply([.leased(work, worker: "w"), .accepted(result, worker: "w")])
  }
}
