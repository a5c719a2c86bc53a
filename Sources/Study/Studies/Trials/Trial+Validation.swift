import DatasetSources
import Documents
import Files
import Images
import Mitigations

extension Trial {
  /// The first validation error of the trial, or `nil` if the trial is valid. Trials must be validated, since they may
  /// come from another machine, and their values determine how much memory is allocated.
  package var rejectionReason: String? {
    // The order matters: later checks would trap on invalid numbers of images.
    storedValueError ?? imageCountError ?? settings.conflictingSettingsError ?? networkError
  }

  /// An error message about the first value that could not come from a valid study file of any version; otherwise
  /// `nil`.
  package var storedValueError: String? {
    let errors = [
      (0...Study.maxTrials).error(for: number, of: "number"),
      (0...Study.maxTrials).error(for: replicate, of: "replicate"),
    ]
    return experiment.valueError ?? errors.firstError ?? experiment.valueError(of: settings, inArm: armName)
  }

  fileprivate var imageCountError: String? {
    // Generated datasets have a lower limit, since they are held in memory, whereas the user's datasets are
    // memory-mapped.
    let allowed = experiment.source.customDataset == nil ? 1...ImageCounts.maxCount : StudyLimits.imageCount
    return DatasetSplit.allCases.map { allowed.error(for: experiment.images[$0], of: "images.\($0)") }
      .firstError ?? (1...experiment.images.training).error(for: settings.batchSize, of: "batch_size")
  }

  private var networkError: String? {
    do {
      let network = try settings.backbone(for: experiment.source.format)
      if let normalization = settings.inputNormalization, !normalization.isValid(channels: network.imageChannels) {
        return "preprocessing: expected a mean and a standard deviation per channel"
      }
      if let error = settings.networkError(in: network, for: experiment.source.format) { return error }
      if settings.refit, let error = settings.refitError(on: experiment.source) { return error }
      return experiment.evaluation.unsupportedMethodError(of: network).map { "evaluation: \($0)" }
    } catch {
      return "model: \(error)"
    }
  }
}

extension Study {
  /// Returns one example trial per valid alternative of each arm, with each sampled range at its upper bound.
  /// - Parameter trials: templates for the result, with at least one trial of each experiment.
  package func validConfigurations(like trials: [Trial]) -> [Trial] {
    // A stored study may contain invalid configurations, whose networks cannot be built.
    configurations(like: trials).filter { $0.rejectionReason == nil }
  }

  private func configurations(like trials: [Trial]) -> [Trial] {
    experiments.flatMap { experiment -> [Trial] in
      guard var trial = trials.first(where: { $0.experiment.name == experiment.name }) else { return [] }
      return experiment.arms.flatMap { arm in
        trial.armName = arm.name
        trial.search = arm.search
        return arm.alternatives.map { settings in
          trial.settings = settings
          return trial
        }
      }
    }
  }

  /// Returns the first reason for which a worker would refuse one of the study's trials; `nil` if there is none.
  package func rejectionReason(among trials: [Trial]) -> String? {
    func firstError(in trials: [Trial], _ error: (Trial) -> String?) -> String? {
      trials.map { trial in
        error(trial).map { "arm `\(trial.armName)` of experiment `\(trial.experiment.name)`: \($0)" }
      }.firstError
    }

    // Every trial is checked for its image counts, which differ between folds. The other checks run only once per
    // configuration, since they would take too long for thousands of trials.
    return firstError(in: trials, \.imageCountError) ?? firstError(in: configurations(like: trials), \.rejectionReason)
  }

  /// An error message about the first value that could not come from a valid study file of any version; otherwise
  /// `nil`. A stored study needs this check, since it may come from another person.
  package var storedValueError: String? {
    let errors = [
      nameError(name, of: "name"),
      (1...Self.maxTrials).error(for: experiments.count, of: "experiments"),
      StudyLimits.equivalenceMargin.error(for: equivalenceMargin, of: "equivalence_margin"),
      question.map(Self.isQuestion) == false ? "question: expected one short line" : nil,
      experiments.firstDuplicate(by: \.name) == nil ? nil : "experiments: expected unique names",
      subset?.trialsPerArm.flatMap { (1...Self.maxTrials).error(for: $0, of: "subset.trials_per_arm") },
      subset?.imagesPerSplit.flatMap { StudyLimits.imageCount.error(for: $0, of: "subset.images_per_split") },
    ]
    let experimentErrors = experiments.map { experiment -> String? in
      guard !experiment.arms.isEmpty, experiment.arms.firstDuplicate(by: \.name) == nil else {
        return "arms: expected at least one, and unique names"
      }
      return experiment.valueError
        ?? experiment.arms.flatMap(\.stages).flatMap { arm in
          arm.alternatives.map { experiment.valueError(of: $0, inArm: arm.name) }
        }.firstError
    }
    return (errors + experimentErrors).firstError
  }
}

