extension Study {
  /// Returns this study with `precision: auto` resolved, and validation scored, as when the study began.
  ///
  /// `auto` depends on the CPU. Resolving it differently on another machine would invalidate the results of the arms
  /// that use bfloat16. Before version 5, `auto` was also the default.
  /// - Parameter storedStudy: the study that is stored in the output directory.
  package func continuing(_ storedStudy: Study) -> Study {
    func continued(_ experiment: Experiment) -> Experiment {
      guard let stored = storedStudy.experiments.first(where: { $0.name == experiment.name }) else { return experiment }
      var experiment = experiment
      experiment.evaluation.validatesSwaps = stored.evaluation.validatesSwaps
      if experiment.precision == nil, stored.precision == .auto { experiment.precision = .auto }
      guard experiment.precision == .auto,
        stored.arms.contains(where: stored.gainsFromBFloat16),
        experiment.arms.contains(where: experiment.gainsFromBFloat16)
      else { return experiment }
      experiment.usesBFloat16 = stored.usesBFloat16
      return experiment
    }

    var study = self
    study.experiments = experiments.map(continued)
    study.subset?.fullExperiments = fullExperiments.map(continued)
    return study
  }
}

extension Experiment {
  /// Returns whether an arm may have frozen layers that bfloat16 would speed up. Other arms ignore the precision.
  package func gainsFromBFloat16(_ arm: Arm) -> Bool {
    guard source.format.isResolved else { return false }
    return arm.alternatives.contains { arm in
      arm.isPretrained && arm.trainableLayers != .all
        && (try? arm.backbone(for: source.format))?.gainsFromBFloat16 == true
    }
  }
}
