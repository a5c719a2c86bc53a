import Documents
import Search

extension Experiment {
  /// The `alternatives` of all arms: one configuration per combination of an arm's categorical values.
  package var alternatives: [TrainingSettings] { arms.flatMap(\.alternatives) }

  /// The `alternatives`, each with its arm.
  package var namedAlternatives: [(arm: Arm, settings: TrainingSettings)] {
    arms.flatMap { arm in arm.alternatives.map { (arm, $0) } }
  }

  /// Whether the experiment is a hyperparameter search, by a grid or by sampling.
  package var isSearch: Bool { arms.contains { $0.search.gridPoint != nil || $0.samplesTunedHyperparameters } }

  /// Returns the number of an arm's trials, excluding its final trials. With `final_trials`, an arm that tunes nothing
  /// has only final trials, so the result is 0.
  package func searchTrialCount(of arm: Arm) -> Int {
    guard !arm.samplesTunedHyperparameters else { return trialsPerArm }
    return finalTrials == nil ? min(trialsPerArm, distinctModelCount(of: arm.alternatives)) : 0
  }

  /// Returns the maximum number of an arm's final trials: seeds times folds.
  package func finalTrialCount(of alternatives: [TrainingSettings]) -> Int {
    min((finalTrials ?? 0) * (source.foldCount ?? 1), distinctModelCount(of: alternatives))
  }

  /// A deterministic arm gives one model per fold, which further seeds would only repeat.
  private func distinctModelCount(of alternatives: [TrainingSettings]) -> Int {
    alternatives.allSatisfy(\.isDeterministic) ? source.foldCount ?? 1 : .max
  }

  /// Returns the number of an arm's trials that exist from the start: all except the final trials of a search.
  package func plannedTrialCount(of arm: Arm) -> Int {
    arm.samplesTunedHyperparameters ? trialsPerArm : trialCount(of: arm)
  }

  /// Returns the maximum number of an arm's trials.
  package func trialCount(of arm: Arm) -> Int {
    searchTrialCount(of: arm) + finalTrialCount(of: arm.alternatives)
  }

  /// Returns the number of an arm's models whose weights are kept. Before final trials, only the winner's are.
  package func keptModelCount(of arm: Arm) -> Int {
    min(searchTrialCount(of: arm), finalTrials == nil ? .max : source.foldCount ?? 1)
      + finalTrialCount(of: arm.alternatives)
  }

  /// The maximum number of trials in all arms.
  package var trialCount: Int { arms.map(trialCount(of:)).reduce(0, +) }

  /// The name and the value of the field that sets how many models per arm are compared: `final_trials` if it is set,
  /// and otherwise `trials_per_arm`.
  package var comparedTrials: (field: String, count: Int) {
    finalTrials.map { ("final_trials", $0) } ?? ("trials_per_arm", trialsPerArm)
  }

  /// Returns the paths of the sampled settings that identify a hyperparameter configuration of an arm. Without
  /// cross-validation, all sampled settings are returned. With cross-validation, a narrow learning-rate range is left
  /// out, since its value differs between the folds of one configuration.
  package func tunedSettings(of arm: Arm) -> [String] {
    arm.stages.map(\.search).flatMap { search in
      search.space.dimensions.filter { source.foldCount == nil || !search.variesOnlyReplicates($0) }.map(\.name)
    }.uniqued()
  }
}