/// Returns an error message unless `text` is safe to use in a file name. A study's names and digests are used in paths.
private func nameError(_ text: String, of field: String) -> String? {
  guard !DocumentField.isName(text) else { return nil }
  return "\(field): expected letters, digits, `.`, `-` and `_`, found \(DocumentField.quoted(text))"
}

extension Experiment {
  fileprivate var valueError: String? {
    let format = source.format
    var errors = [
      PixelSize.allowedSides.error(for: format.height, of: "height"),
      PixelSize.allowedSides.error(for: format.width, of: "width"),
      format.rejectionReason,
      ClassName.allowedCount.error(for: format.classes.count, of: "classes"),
      Set(format.classes).count == format.classes.count ? nil : "classes: expected unique names",
      format.classes.joined().utf8.contains { $0 < 32 } ? "classes: expected no control characters" : nil,
      nameError(name, of: "experiments.name"),
    ]
    errors += [
      source.customDataset.flatMap { nameError($0.fileDigest, of: "the digest of the images") },
      source.foldCount.flatMap { (1...Study.maxTrials).error(for: $0, of: "folds") },
      (1...Study.maxTrials).error(for: trialsPerArm, of: "trials_per_arm"),
      finalTrials.flatMap { (1...Study.maxTrials).error(for: $0, of: "final_trials") },
      StudyLimits.fraction.error(for: minValidationAccuracy, of: "min_validation_accuracy"),
      (0...ImageCounts.maxCount).error(for: evaluation.slowMethodImages, of: "slow_method_images"),
      evaluation.sensitivity.flatMap { StudyLimits.fraction.error(for: $0, of: "sensitivity") },
    ]
    for counts in [images] + (source.foldCounts ?? []) {
      errors += DatasetSplit.allCases.map { StudyLimits.imageCount.error(for: counts[$0], of: "images.\($0)") }
    }
    return errors.firstError
  }

  fileprivate func valueError(of settings: TrainingSettings, inArm name: String) -> String? {
    let classCount = source.format.classes.count
    // The learning rate is checked separately, since a linear probe stores the rate 0, which a study file cannot set.
    let numeric = ArmSetting.all.filter { $0.name != ArmSetting.learningRateName }.flatMap(\.numericSettings)
    let mitigationSettings = settings.mitigations.indices.flatMap(MitigationSettings.numericSettings(at:))
    var errors = (numeric + mitigationSettings).map { $0.rangeError(settings) }
    errors += [
      (0...StudyLimits.learningRate.upperBound).error(for: settings.learningRate, of: ArmSetting.learningRateName),
      nameError(name, of: "arms.name"),
      settings.weights.flatMap { nameError($0.digest, of: "the digest of the weights") },
    ]
    errors += settings.learningRateMultipliers.map {
      LearningRateMultiplier.allowedFactors.error(for: $0.factor, of: "lr_multipliers")
    }
    errors += settings.mitigations.map(\.typeMismatchError)
    if settings.mitigations.contains(where: { $0.ignored?.isValid(classCount: classCount) == false }) {
      errors.append("ignore: damaged")
    }
    for case .values(let weights) in [settings.classWeights] + (settings.sharedLabels ?? []).map(\.classWeights)
    where weights.count != classCount || !weights.allSatisfy(ClassWeights.allowedRange.contains) {
      errors.append("class_weights: expected \(classCount) positive numbers")
    }
    if let labels = settings.sharedLabels?.map(\.name),
      labels != source.labelSet?.group?.labels || !labels.contains(source.label ?? "") || labels.count < 2
        || classCount != 2
    {
      errors.append("labels: expected those of the experiment")
    }
    return errors.firstError
  }
}

extension MitigationSettings {
  /// An error message if `fill` or `weight` does not suit the type of the mitigation; otherwise `nil`.
  fileprivate var typeMismatchError: String? {
    let requiresFill = type.fields.contains(.fill)
    guard requiresFill == (fill != nil) else {
      return "fill: expected \(fill == nil ? "a value" : "none") for `\(type.name)`"
    }
    return type.input == .changedImages ? StudyLimits.fraction.error(for: weight, of: "weight") : nil
  }
}
