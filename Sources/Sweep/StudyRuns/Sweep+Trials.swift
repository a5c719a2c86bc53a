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

  func decodedTrials() throws -> [Trial] {
    try parallelMap(trials.count) { try Trial(payload: trials[$0].payload) }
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
