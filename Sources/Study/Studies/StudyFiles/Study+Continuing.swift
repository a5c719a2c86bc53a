import Kernels

extension Study {
  /// Returns this study with the precision, and with validation scored, as when the study began.
  ///
  /// The default precision depends on the version of heatsweep, and `auto` on the CPU. Resolving them anew would
  /// invalidate the results of the arms with frozen layers.
  /// - Parameter storedStudy: the study that is stored in the output directory.
  package func continuing(_ storedStudy: Study) -> Study {
    func continued(_ experiment: Experiment) -> Experiment {
      guard let stored = storedStudy.experiments.first(where: { $0.name == experiment.name }) else { return experiment }
      var experiment = experiment
      experiment.evaluation.validatesSwaps = stored.evaluation.validatesSwaps
      if experiment.precision ?? .auto == .auto { experiment.usedPrecision = stored.usedPrecision }
      experiment.precision = experiment.precision ?? stored.precision
      return experiment
    }

    var study = self
    study.allowsMixedPrecision = storedStudy.allowsMixedPrecision
    study.experiments = experiments.map(continued)
    study.subset?.fullExperiments = fullExperiments.map(continued)
    return study
  }
}

extension Experiment {
  /// Returns the format of an arm's trials, which is Float32 unless it may have frozen layers that another speeds up.
  func usedPrecision(of arm: Arm) -> ProductFormat {
    guard usedPrecision != .float32 else { return .float32 }
    let gains = arm.alternatives.contains { settings in
      settings.isPretrained && settings.trainableLayers != .all
        && (usedPrecision == .int16 || (try? settings.backbone(for: source.format))?.isMostlyDense == true)
    }
    return gains ? usedPrecision : .float32
  }
}
