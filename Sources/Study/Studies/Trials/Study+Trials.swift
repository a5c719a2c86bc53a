import Randomness
import Search

extension Study {
  /// Returns all trials, ordered by number.
  ///
  /// Seeds are derived from the study's seed, the experiment's name and the replicate, so that additional experiments,
  /// arms or trials do not change the existing ones.
  package func trials() -> [Trial] {
    var trials: [Trial] = []
    for (experiment, fullExperiment) in zip(experiments, fullExperiments) {
      // Trials of a subset (the study reduced for a quick run) have the same IDs as in the full study.
      let digits = max(2, "\(fullExperiment.trialsPerArm - 1)".count)
      for arm in experiment.arms {
        let stages = arm.stages
        let digests = stages.map(\.alternativesDigest)
        let useBFloat16 = stages.map { experiment.usesBFloat16 && experiment.gainsFromBFloat16($0) }
        for replicate in 0..<experiment.searchTrialCount(of: arm) {
          let padding = String(repeating: "0", count: digits - "\(replicate)".count)
          let id = "\(experiment.name)-\(arm.name)-\(padding)\(replicate)"
          let stage = arm.stageIndex(ofRound: replicate / (experiment.source.foldCount ?? 1))
          let index = stage ?? 0
          var trial = trial(number: trials.count, id: id, replicate: replicate, of: stages[index], in: experiment)
          trial.searchStage = stage
          if stage != nil { trial.fixedValues = arm.fixedValues(of: trial.arm) }
          trial.alternativesDigest = digests[index]
          trial.experiment.usesBFloat16 = useBFloat16[index]
          trials.append(trial)
        }
        for index in 0..<experiment.finalTrialCount(of: arm) {
          var trial = finalTrial(index, number: trials.count, of: arm, in: experiment)
          trial.replicate += fullExperiment.trialsPerArm
          trial.experiment.usesBFloat16 = useBFloat16[0]
          trials.append(trial)
        }
      }
    }
    return trials
  }

  /// Returns all trials. Those whose settings have not changed in the study file keep their stored values, even if the
  /// samplers of this version would give other ones.
  /// - Parameter storedStudy: the study of the output directory, of which this one may be an edited version.
  package func trials(reusingHyperparametersOf stored: [Trial], of storedStudy: Study) -> [Trial] {
    let storedValues = Dictionary(stored.map { ($0.id, $0.sampledValues) }) { first, _ in first }
    // `overrides` maps the identity (settings hash) that the current sampler gives a stored trial to its stored values.
    // A trial of this study has such an identity if, and only if, its settings have not changed.
    var overrides: [String: SettingValues] = [:]
    for resampled in storedStudy.trials() {
      guard let values = storedValues[resampled.id], values != resampled.sampledValues else { continue }
      overrides[resampled.identity] = values
    }
    guard !overrides.isEmpty else { return trials() }
    return trials().map { trial in
      guard let values = overrides[trial.identity] else { return trial }
      // If an edited search space excludes the stored values, the trial keeps its new ones.
      return applying(values, to: trial) ?? trial
    }
  }

  /// Returns one of the trials with other sampled values; `nil` if they are not in the search space of its arm.
  /// - Parameter winnerRound: the round from which the values come, if the trial `repeatsWinner`.
  package func applying(_ values: SettingValues, to trial: Trial, winnerRound: Int? = nil) -> Trial? {
    guard let experiment = experiments.first(where: { $0.name == trial.experiment.name }),
      let arm = experiment.arms.first(where: { $0.name == trial.arm.name }), trial.repeatsWinner == (winnerRound != nil)
    else { return nil }
    let stageIndex = arm.stageIndex(ofRound: winnerRound ?? trial.round)
    let stage = arm.stages[stageIndex ?? 0]
    guard let index = stage.searchSpace.subspaceIndex(of: values) else { return nil }
    var trial = trial
    trial.arm = stage.alternative(at: index).applyingNumbers(of: values)
    trial.sampledValues = values
    if trial.isFinal { trial.arm.pruner = .none }
    if let winnerRound {
      trial.finalSettings = .winner(round: winnerRound)
      trial.searchStage = stageIndex
      trial.experiment.usesBFloat16 = experiment.usesBFloat16 && experiment.gainsFromBFloat16(stage)
    }
    if trial.searchStage != nil { trial.fixedValues = arm.fixedValues(of: trial.arm) }
    return trial
  }

