import Cluster
import Foundation
import TrialResults

/// The provenance fields of a `TrialResult`. Whole results would take far longer to decode.
struct TrialProvenance: Decodable {
  let trainingVersion: Int
  let machine: MachineInfo?

  /// Returns the provenance of each result in an output directory, by trial number; empty without a readable store.
  static func all(in directory: URL) -> [Int: TrialProvenance] {
    // To a new reader, all trials have changed.
    let stored = (try? StudyReader(directory: directory).changedTrials()) ?? []
    let provenances = parallelMap(stored.count) { TrialProvenance(result: stored[$0].result) }
    return Dictionary(uniqueKeysWithValues: zip(stored.map(\.number), provenances)).compactMapValues(\.self)
  }

  /// Fails if there is no result, or if it cannot be decoded.
  init?(result: Data?) {
    guard let result, let provenance = try? JSONDecoder().decode(Self.self, from: result) else { return nil }
    self = provenance
  }
}
