import DatasetSources
import Images

extension Trial {
  /// The first invalid field. The trial may come from another machine, and its numbers become buffer sizes.
  package var rejectionReason: String? {
    func check<Number>(_ field: String, _ value: Number, _ range: ClosedRange<Number>) -> String? {
      guard !range.contains(value) else { return nil }
      return "\(field): expected a number from \(range.lowerBound) to \(range.upperBound), found \(value)"
    }

    guard !experiment.isOutdated else { return "it was planned by another version" }
    let images = experiment.images
    let format = experiment.source.format
    for (name, size) in [("height", format.height), ("width", format.width)] {
      if let error = check(name, size, ImageFormat.allowedSides) { return error }
    }
    guard [1, 3].contains(format.channels) else { return "channels: expected 1 or 3, found \(format.channels)" }
    guard [8, 16].contains(format.bits) else { return "bits: expected 8 or 16, found \(format.bits)" }
    if let error = check("classes", format.classes.count, ClassName.allowedCount) { return error }
    guard Set(format.classes).count == format.classes.count else { return "classes: expected unique names" }
    for (name, count) in [("training", images.training), ("validation", images.validation), ("test", images.test)] {
      if let error = check("images.\(name)", count, 1...ImageCounts.maxCount) { return error }
    }
    if let augmentation = experiment.augmentation {
      let error =
        check("shift", augmentation.shift, StudyLimits.shift)
        ?? check("rotation", augmentation.rotation, StudyLimits.rotation)
        ?? check("noise", augmentation.noise, StudyLimits.fraction)
      if let error { return error }
    }
    do {
      let network = try experiment.model.network(for: format, layers: experiment.targetLayers ?? [])
      if let normalization = experiment.inputNormalization, !normalization.isValid(channels: network.imageChannels) {
        return "preprocessing: expected a mean and a standard deviation per channel"
      }
      if let error = arm.layerError(in: network) ?? arm.additiveHeadError(in: network) { return error }
      for mitigation in arm.mitigations {
        if let error = network.layerNameError(in: mitigation.targetLayers) { return "target_layers: \(error)" }
        if let error = mitigation.unsupportedLayerError(in: network) { return "mitigation: \(error)" }
      }
      if let error = arm.locatorError(in: network, format: format, isPretrained: weights != nil) {
        return "mitigation: \(error)"
      }
      if arm.isSolved,
        let obstacle = arm.obstacleToSolving(in: experiment, backbone: network, isPretrained: weights != nil)
      {
        return "optimizer: \(obstacle)"
      }
      if arm.refit, let obstacle = arm.obstacleToRefitting(in: experiment, isPretrained: weights != nil) {
        return "refit: \(obstacle)"
      }
      if let error = experiment.evaluation.unsupportedMethod(of: network) { return "evaluation: \(error)" }
    } catch {
      return "model: \(error)"
    }
    if let error = arm.invalidCombination { return error }
    for mitigation in arm.mitigations {
      guard (mitigation.type.defaultFill != nil) == (mitigation.fill != nil) else {
        return "fill: expected \(mitigation.fill == nil ? "a value" : "none") for `\(mitigation.type.name)`"
      }
      let isFraction = mitigation.type.weightMeaning == .fractionOfImages
      let errors = [
        check("weight", mitigation.weight, isFraction ? StudyLimits.fraction : StudyLimits.mitigationWeight),
        mitigation.maskFraction.flatMap { check("mask_fraction", $0, StudyLimits.fraction) },
        mitigation.startEpoch.flatMap { check("start_epoch", $0, 0...StudyLimits.epochs.upperBound) },
      ]
      if let error = errors.lazy.compactMap(\.self).first { return error }
    }
    if case .values(let weights)? = arm.classWeights,
      weights.count != format.classes.count || !weights.allSatisfy(ClassWeights.range.contains)
    {
      return "class_weights: expected \(format.classes.count) positive numbers"
    }
    let multiplierErrors = (arm.learningRateMultipliers ?? []).compactMap {
      check("lr_multipliers", $0.factor, LearningRateMultiplier.range)
    }
    let errors = [
      check("number", number, 0...Study.maxTrials),
      check("replicate", replicate, 0...Study.maxTrials),
      check("epochs", arm.epochs, StudyLimits.epochs),
      arm.patience.flatMap { check("patience", $0, StudyLimits.epochs) },
      check("batch_size", arm.batchSize, 1...min(StudyLimits.batchSize.upperBound, images.training)),
      check("slow_method_images", experiment.evaluation.slowMethodImages, 0...ImageCounts.maxCount),
      check("learning_rate", learningRate, 0...10),
      experiment.evaluation.sensitivity.flatMap { check("sensitivity", $0, StudyLimits.fraction) },
      arm.labelSmoothing.flatMap { check("label_smoothing", $0, StudyLimits.fraction) },
      arm.weightDecay.flatMap { check("weight_decay", $0, StudyLimits.weightDecay) },
      arm.maxGradientNorm.flatMap { check("max_grad_norm", $0, StudyLimits.gradientNorm) },
      arm.averageDecay.flatMap { check("ema", $0, StudyLimits.fraction) },
      multiplierErrors.first,
      check("warmup_ratio", arm.learningRateSchedule.warmupRatio, StudyLimits.fraction),
    ]
    return errors.lazy.compactMap(\.self).first
  }
}

extension ImageFormat {
  /// The numbers of rows and of columns that images may have. Larger images need too much memory.
  package static let allowedSides = 28...512
}
