import Search

extension Experiment {
  /// The `alternatives` of all arms: one configuration per combination of an arm's categorical values.
  package var alternatives: [Arm] { arms.flatMap(\.alternatives) }

  /// Whether the experiment is a hyperparameter search, by a grid or by sampling.
  package var isSearch: Bool { arms.contains { $0.sweep != nil || $0.samplesTunedHyperparameters } }

  /// Returns the number of an arm's trials that are not final.
  package func searchTrialCount(of arm: Arm) -> Int {
    finalTrials == nil || arm.samplesTunedHyperparameters ? trialsPerArm : 0
  }

  /// Returns the maximum number of an arm's final trials. Without randomness, further seeds would give the same model.
  package func finalTrialCount(of arm: Arm) -> Int {
    guard let finalTrials else { return 0 }
    return (arm.alternatives.allSatisfy(\.isDeterministic) ? 1 : finalTrials) * (source.foldCount ?? 1)
  }

  /// Returns the number of an arm's trials that exist from the start: all except the final trials of a search.
  package func plannedTrialCount(of arm: Arm) -> Int {
    arm.samplesTunedHyperparameters ? trialsPerArm : trialCount(of: arm)
  }

  /// Returns the maximum number of an arm's trials.
  package func trialCount(of arm: Arm) -> Int {
    searchTrialCount(of: arm) + finalTrialCount(of: arm)
  }

  /// The maximum number of trials in all arms.
  package var trialCount: Int { arms.map(trialCount(of:)).reduce(0, +) }

  /// The field that says how many models of each arm are compared, and its value.
  package var comparedTrials: (field: String, count: Int) {
    finalTrials.map { ("final_trials", $0) } ?? ("trials_per_arm", trialsPerArm)
  }

  /// Returns the sampled settings that tell the configurations of an arm apart. Without folds, these are all of them.
  /// A cross-validation trains each configuration once per fold, so that settings that vary between folds are left out.
  package func tunedSettings(of arm: Arm) -> [String] {
    arm.stages.flatMap { stage in
      stage.searchSpace.dimensions.filter { source.foldCount == nil || !stage.variesOnlyReplicates($0) }.map(\.name)
    }
  }
}
