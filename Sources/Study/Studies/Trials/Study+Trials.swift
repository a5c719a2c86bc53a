import Foundation
import Randomness
import Search

extension Study {
  /// Returns the trials that exist from the start, ordered by number. The final trials of a search are created later,
  /// by `finalTrials(repeating:)`.
  ///
  /// Seeds are derived from the study's seed, the experiment's `seedName` and the replicate, so that adding
  /// experiments, arms or trials does not change the seeds of existing trials.
  package func trials() -> [Trial] {
    var trials: [Trial] = []
    for experiment in experiments {
      for arm in experiment.arms {
        let usedPrecision = experiment.usedPrecision(of: arm)
        for replicate in 0..<experiment.searchTrialCount(of: arm) {
          let id = trialID(replicate: replicate, of: arm, in: experiment)
          var trial = trial(number: trials.count, id: id, replicate: replicate, of: arm, in: experiment)
          trial.experiment.usedPrecision = usedPrecision
          trials.append(trial)
        }
        for index in 0..<experiment.finalTrialCount(of: arm.alternatives) where !arm.samplesTunedHyperparameters {
          let prefix = "\(experiment.name)-\(arm.name)-"
          trials.append(finalTrial(index, number: trials.count, idPrefix: prefix, of: arm, in: experiment))
        }
      }
    }
    return trials
  }

  /// Returns `trials()`, except that trials whose settings are unchanged keep their stored hyperparameter values, even
  /// if the samplers of this version of heatsweep would choose different values.
  /// - Parameter storedStudy: the study that is stored in the output directory. This study may have grown from it.
  package func trials(reusingHyperparametersOf stored: [Trial], of storedStudy: Study) -> [Trial] {
    let storedValues = Dictionary(stored.map { ($0.id, $0.sampledValues) }) { first, _ in first }
    // Each stored trial is sampled again with the current samplers, and `overrides` maps the resulting identity
    // (settings hash) to the stored values. A trial of this study has the same identity exactly if its settings are
    // unchanged.
    var overrides: [String: SettingValues] = [:]
    for resampled in storedStudy.trials() {
      guard let values = storedValues[resampled.id], values != resampled.sampledValues else { continue }
      overrides[storedStudy.identity(of: resampled)] = values
    }
    guard !overrides.isEmpty else { return trials() }
    return trials().map { trial in
      overrides[identity(of: trial)].flatMap { applying($0, to: trial) } ?? trial
    }
  }

  /// Returns a copy of `trial` with `values` as its sampled hyperparameters; `nil` if the study lacks the trial's arm,
  /// or if the values are not in the arm's search space.
  package func applying(_ values: SettingValues, to trial: Trial) -> Trial? {
    guard let arm = arm(of: trial)?.arm.stage(ofRound: trial.round),
      let index = arm.search.space.subspaceIndex(of: values)
    else { return nil }
    var trial = trial
    trial.search = arm.search
    trial.settings = arm.alternatives[index].applyingNumbers(of: values)
    trial.sampledValues = values
    if trial.isFinal { trial.settings.pruner = .none }
    return trial
  }

  /// Returns the study's experiment and arm to which a trial belongs; `nil` if the study lacks either.
  package func arm(of trial: Trial) -> (experiment: Experiment, arm: Arm)? {
    guard let experiment = experiments.first(where: { $0.name == trial.experiment.name }) else { return nil }
    return experiment.arms.first { $0.name == trial.armName }.map { (experiment, $0) }
  }

  /// Returns the final trials of a search, numbered from 0, which train the best configuration again with new seeds.
  ///
  /// The ID of each final trial begins with the ID of the winner's first fold, as in `birds-baseline-07.final00`. IDs
  /// thus stay unique if the search is continued and gets another winner.
  /// - Parameter winner: the best trial of the search, from `trials()`, with its sampled values.
  package func finalTrials(repeating winner: Trial) -> [Trial] {
    guard let (experiment, arm) = arm(of: winner), arm.samplesTunedHyperparameters else { return [] }
    let prefix = trialID(replicate: winner.replicate - (winner.fold ?? 0), of: arm, in: experiment) + "."
    return (0..<experiment.finalTrialCount(of: [winner.settings])).map { index in
      var trial = finalTrial(index, number: index, idPrefix: prefix, of: arm, in: experiment)
      trial.winnerRound = winner.round
      trial.search = winner.search
      trial.settings = winner.settings
      trial.settings.pruner = .none
      trial.sampledValues = winner.sampledValues
      return trial
    }
  }

  /// Returns the seed of the Sobol sequence and of the Bayesian sampler, which is the same for all arms.
  package func searchSeed(of experiment: Experiment) -> UInt64 {
    RandomGenerator.derive(seed, "experiment", experiment.seedName, "search")
  }

