extension Study {
  /// Returns the study with the floating-point precision with which it began, unless its file sets one. The default
  /// depends on the CPU, and a change would make all results incomparable.
  /// - Parameter storedStudy: the study of the output directory.
  package func keepingPrecision(of storedStudy: Study) -> Study {
    func keeping(_ experiment: Experiment) -> Experiment {
      guard experiment.precision == .auto,
        let earlier = storedStudy.experiments.first(where: { $0.name == experiment.name }),
        experiment.arms.first?.model == earlier.arms.first?.model
      else { return experiment }
      var experiment = experiment
      experiment.usesBFloat16 = earlier.usesBFloat16
      return experiment
    }

    var study = self
    study.experiments = experiments.map(keeping)
    study.subset?.fullExperiments = fullExperiments.map(keeping)
    return study
  }
}
