import DatasetSources
import Files
import Images
import Mitigations

extension Trial {
  /// The first error in the trial, or `nil` if it is valid. Trials may come from another machine, and their values
  /// are used as allocation sizes.
  package var rejectionReason: String? {
    // The order matters: later checks would trap on invalid numbers of images.
    imagesError ?? settingsError ?? networkError
  }

  private var imagesError: String? {
    let format = experiment.source.format
    let counts = 1...ImageCounts.maxCount
    let errors = [
      PixelSize.allowedSides.error(for: format.height, of: "height"),
      PixelSize.allowedSides.error(for: format.width, of: "width"),
      format.rejectionReason,
      ClassName.allowedCount.error(for: format.classes.count, of: "classes"),
      Set(format.classes).count == format.classes.count ? nil : "classes: expected unique names",
    ]
    let countErrors = DatasetSplit.allCases.map { counts.error(for: experiment.images[$0], of: "images.\($0)") }
    return (errors + countErrors).firstError
  }

  private var settingsError: String? {
    let evaluation = experiment.evaluation
    let classCount = experiment.source.format.classes.count
    // The learning rate has its own check, since that of a linear probe is 0, which no study file can set.
    let settings = ArmSetting.all.filter { $0.name != ArmSetting.learningRateName }.flatMap(\.numericSettings)
    let mitigationSettings = arm.mitigations.indices.flatMap(MitigationSettings.numericSettings(at:))
    var errors = (settings + mitigationSettings).map { $0.rangeError(arm) }
    errors += [
      (0...StudyLimits.learningRate.upperBound).error(for: arm.learningRate, of: ArmSetting.learningRateName),
      (0...Study.maxTrials).error(for: number, of: "number"),
      (0...Study.maxTrials).error(for: replicate, of: "replicate"),
      (1...experiment.images.training).error(for: arm.batchSize, of: "batch_size"),
      (0...ImageCounts.maxCount).error(for: evaluation.slowMethodImages, of: "slow_method_images"),
      evaluation.sensitivity.flatMap { StudyLimits.fraction.error(for: $0, of: "sensitivity") },
    ]
    errors += arm.learningRateMultipliers.map {
      LearningRateMultiplier.allowedFactors.error(for: $0.factor, of: "lr_multipliers")
    }
    errors += arm.mitigations.map(\.typeMismatchError)
    if case .values(let weights) = arm.classWeights,
      weights.count != classCount || !weights.allSatisfy(ClassWeights.allowedRange.contains)
    {
      errors.append("class_weights: expected \(classCount) positive numbers")
    }
    return errors.firstError ?? arm.conflictingSettingsError
  }

  private var networkError: String? {
    do {
      let network = try arm.backbone(for: experiment.source.format)
      if let normalization = arm.inputNormalization, !normalization.isValid(channels: network.imageChannels) {
        return "preprocessing: expected a mean and a standard deviation per channel"
      }
      if let error = arm.networkError(in: network, for: experiment.source.format) { return error }
      if arm.refit, let error = arm.refitError(on: experiment.source) { return error }
      return experiment.evaluation.unsupportedMethodError(of: network).map { "evaluation: \($0)" }
    } catch {
      return "model: \(error)"
    }
  }
}

extension MitigationSettings {
  /// An error message if `fill` or `weight` does not suit the type of the mitigation; otherwise `nil`.
  fileprivate var typeMismatchError: String? {
    let requiresFill = type.defaultFill != nil
    guard requiresFill == (fill != nil) else {
      return "fill: expected \(fill == nil ? "a value" : "none") for `\(type.name)`"
    }
    return type.weightMeaning == .fractionOfImages ? StudyLimits.fraction.error(for: weight, of: "weight") : nil
  }
}
