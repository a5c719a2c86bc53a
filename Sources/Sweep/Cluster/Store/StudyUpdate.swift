import Coordination
import Files
import Foundation
import SQLite

/// Matches the trials of an edited study with stored trials of the same identity, whose IDs may differ.
package struct TrialMatching: Sendable {
  fileprivate let edited: [PlannedTrial]

  /// The stored number of each trial of the edited study; `nil` for new trials.
  package let storedNumbers: [Int?]

  package let omittedNumbers: [Int]

  /// The IDs that belong to different trials in the stored and the edited study, which prevents the update.
  package let conflictingIDs: [String]

  /// - Parameters:
  ///   - edited: the trials of the edited sweep, followed by any that were added to it; see `TrialAddition`.
  ///   - identities: digests of all that determines the result of each edited trial, and of `stored.allTrials`.
  package init(of edited: [PlannedTrial], in stored: StoredStudy, identities: (edited: [String], stored: [String?])) {
    self.edited = edited
    let all = stored.allTrials
    let allByID = Dictionary(uniqueKeysWithValues: all.map { ($0.id, $0) })
    var storedNumbers = edited.map { trial in
      allByID[trial.id].flatMap { identities.stored[$0.number] == identities.edited[trial.number] ? $0.number : nil }
    }
    var unmatched = Set(all.indices).subtracting(storedNumbers.compactMap(\.self))
    // The numbers are in descending order, so that `popLast` takes the lowest one.
    var renamed = Dictionary(grouping: unmatched.sorted(by: >)) { identities.stored[$0] }
    for trial in edited where storedNumbers[trial.number] == nil {
      guard let number = renamed[identities.edited[trial.number]]?.popLast() else { continue }
      storedNumbers[trial.number] = number
      unmatched.remove(number)
    }
    self.storedNumbers = storedNumbers
    omittedNumbers = unmatched.sorted()
    conflictingIDs = omittedNumbers.map { all[$0].id }.filter(Set(edited.map(\.id)).contains)
  }
}

extension StudyStore {
  /// Returns the paths of a trial's directory and of its log.
  private func paths(ofTrial id: String) -> [String] {
    let directory = URL(filePath: path).deletingLastPathComponent()
    return [OutputEntry.modelDirectory(ofTrial: id, in: directory).path, StudyLogs(of: directory).path(ofTrial: id)]
  }

  /// Matching trials keep their results, and trials that are left out are kept. No coordinator may be running.
  package func update(to sweep: Sweep, _ matching: TrialMatching) throws {
    precondition(matching.conflictingIDs.isEmpty, "conflicts have to be resolved by the user")
    try writeTransaction {
      try database.renumber(from: matching.storedNumbers + matching.omittedNumbers.map(Optional.some))
      try write(matching.edited, isNew: matching.storedNumbers.map { $0 == nil })
      // The fingerprint does not cover added trials, whose numbers may now belong to others.
      let isSamePlan = try database.value("SELECT fingerprint FROM study") == sweep.fingerprint
      let hadAddedTrials = try database.value("SELECT trials FROM study") != sweep.trials.count
      if !isSamePlan || hadAddedTrials { try invalidateAttempts() }
      try database.writeRows(
        of: "study",
        "UPDATE study SET name = ?, fingerprint = ?, text = ?, resolved = ?, plan = ?, planned = ?, trials = ?",
        [
          sweep.name, sweep.fingerprint, sweep.studyText, sweep.resolvedStudy, sweep.analysisPlan, sweep.trials.count,
          matching.edited.count,
        ])
    }
    try finishRenamingDirectories()
  }

  /// Requeues trials. Finished trials keep their results until they have new ones.
  package func retry(_ numbers: [Int]) throws {
    try writeTransaction {
      try invalidateAttempts()
      for number in numbers {
        // The table contains names that the output files of a finished trial had before the result was accepted.
        let hasResult = "EXISTS (SELECT 1 FROM result WHERE trial = ?1 AND NOT is_outdated)"
        try database.execute("DELETE FROM file WHERE trial = ?1 AND \(hasResult)", [number])
        try database.writeRows(
          of: "trial", "UPDATE trial SET epochs = NULL WHERE number = ?1 AND \(hasResult)", [number])
        try database.writeRows(of: "result", "UPDATE result SET is_outdated = 1 WHERE trial = ?", [number])
        try database.requeueTrials(where: "number = ?", [number])
      }
    }
  }

  /// Cancels trials that are not finished. No coordinator may be running.
  package func cancel(_ numbers: [Int]) throws {
    let unfinished = try trials().filter { numbers.contains($0.number) && !$0.state.isFinal }
    try apply(unfinished.map { .cancelled(trial: $0.number, reason: CancellationCause.request.description) })
  }

  /// Changes the secret of the tokens, so that no earlier attempt can deliver a result.
  private func invalidateAttempts() throws {
    try database.writeRows(of: "study", "UPDATE study SET secret = lower(hex(randomblob(32)))")
    try database.writeRows(of: "trial", "UPDATE trial SET state = 'pending' WHERE state = 'leased'")
  }

