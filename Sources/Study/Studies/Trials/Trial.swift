import Kernels
import Randomness

/// The training of one model, with everything that a worker needs to know.
package struct Trial: Codable, Sendable, Equatable {
  package var number: Int

  /// The unique ID of the trial, which is also a directory name, such as `size-heatmap-07`.
  package var id: String

  /// The index in the arm. Initial weights and the order of images depend only on it.
  package var replicate: Int

  /// The learning rate. For an adaptive search, a placeholder until the worker applies the hyperparameters that the
  /// search chose.
  package var learningRate: Double

  package var seed: UInt64

  /// The seed of the images, which is the same for all trials of an experiment.
  package var imageSeed: UInt64

  /// The experiment, reduced to the arm of this trial.
  package var experiment: Experiment

  package var arm: Arm
  package var instructionSet: InstructionSet?

  /// The device that the trial needs; `nil` if both a GPU and a CPU will do.
  package var requiredDevice: RequiredDevice?

  private enum CodingKeys: String, CodingKey {
    case number, id, replicate, learningRate, seed, imageSeed, experiment, arm, instructionSet
    case requiredDevice = "usesGPU"
  }

  package var weights: WeightsFile? { experiment.weights(of: arm) }

  /// The fold of a cross-validation on which the model is tested; `nil` without folds.
  package var fold: Int? { experiment.source.foldCounts.map { replicate % $0.count } }

  /// The number of training steps over all epochs. The last batch of an epoch may be smaller than the others.
  package var stepCount: Int { arm.epochs * ((experiment.images.training + arm.batchSize - 1) / arm.batchSize) }

  package init(
    number: Int, id: String, replicate: Int, learningRate: Double, seed: UInt64, imageSeed: UInt64,
    experiment: Experiment, arm: Arm, instructionSet: InstructionSet? = nil, requiredDevice: RequiredDevice? = nil
  ) {
    self.number = number
    self.id = id
    self.replicate = replicate
    self.learningRate = learningRate
    self.seed = seed
    self.imageSeed = imageSeed
    self.experiment = experiment
    self.arm = arm
    self.instructionSet = instructionSet
    self.requiredDevice = requiredDevice
  }
}

extension Study {
  /// Returns all trials, ordered by number. Seeds are derived from the study's seed, the experiment's name and the
  /// replicate, so that additional experiments, arms or trials do not change the existing ones.
  package func trials() -> [Trial] {
    var trials: [Trial] = []
    for (index, experiment) in experiments.enumerated() {
      let imageSeed = RandomGenerator.derive(seed, "experiment", experiment.name, "images")
      let searchSeed = RandomGenerator.derive(seed, "experiment", experiment.name, "search")
      // Trials of a subset have the same IDs as in the full study.
      let digits = max(2, "\(fullExperiments[index].trialsPerArm - 1)".count)
      for arm in experiment.arms {
        var trialExperiment = experiment.reduced(to: arm)
        for replicate in 0..<experiment.trialsPerArm {
          let suffix = "\(replicate)"
          if let folds = experiment.source.foldCounts {
            trialExperiment.images = folds[replicate % folds.count].limited(to: subset?.imagesPerSplit ?? .max)
          }
          let rateSeed = RandomGenerator.derive(seed, "experiment", experiment.name, "learning rate", suffix)
          let padding = String(repeating: "0", count: digits - suffix.count)
          let trial = Trial(
            number: trials.count, id: "\(experiment.name)-\(arm.name)-\(padding)\(suffix)", replicate: replicate,
            learningRate: 0,
            seed: RandomGenerator.derive(seed, "experiment", experiment.name, "training", suffix), imageSeed: imageSeed,
            experiment: trialExperiment, arm: arm, instructionSet: instructionSet, requiredDevice: device.requiredDevice
          )
          let hyperparameters = arm.hyperparameters(replicate: replicate, rateSeed: rateSeed, searchSeed: searchSeed)
          let sampledValues = arm.sampledValues(replicate: replicate, seed: searchSeed)
          trials.append(trial.applying(sampledValues).applying(hyperparameters))
        }
      }
    }
    return trials
  }