  /// Returns the seed of the Sobol sequence and of the Bayesian sampler, which is the same for all arms.
  package func searchSeed(of experiment: Experiment) -> UInt64 {
    RandomGenerator.derive(seed, "experiment", experiment.name, "search")
  }

  /// Its ID, its seed and its placeholders, and so its identity, stay the same if the search is extended or refined.
  private func finalTrial(_ index: Int, number: Int, of arm: Arm, in experiment: Experiment) -> Trial {
    let id = "\(experiment.name)-\(arm.name)-final-\(index < 10 ? "0" : "")\(index)"
    var trial = trial(number: number, id: id, replicate: index, of: arm.stages[0], in: experiment)
    trial.seed = RandomGenerator.derive(seed, "experiment", experiment.name, "final", "\(index)")
    trial.arm.pruner = .none
    trial.finalSettings = arm.samplesTunedHyperparameters ? .awaitingWinner : .fixed
    if trial.repeatsWinner { trial.sampledValues = [:] }
    return trial
  }

  private func trial(number: Int, id: String, replicate: Int, of arm: Arm, in experiment: Experiment) -> Trial {
    let point = point(replicate: replicate, of: arm, in: experiment)
    let values = arm.searchSpace.values(at: point)
    let sampledArm = arm.alternative(at: arm.searchSpace.subspaceIndex(containing: point)).applyingNumbers(of: values)
    let trainingSeed = RandomGenerator.derive(seed, "experiment", experiment.name, "training", "\(replicate)")
    // A worker needs only the trial's own arm, and the numbers of images in its fold.
    var trialExperiment = experiment
    trialExperiment.arms = []
    if let folds = experiment.source.foldCounts {
      trialExperiment.images = folds[replicate % folds.count].limited(to: subset?.imagesPerSplit ?? .max)
    }
    var trial = Trial(
      number: number, id: id, replicate: replicate, seed: trainingSeed, imageSeed: imageSeed(of: experiment),
      experiment: trialExperiment, arm: sampledArm)
    trial.instructionSet = instructionSet
    trial.requiredDevice = RequiredDevice(rawValue: device.rawValue)  // `nil` for `auto` and `any`.
    if !arm.isAdaptive { trial.sampledValues = values }
    return trial
  }

  /// Returns a trial's point in the search space, as coordinates in 0...1. A Bayesian sampler may replace it later.
  private func point(replicate: Int, of arm: Arm, in experiment: Experiment) -> [Double] {
    // All folds of one repetition of a cross-validation get the same point, except for a narrow learning-rate range.
    let repetition = replicate / (experiment.source.foldCount ?? 1)
    let dimensions = arm.searchSpace.dimensions
    guard arm.sampler == .random else {
      return SobolSampler(dimensions: dimensions.count, seed: searchSeed(of: experiment)).point(repetition)
    }
    // Each setting has its own random numbers, so that all arms with the same distribution get the same value.
    return dimensions.map { dimension in
      let index = arm.variesOnlyReplicates(dimension) ? replicate : repetition
      // Seeds depend on the spelling of this label, which therefore must not change.
      let label = dimension.name.replacing("_", with: " ")
      return RandomSampler.position(
        seed: RandomGenerator.derive(seed, "experiment", experiment.name, label, "\(index)"))
    }
  }

  /// Returns the seed of the images that all trials of an experiment share.
  package func imageSeed(of experiment: Experiment) -> UInt64 {
    RandomGenerator.derive(seed, "experiment", experiment.name, "images")
  }
}

extension Arm {
  /// Returns an alternative with the sampled values of its numeric settings. It already has all other values.
  fileprivate func applyingNumbers(of values: SettingValues) -> Arm {
    var arm = self
    for (name, value) in values {
      if let setting = NumericSetting(named: name), let number = value.number { setting.apply(&arm, number) }
    }
    return arm
  }
}
