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

  /// Returns the sweep with a study and trials that differ only in the paths of their files.
  func moved(to study: Study, trials movedTrials: [Trial]) throws -> Sweep {
    precondition(movedTrials.count == trials.count)
    let planned = try zip(trials, movedTrials).map {
      PlannedTrial(id: $0.id, payload: try $1.payload(), identity: $0.identity)
    }
    return try Sweep(
      name: name, studyText: studyText, resolvedStudy: try JSONEncoder.stable.encode(study), analysisPlan: analysisPlan,
      trials: planned)
  }
}
