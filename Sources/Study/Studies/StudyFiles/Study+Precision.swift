extension Study {
  /// Returns the study with the floating-point precision with which it began, unless its file sets one.
  ///
  /// The default depends on the CPU and on the models, and a change would invalidate all results of an experiment. It
  /// is therefore chosen again only if the experiment uses none of its previous architectures, and has no results.
  /// - Parameter storedStudy: the study of the output directory.
  package func keepingPrecision(of storedStudy: Study) -> Study {
    func withStoredPrecision(_ experiment: Experiment) -> Experiment {
      guard experiment.precision == .auto,
        let stored = storedStudy.experiments.first(where: { $0.name == experiment.name })
      else { return experiment }
      let storedModels = stored.alternatives.map(\.model)
      guard experiment.alternatives.contains(where: { storedModels.contains($0.model) }) else { return experiment }
      var experiment = experiment
      experiment.usesBFloat16 = stored.usesBFloat16
      return experiment
    }

    var study = self
    study.experiments = experiments.map(withStoredPrecision)
    study.subset?.fullExperiments = fullExperiments.map(withStoredPrecision)
    return study
  }
}
