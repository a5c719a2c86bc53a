import Documents
import Files

/// One of several parts of a study that are run independently and merged afterwards. Replicate k of every arm is in
/// the same shard, so that the trials that are compared in pairs are trained in the same run.
package struct Shard: Sendable, Equatable, CustomStringConvertible {
  /// The number of the shard, from 1.
  private let number: Int

  private let count: Int

  /// Parses a text such as `1/2`.
  package init?(_ text: String) {
    guard let match = text.wholeMatch(of: /(\d{1,6})\/(\d{1,6})/), let number = Int(match.1), let count = Int(match.2),
      number >= 1, number <= count
    else { return nil }
    self.number = number
    self.count = count
  }

  package var description: String { "\(number)/\(count)" }

  /// Returns the `Trial.number` of each trial that belongs to another shard.
  /// - Throws: `HeatsweepError` if the study cannot be sharded, or if this shard would be empty.
  package func excludedTrialNumbers(among trials: [Trial]) throws -> Set<Int> {
    if let reason = Self.reasonNotShardable(of: trials) { throw HeatsweepError("--shard \(self): \(reason)") }
    let others = trials.filter { $0.replicate % count != number - 1 }
    guard others.count < trials.count else {
      let replicates = Set(trials.map(\.replicate)).count
      let advice = "with \(replicates.counted("trial")) per arm, use at most \(replicates.counted("shard"))"
      throw HeatsweepError("--shard \(self): the shard is empty; \(advice)")
    }
    return Set(others.map(\.number))
  }

  /// Returns an error message if the trials cannot be trained independently of each other; otherwise `nil`.
  package static func reasonNotShardable(of trials: [Trial]) -> String? {
    if trials.contains(where: { $0.experiment.finalTrials != nil && !$0.isFinal }) {
      return "the final trials depend on all trials of their search; remove `final_trials`"
    }
    if let arm = trials.first(where: \.arm.isAdaptive)?.arm {
      return "arm `\(arm.name)` has a Bayesian search, whose trials depend on each other; use the sampler `sobol`"
    }
    guard let arm = trials.first(where: { $0.arm.pruner != .none })?.arm else { return nil }
    return "arm `\(arm.name)` has a pruner, which compares its trials with each other; remove `pruner`"
  }
}
