import DatasetSources
import Files
import Images
import Mitigations

extension Trial {
  /// The first invalid field, or `nil` if the trial is valid. It may come from another machine, and its numbers become
  /// the sizes of buffers.
  package var rejectionReason: String? {
    imagesError ?? settingsError ?? networkError
  }

  private var imagesError: String? {
    let format = experiment.source.format
    let counts = 1...ImageCounts.maxCount
    let errors = [
      ImageFormat.allowedSides.error(for: format.height, of: "height"),
      ImageFormat.allowedSides.error(for: format.width, of: "width"),
      format.rejectionReason,
      ClassName.allowedCount.error(for: format.classes.count, of: "classes"),
      Set(format.classes).count == format.classes.count ? nil : "classes: expected unique names",
      counts.error(for: experiment.images.training, of: "images.training"),
      counts.error(for: experiment.images.validation, of: "images.validation"),
      counts.error(for: experiment.images.test, of: "images.test"),
    ]
    return errors.firstError
  }

  /// - Precondition: there is no `imagesError`.
  private var settingsError: String? {
    let evaluation = experiment.evaluation
    let classCount = experiment.source.format.classes.count
    var errors = ArmSetting.all.map { $0.rangeError(arm) }
    errors += [
      (0...Study.maxTrials).error(for: number, of: "number"),
      (0...Study.maxTrials).error(for: replicate, of: "replicate"),
      (0...10.0).error(for: arm.learningRate, of: "learning_rate"),
      (1...experiment.images.training).error(for: arm.batchSize, of: "batch_size"),
      arm.patience.flatMap { StudyLimits.epochs.error(for: $0, of: "patience") },
      StudyLimits.fraction.error(for: arm.learningRateSchedule.warmupRatio, of: "warmup_ratio"),
      StudyLimits.shift.error(for: arm.augmentation.shift, of: "shift"),
      StudyLimits.rotation.error(for: arm.augmentation.rotation, of: "rotation"),
      StudyLimits.fraction.error(for: arm.augmentation.noise, of: "noise"),
      (0...ImageCounts.maxCount).error(for: evaluation.slowMethodImages, of: "slow_method_images"),
      evaluation.sensitivity.flatMap { StudyLimits.fraction.error(for: $0, of: "sensitivity") },
    ]
    errors += arm.learningRateMultipliers.map {
      LearningRateMultiplier.range.error(for: $0.factor, of: "lr_multipliers")
    }
    errors += arm.mitigations.map(\.rangeError)
    if case .values(let weights) = arm.classWeights,
      weights.count != classCount || !weights.allSatisfy(ClassWeights.range.contains)
    {
      errors.append("class_weights: expected \(classCount) positive numbers")
    }
    return errors.firstError ?? arm.combinationError
  }

  /// - Precondition: there is no `imagesError`.
  private var networkError: String? {
    let format = experiment.source.format
    do {
      let network = try arm.backbone(for: format)
      if let normalization = arm.inputNormalization, !normalization.isValid(channels: network.imageChannels) {
        return "preprocessing: expected a mean and a standard deviation per channel"
      }
      if let error = arm.layerError(in: network) { return error }
      for mitigation in arm.mitigations {
        if let error = network.layerNameError(in: mitigation.targetLayers) { return "target_layers: \(error)" }
        if let error = mitigation.unsupportedLayerError(in: network) { return "mitigation: \(error)" }
      }
      if let error = arm.localizerError(in: network, format: format) { return "mitigation: \(error)" }
      if arm.isLinearProbe, let obstacle = arm.obstacleToLinearProbe(backbone: network, format: format) {
        return "optimizer: \(obstacle)"
      }
      if arm.refit, let obstacle = arm.obstacleToRefitting(on: experiment.source) { return "refit: \(obstacle)" }
      return experiment.evaluation.unsupportedMethod(of: network).map { "evaluation: \($0)" }
    } catch {
      return "model: \(error)"
    }
  }
}

extension MitigationSettings {
  fileprivate var rangeError: String? {
    guard (type.defaultFill != nil) == (fill != nil) else {
      return "fill: expected \(fill == nil ? "a value" : "none") for `\(type.name)`"
    }
    let weights = type.weightMeaning == .fractionOfImages ? StudyLimits.fraction : StudyLimits.mitigationWeight
    return weights.error(for: weight, of: "weight")
      ?? StudyLimits.fraction.error(for: maskFraction, of: "mask_fraction")
      ?? (0...StudyLimits.epochs.upperBound).error(for: delayEpochs, of: "delay_epochs")
  }
}

extension ImageFormat {
  /// The numbers of rows and of columns that images may have. Larger images need too much memory.
  package static let allowedSides = 28...512
}
