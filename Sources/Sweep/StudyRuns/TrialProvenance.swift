import Cluster
import Foundation
import TrialResults

/// The provenance fields of a `TrialResult`. Whole results would take far longer to decode.
struct TrialProvenance: Decodable {
  let trainingVersion: Int
  let machine: MachineInfo?

  /// Returns the origins of the results in an output directory, by trial number; empty without a readable store.
  static func all(in directory: URL) -> [Int: TrialProvenance] {
    // To a new reader, all trials have changed.
    let stored = (try? StudyReader(directory: directory).changedTrials()) ?? []
    let origins = parallelMap(stored.count) { TrialProvenance(result: stored[$0].result) }
    return Dictionary(uniqueKeysWithValues: zip(stored.map(\.number), origins)).compactMapValues(\.self)
  }

  /// Fails if there is no result, or if it cannot be decoded.
  init?(result: Data?) {
    guard let result, let origin = try? JSONDecoder().decode(Self.self, from: result) else { return nil }
    self = origin
  }
}