  /// Returns `trials_per_arm` of the full study, so that the trials of a subset have the same IDs and replicates.
  private func fullTrialsPerArm(in experiment: Experiment) -> Int {
    (subset?.fullExperiments.first { $0.name == experiment.name } ?? experiment).trialsPerArm
  }

  private func trialID(replicate: Int, of arm: Arm, in experiment: Experiment) -> String {
    let digits = max(2, "\(fullTrialsPerArm(in: experiment) - 1)".count)
    return "\(experiment.name)-\(arm.name)-" + String(format: "%0\(digits)ld", replicate)
  }

  private func finalTrial(_ index: Int, number: Int, idPrefix: String, of arm: Arm, in experiment: Experiment) -> Trial
  {
    // The IDs of non-final trials have only digits after their last hyphen, so this ID cannot collide with any of them.
    let id = idPrefix + String(format: "final%02ld", index)
    var trial = trial(number: number, id: id, replicate: index, of: arm, in: experiment)
    trial.isFinal = true
    trial.replicate += fullTrialsPerArm(in: experiment)
    trial.seed = RandomGenerator.derive(seed, "experiment", experiment.seedName, "final", "\(index)")
    trial.settings.pruner = .none
    trial.experiment.usedPrecision = experiment.usedPrecision(of: arm)
    return trial
  }

  private func trial(number: Int, id: String, replicate: Int, of arm: Arm, in experiment: Experiment) -> Trial {
    let point = point(replicate: replicate, of: arm, in: experiment)
    let given = arm.startingValues(ofRound: replicate / (experiment.source.foldCount ?? 1))
    let (subspace, values) = arm.search.space.sample(at: point, given: given)
    let trainingSeed = RandomGenerator.derive(seed, "experiment", experiment.seedName, "training", "\(replicate)")
    // A worker needs only the trial's own arm, and the numbers of images in its fold.
    var trialExperiment = experiment
    trialExperiment.arms = []
    trialExperiment.retiredArms = nil
    if let folds = experiment.source.foldCounts {
      trialExperiment.images = folds[replicate % folds.count].limited(to: subset?.imagesPerSplit ?? .max)
    }
    var trial = Trial(
      number: number, id: id, replicate: replicate, seed: trainingSeed, imageSeed: imageSeed(of: experiment),
      experiment: trialExperiment, arm: arm)
    trial.settings = arm.alternatives[subspace].applyingNumbers(of: values)
    trial.instructionSet = instructionSet
    if arm.alternatives.contains(where: { $0.sharedLabels != nil }) { trial.maxImagesPerSplit = subset?.imagesPerSplit }
    trial.requiredDevice = RequiredDevice(rawValue: device.rawValue)  // `nil` for `auto` and `any`.
    trial.allowsMixedPrecision = allowsMixedPrecision && experiment.usedPrecision != .float32
    if !arm.search.isAdaptive { trial.sampledValues = values }
    return trial
  }

  /// Returns a trial's point in the search space, as coordinates in 0...1. A Bayesian sampler may replace it later.
  private func point(replicate: Int, of arm: Arm, in experiment: Experiment) -> [Double] {
    // All folds of one repetition of a cross-validation get the same point, except for a narrow learning-rate range.
    let repetition = replicate / (experiment.source.foldCount ?? 1)
    let dimensions = arm.search.space.dimensions
    guard arm.search.sampler == .random else {
      return SobolSampler(dimensions: dimensions.count, seed: searchSeed(of: experiment)).point(repetition)
    }
    // The seed depends on the setting's name but not on the arm, so that arms with the same distribution sample the
    // same value.
    return dimensions.map { dimension in
      let index = arm.search.variesOnlyReplicates(dimension) ? replicate : repetition
      // Seeds depend on the spelling of this label, which therefore must not change.
      let label = dimension.name.replacing("_", with: " ")
      return RandomSampler.position(
        seed: RandomGenerator.derive(seed, "experiment", experiment.seedName, label, "\(index)"))
    }
  }

  /// Returns the seed of the images that all trials of an experiment share.
  package func imageSeed(of experiment: Experiment) -> UInt64 {
    experiment.imageSeed(inStudyWith: seed)
  }
}

extension Experiment {
  package func imageSeed(inStudyWith seed: UInt64) -> UInt64 {
    RandomGenerator.derive(seed, "experiment", seedName, "images")
  }
}

extension TrainingSettings {
  /// Returns this alternative with its numeric settings replaced by the sampled `values`. Non-numeric values are
  /// ignored, since an alternative already has them.
  fileprivate func applyingNumbers(of values: SettingValues) -> TrainingSettings {
    values.reduce(into: self) { settings, value in
      if let number = value.value.number { NumericSetting(named: value.key)?.apply(&settings, number) }
    }
  }
}
