import Randomness

extension Study {
  /// Returns all trials, ordered by number.
  ///
  /// Seeds are derived from the study's seed, the experiment's name and the replicate, so that additional experiments,
  /// arms or trials do not change the existing ones.
  package func trials() -> [Trial] {
    var trials: [Trial] = []
    for (experiment, fullExperiment) in zip(experiments, fullExperiments) {
      // Trials of a subset have the same IDs as in the full study.
      let digits = max(2, "\(fullExperiment.trialsPerArm - 1)".count)
      for arm in experiment.arms {
        for replicate in 0..<experiment.trialsPerArm {
          let padding = String(repeating: "0", count: digits - "\(replicate)".count)
          let id = "\(experiment.name)-\(arm.name)-\(padding)\(replicate)"
          trials.append(trial(number: trials.count, id: id, replicate: replicate, of: arm, in: experiment))
        }
      }
    }
    return trials
  }

  private func trial(number: Int, id: String, replicate: Int, of arm: Arm, in experiment: Experiment) -> Trial {
    let imageSeed = RandomGenerator.derive(seed, "experiment", experiment.name, "images")
    let searchSeed = RandomGenerator.derive(seed, "experiment", experiment.name, "search")
    let round = replicate / (experiment.source.foldCount ?? 1)
    let rateIndex = experiment.ratesOnlyVaryReplicates(of: arm) ? replicate : round
    let rateSeed = RandomGenerator.derive(seed, "experiment", experiment.name, "learning rate", "\(rateIndex)")
    let trainingSeed = RandomGenerator.derive(seed, "experiment", experiment.name, "training", "\(replicate)")
    var experiment = experiment
    experiment.arms = []
    if let folds = experiment.source.foldCounts {
      experiment.images = folds[replicate % folds.count].limited(to: subset?.imagesPerSplit ?? .max)
    }
    let hyperparameters = arm.hyperparameters(round: round, rateSeed: rateSeed, searchSeed: searchSeed)
    let trial = Trial(
      number: number, id: id, replicate: replicate, learningRate: hyperparameters.learningRate, seed: trainingSeed,
      imageSeed: imageSeed, experiment: experiment,
      arm: arm.applying(arm.sampledValues(round: round, seed: searchSeed)), instructionSet: instructionSet,
      requiredDevice: device.requiredDevice)
    return trial.applying(hyperparameters)
  }

  /// Returns the study with the precision and the instruction set with which it began, unless its file names them.
  /// Their defaults depend on the machine and on `verify`, and a change would make all results incomparable.
  /// - Parameter begun: the study of the output directory.
  package func keepingArithmetic(of begun: Study) -> Study {
    func keepingPrecision(_ experiment: Experiment) -> Experiment {
      guard experiment.precision == .auto, let earlier = begun.experiments.first(where: { $0.name == experiment.name }),
        experiment.arms.first?.model == earlier.arms.first?.model
      else { return experiment }
      var experiment = experiment
      experiment.usesBFloat16 = earlier.usesBFloat16
      return experiment
    }

    var study = self
    study.experiments = experiments.map(keepingPrecision)
    study.subset?.fullExperiments = fullExperiments.map(keepingPrecision)
    if !namesInstructionSet { study.instructionSet = begun.instructionSet }
    return study
  }
}
