import Coordination
import Files
import Foundation

/// A study as the cluster runs it: a list of trials, whose payloads only the `TrialRunner` of a worker decodes.
package struct Sweep: Sendable {
  package let name: String
  package let studyText: String

  /// The study with all defaults resolved against its images and weights, so that it can be read without them.
  package let resolvedStudy: Data

  /// The comparisons that were planned before results were known.
  package let analysisPlan: Data

  package let trials: [PlannedTrial]

  /// SHA-256 digest of all IDs and payloads.
  package let fingerprint: String

  /// Numbers the trials. Throws `HeatsweepError` for duplicate and invalid IDs.
  package init(
    name: String, studyText: String, resolvedStudy: Data = Data(), analysisPlan: Data = Data(), trials: [PlannedTrial]
  ) throws {
    var ids = Set<String>()
    for trial in trials {
      guard trial.id.isSafeFileName else {
        throw HeatsweepError("trial ID '\(trial.id)': expected letters, digits, '.', '_' and '-' only")
      }
      guard ids.insert(trial.id).inserted else { throw HeatsweepError("duplicate trial ID '\(trial.id)'") }
    }
    self.name = name
    self.studyText = studyText
    self.resolvedStudy = resolvedStudy
    self.analysisPlan = analysisPlan
    fingerprint = Self.fingerprint(of: trials)
    self.trials = trials.enumerated().map { PlannedTrial(number: $0, id: $1.id, payload: $1.payload) }
  }

  static func fingerprint(of trials: [PlannedTrial]) -> String {
    var hash = SHA256()
    for trial in trials {
      hash.update("\(trial.id) \(trial.payload.count)\n")
      hash.update(trial.payload)
    }
    return hash.hexDigest
  }
}