  /// Returns the study in which `recommended`, `precision: auto` and the default instruction set mean what they meant
  /// in an earlier run, perhaps of another version or on another machine.
  package func keepingRecommendations(of earlier: Study) -> Study {
    func kept(_ experiment: Experiment) -> Experiment {
      guard let begun = earlier.experiments.first(where: { $0.name == experiment.name }) else { return experiment }
      var experiment = experiment
      if experiment.precision ?? .auto == .auto, experiment.model == begun.model {
        experiment.usesBFloat16 = begun.usesBFloat16
      }
      for (index, arm) in experiment.arms.enumerated() {
        let same = begun.arms.first { $0.name == arm.name && $0.recommendedIndex == arm.recommendedIndex }
        if let same { experiment.arms[index].keepRecommendation(of: same) }
      }
      return experiment
    }

    var study = self
    study.experiments = experiments.map(kept)
    study.subset?.fullExperiments = fullExperiments.map(kept)
    if !namesInstructionSet { study.instructionSet = earlier.instructionSet }
    return study
  }

  /// Completes a study whose file was parsed without reading the files that it names.
  /// - Parameter trials: the trials from when the study began, which contain the formats and digests of these files.
  package func resolvingFiles(from trials: [Trial]) -> Study {
    func resolved(_ experiment: Experiment, isFull: Bool) -> Experiment {
      let trials = trials.filter { $0.experiment.name == experiment.name }
      guard let stored = trials.first?.experiment else { return experiment }
      var experiment = experiment
      for (index, arm) in experiment.arms.enumerated() {
        guard let trial = trials.first(where: { $0.arm.name == arm.name }) else { continue }
        experiment.arms[index].initialWeights = trial.arm.initialWeights
        experiment.arms[index].model = trial.arm.model
        // Their defaults depend on the number of images.
        experiment.arms[index].epochs = trial.arm.epochs
        experiment.arms[index].batchSize = trial.arm.batchSize
        // These defaults depend on the network and the folds, or may have changed since the study began.
        if trial.arm.isSolved {
          experiment.arms[index] = trial.arm
        } else if arm.isSolved {
          experiment.arms[index].keepOptimizer(of: trial.arm)
        }
        experiment.arms[index].refit = trial.arm.refit
        if arm.head != nil || trial.arm.head != nil { experiment.arms[index].keepOptimizer(of: trial.arm) }
        experiment.arms[index].head = trial.arm.head
        experiment.arms[index].lastLayerInit = trial.arm.lastLayerInit
        experiment.arms[index].keepRecommendation(of: trial.arm)
        for (position, stored) in zip(arm.mitigations.indices, trial.arm.mitigations) where arm.head != nil {
          experiment.arms[index].mitigations[position].startEpoch = stored.startEpoch
        }
        for (position, stored) in zip(arm.mitigations.indices, trial.arm.mitigations) where stored.weightRange == nil {
          experiment.arms[index].mitigations[position].weight = stored.weight
        }
      }
      experiment.version = stored.version
      experiment.usesBFloat16 = stored.usesBFloat16
      experiment.source = stored.source
      experiment.weights = stored.weights
      experiment.model = stored.model
      experiment.inputNormalization = stored.inputNormalization
      if !isFull {
        experiment.images = stored.images
      } else if case .custom(let dataset) = stored.source {
        // The trials have the image counts of the subset.
        experiment.images = dataset.counts
      }
      return experiment
    }

    var study = self
    study.experiments = experiments.map { resolved($0, isFull: false) }
    study.subset?.fullExperiments = fullExperiments.map { resolved($0, isFull: true) }
    if let trial = trials.first {
      // The defaults of both depend on `verify`, which may have been edited, or may have had no such effect.
      study.instructionSet = trial.instructionSet
      if device == .cpu, trial.requiredDevice == nil { study.device = .auto }
    }
    return study
  }
}

extension Arm {
  fileprivate mutating func keepOptimizer(of earlier: Arm) {
    optimizer = earlier.optimizer
    learningRate = earlier.learningRate
    learningRateSchedule = earlier.learningRateSchedule
    weightDecay = earlier.weightDecay
    classWeights = earlier.classWeights
  }

  fileprivate mutating func keepRecommendation(of earlier: Arm) {
    guard let recommendedIndex, earlier.mitigations.indices.contains(recommendedIndex) else { return }
    mitigations[recommendedIndex] = earlier.mitigations[recommendedIndex]
  }
}
