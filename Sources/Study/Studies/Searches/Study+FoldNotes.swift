import Documents

extension Study {
  /// Messages that explain to the user how the folds of a cross-validation affect the number of trials.
  package var foldNotes: [String] {
    fullExperiments.compactMap { experiment -> String? in
      guard let foldCount = experiment.source.foldCount else { return nil }
      let trials = "\(experiment.trialsPerArm.counted("trial")) per arm"
      let roundedUp = experiment.requestedTrialsPerArm.map { "\(trials) instead of \($0)" }
      guard experiment.arms.contains(where: \.samplesTunedHyperparameters) else {
        return roundedUp.map { "\($0), so that all \(foldCount) folds are tested equally often." }
      }
      let rounds = (experiment.trialsPerArm / foldCount).counted("round")
      return "\(roundedUp ?? trials): \(rounds), each of which trains one configuration on all \(foldCount) folds."
    }.uniqued()
  }
}
