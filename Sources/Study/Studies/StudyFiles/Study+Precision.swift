extension Study {
  /// Returns the study with the floating-point precision with which it began, unless its file sets one.
  ///
  /// The default depends on the CPU, and a change would invalidate the results of the arms to which it applies.
  /// - Parameter storedStudy: the study of the output directory.
  package func keepingPrecision(of storedStudy: Study) -> Study {
    func withStoredPrecision(_ experiment: Experiment) -> Experiment {
      guard experiment.precision == .auto,
        let stored = storedStudy.experiments.first(where: { $0.name == experiment.name }),
        stored.arms.contains(where: stored.gainsFromBFloat16),
        experiment.arms.contains(where: experiment.gainsFromBFloat16)
      else { return experiment }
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
