import Cluster
import Coordination
import Files
import Foundation
import Studies

/// The conversion between the trials of a study and their serialized form, which is opaque to the coordinator.
extension Sweep {
  init(_ study: Study, text: String, trials: [Trial]) throws {
    let planned = try parallelMap(trials.count) { index in
      let trial = trials[index]
      return PlannedTrial(id: trial.id, payload: try trial.payload(), identity: trial.identity)
    }
    try self.init(
      name: study.name, studyText: text, resolvedStudy: try JSONEncoder.stable.encode(study),
      analysisPlan: try JSONEncoder.stable.encode(AnalysisPlan(study)), trials: planned)
  }

  /// Returns a copy with new paths of files. Each trial keeps its `identity` (input digest), and so its result.
  func relocated(study: Study, trials movedTrials: [Trial]) throws -> Sweep {
    precondition(movedTrials.count == trials.count)
    let planned = try zip(trials, movedTrials).map { old, moved in
      PlannedTrial(id: old.id, payload: try moved.payload(), identity: old.identity)
    }
    return try Sweep(
      name: name, studyText: studyText, resolvedStudy: try JSONEncoder.stable.encode(study), analysisPlan: analysisPlan,
      trials: planned)
  }
}

extension StoredStudy {
  /// - Throws: `HeatsweepError` if a trial has a value that no study file can have.
  func decodedTrials() throws -> [Trial] {
    try parallelMap(trials.count) { try decodedTrial(trials[$0]) }
  }

  func decodedTrial(_ stored: StoredTrial) throws -> Trial {
    let trial = try Trial(payload: stored.plan.payload)
    // A trial that an edit has left out keeps its former number.
    let isInPlace = trial.id == stored.id && (trial.number == stored.number || stored.number >= trials.count)
    if let reason = isInPlace ? trial.storedValueError : "has the ID or number of another trial" {
      throw HeatsweepError.invalidStoredValue("trial \(stored.id): \(reason)", in: directory)
    }
    return trial
  }
}

extension HeatsweepError {
  static func invalidStoredValue(_ reason: String, in directory: URL) -> HeatsweepError {
    let path = OutputEntry.store.url(in: directory).path
    return HeatsweepError("\(path): \(reason); the file was changed by another program, so restore a backup")
  }
}
