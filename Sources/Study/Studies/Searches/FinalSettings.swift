/// The origin of the settings of a final trial, which is one of those that `Experiment.finalTrials` adds.
package enum FinalSettings: Codable, Sendable, Equatable {
  /// The arm has no search.
  case fixed

  /// The search has yet to end. Until then, the trial has placeholders.
  case awaitingWinner

  /// The settings are those of this `Trial.round` of the search.
  case winner(round: Int)
}

extension Trial {
  package var isFinal: Bool { finalSettings != nil }

  /// Whether the trial trains the winner of a search again, and so has to wait for all trials of that search.
  package var repeatsWinner: Bool { isFinal && finalSettings != .fixed }

  /// The `round` whose settings the trial repeats; `nil` if there is none, or none yet.
  package var winnerRound: Int? { if case .winner(let round) = finalSettings { round } else { nil } }
}

extension Experiment {
  /// Returns the number of an arm's trials that are not final.
  package func searchTrialCount(of arm: Arm) -> Int {
    finalTrials == nil || arm.samplesTunedHyperparameters ? trialsPerArm : 0
  }

  /// Returns the number of an arm's final trials. Without randomness, further seeds would give the same model.
  package func finalTrialCount(of arm: Arm) -> Int {
    guard let finalTrials else { return 0 }
    return (arm.alternatives.allSatisfy(\.isDeterministic) ? 1 : finalTrials) * (source.foldCount ?? 1)
  }

  package func trialCount(of arm: Arm) -> Int {
    searchTrialCount(of: arm) + finalTrialCount(of: arm)
  }

  /// The number of trials in all arms.
  package var trialCount: Int { arms.map(trialCount(of:)).reduce(0, +) }

  /// The field that says how many models of each arm are compared, and its value.
  package var comparedTrials: (field: String, count: Int) {
    finalTrials.map { ("final_trials", $0) } ?? ("trials_per_arm", trialsPerArm)
  }
}
