import Cluster
import Coordination
import Files
import Foundation
import Studies

/// The conversion between the trials of a study and their serialized form, which is opaque to the coordinator.
extension Sweep {
  init(_ study: Study, text: String, trials: [Trial]) throws {
    // The IDs of final trials are checked now, and not after their search.
    let lastFinals = trials.uniqued(by: \.armID).compactMap { study.finalTrials(repeating: $0).last }
    if let trial = lastFinals.first(where: { !$0.id.isSafeFileName }) {
      throw HeatsweepError("trial ID '\(trial.id)' is too long for a file name; shorten the name of its experiment")
    }
    let planned = try parallelMap(trials.count) { try PlannedTrial(trials[$0]) }
    try self.init(
      name: study.name, studyText: text, resolvedStudy: try JSONEncoder.stable.encode(study),
      analysisPlan: try JSONEncoder.stable.encode(AnalysisPlan(study)), trials: planned)
  }

  /// Returns a copy with new paths of files, which are no part of a trial's identity, so that it keeps its result.
  func relocated(study: Study, trials movedTrials: [Trial]) throws -> Sweep {
    precondition(movedTrials.count == trials.count)
    return try Sweep(
      name: name, studyText: studyText, resolvedStudy: try JSONEncoder.stable.encode(study), analysisPlan: analysisPlan,
      trials: movedTrials.map(PlannedTrial.init))
  }
}

extension PlannedTrial {
  init(_ trial: Trial) throws {
    self.init(number: trial.number, id: trial.id, payload: try trial.payload())
  }
}

extension StoredStudy {
  /// - Throws: `HeatsweepError` if a trial has a value that no study file can have.
  func decodedTrials() throws -> [Trial] {
    try parallelMap(trials.count) { try decodedTrial(trials[$0]) }
  }

  /// Returns the trials of `sweep`, which lacks the final trials of searches.
  func plannedTrials() throws -> [Trial] {
    Array(try decodedTrials().prefix(sweep.trials.count))
  }

  func decodedTrial(_ stored: StoredTrial) throws -> Trial {
    try Trial(stored, in: directory, isLeftOut: stored.number >= trials.count)
  }
}

extension Trial {
  /// Decodes and checks a trial of an output directory.
  /// - Parameter isLeftOut: whether an edit has left the trial out, so that it keeps its former number.
  init(_ stored: StoredTrial, in directory: URL, isLeftOut: Bool = false) throws {
    try self.init(payload: stored.plan.payload)
    let isInPlace = id == stored.id && (number == stored.number || isLeftOut)
    if let reason = isInPlace ? storedValueError : "has the ID or number of another trial" {
      throw HeatsweepError.invalidStoredValue("trial \(stored.id): \(reason)", in: directory)
    }
  }
}

extension StudyRun {
  /// Returns a trial of the running study. It is decoded only if the coordinator has added it.
  func trial(_ stored: StoredTrial) throws -> Trial {
    try stored.number < trials.count ? trials[stored.number] : Trial(stored, in: directory)
  }
}

extension HeatsweepError {
  static func invalidStoredValue(_ reason: String, in directory: URL) -> HeatsweepError {
    let path = OutputEntry.store.url(in: directory).path
    return HeatsweepError("\(path): \(reason); the file was changed by another program, so restore a backup")
  }
}