  private func write(_ trials: [PlannedTrial], isNew: [Bool]) throws {
    let storedIDs: [Int: String] = try database.rows("SELECT number, id FROM trial").reduce(into: [:]) { ids, row in
      try ids[row["number"]] = row["id"]
    }
    for number in trials.indices where !isNew[number] && storedIDs[number] != trials[number].id {
      // The trial gets a temporary ID, since the new ID may still belong to another trial. No real ID starts with an
      // asterisk.
      try database.execute("UPDATE trial SET id = '*' || number WHERE number = ?", [number])
      try database.execute("INSERT INTO renamed_directory VALUES (?, ?)", [storedIDs[number], trials[number].id])
    }
    for trial in trials {
      if isNew[trial.number] {
        try database.insert(trial)
      } else {
        try database.writeRows(
          of: "trial", "UPDATE trial SET id = ?2, payload = ?3 WHERE number = ?1 AND (id != ?2 OR payload != ?3)",
          [trial.number, trial.id, trial.payload])
      }
    }
  }

  /// Renames the directories that the store lists for renaming. If the process is killed meanwhile, the next process
  /// that opens the store finishes the renaming.
  func finishRenamingDirectories() throws {
    let renames = try withUserFacingErrors(path: path) {
      try database.rows("SELECT * FROM renamed_directory").map { row -> (source: String, target: String) in
        let source: String = try row["source"]
        let target: String = try row["target"]
        guard target.isSafeFileName, source.isSafeFileName || source == ".\(target)" else {
          throw Database.Failure.corrupted
        }
        return (source, target)
      }
    }
    guard !renames.isEmpty else { return }

    func rename(_ source: String, _ target: String) throws {
      // Missing files were renamed before, or belong to trials that never started.
      for (old, new) in zip(paths(ofTrial: source), paths(ofTrial: target))
      where FileManager.default.fileExists(atPath: old) {
        try DurableFile.rename(old, to: new)
      }
    }

    // Uses temporary names at first, since trials may have exchanged their IDs. No real ID starts with a period.
    for (source, target) in renames where !source.hasPrefix(".") {
      try rename(source, ".\(target)")
    }
    try writeTransaction { try database.execute("UPDATE renamed_directory SET source = '.' || target") }
    for (_, target) in renames {
      try rename(".\(target)", target)
    }
    try writeTransaction { try database.execute("DELETE FROM renamed_directory") }
  }
}

extension Database {
  /// Tables with a column `trial`, and whether their rows have checksums.
  private static let tablesOfTrials = [
    ("result", true), ("result_mismatch", true), ("file", true), ("incident", false),
  ]

  /// Inserts trials after those of the study, and before those that were left out, which they replace if they have
  /// their IDs.
  func add(_ addition: TrialAddition) throws {
    if let first = addition.trials.first?.number {
      for trial in addition.trials {
        let number: Int? = try value("SELECT number FROM trial WHERE id = ? AND number >= ?", [trial.id, first])
        if number != nil { try deleteTrial(trial.id) }
      }
      let omitted = try rows("SELECT number FROM trial WHERE number >= ? ORDER BY number", [first])
      try renumber(from: omitted.map { try $0["number"] }, startingAt: first + addition.trials.count)
      try addition.trials.forEach(insert)
    }
    try writeRows(
      of: "study", "UPDATE study SET trials = trials + ?1, upcoming = ?2 WHERE ?1 > 0 OR upcoming != ?2",
      [addition.trials.count, addition.upcomingCount])
  }

  private func deleteTrial(_ id: String) throws {
    for (table, _) in Self.tablesOfTrials {
      try execute("DELETE FROM \(table) WHERE trial = (SELECT number FROM trial WHERE id = ?)", [id])
    }
    try execute("DELETE FROM trial WHERE id = ?", [id])
  }

  /// Gives consecutive numbers to some trials.
  /// - Parameter oldNumbers: the stored number of each trial, in the new order; `nil` for new trials.
  fileprivate func renumber(from oldNumbers: [Int?], startingAt first: Int = 0) throws {
    // Trials get their new numbers before the rows that refer to them.
    try execute("PRAGMA defer_foreign_keys = ON")
    let columns = [("trial", "number", true)] + Self.tablesOfTrials.map { ($0, "trial", $1) }
    for (table, column, hasChecksum) in columns {
      // Uses negative numbers at first, since a new number may still belong to another trial.
      for case (let new, let old?) in zip(first..., oldNumbers) where old != new {
        try execute("UPDATE \(table) SET \(column) = ?2 WHERE \(column) = ?1", [old, -1 - new])
      }
      let statement = "UPDATE \(table) SET \(column) = -1 - \(column) WHERE \(column) < 0"
      if hasChecksum {
        try writeRows(of: table, statement)
      } else {
        try execute(statement)
      }
    }
  }

  func insert(_ trial: PlannedTrial) throws {
    try writeRows(
      of: "trial",
      """
      INSERT INTO trial (number, id, payload, state, attempts, failures, last_failed_attempt)
      VALUES (?, ?, ?, 'pending', 0, 0, 0)
      """, [trial.number, trial.id, trial.payload])
  }

  func requeueTrials(where condition: String, _ values: [(any Storable)?]) throws {
    // The reason for a cancellation is cleared, since it would otherwise be shown as the reason for a failure.
    let update = """
      UPDATE trial SET state = 'pending', failures = 0, failure_domains = NULL,
        failure = iif(state = 'cancelled', NULL, failure)
      """
    try writeRows(of: "trial", "\(update) WHERE \(condition)", values)
  }
}
