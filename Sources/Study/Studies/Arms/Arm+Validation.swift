import DatasetSources
import Documents
import Images
import Mitigations
import Networks

/// The rules for an arm's settings and its dataset. Each returns an error message, or `nil` if it is satisfied.
extension Arm {
  /// Returns the message of the first rule that the arm violates.
  /// - Parameter network: `nil` if it is unknown, since the files that define it have not been read.
  func validationError(in experiment: Experiment, network: Network?) -> String? {
    let source = experiment.source
    if let error = duplicateRecommendationError(on: source) { return error }
    if refit, let error = refitError(on: source) { return error }
    if let error = batchSizeError(in: experiment) { return error }
    if let network, let error = networkError(in: network, for: source.format) { return error }
    if let error = conflictingSettingsError { return error }
    return mitigations.map { missingDataError(of: $0, in: experiment) }.firstError
  }

  /// Rejects settings that contradict each other, such as `weight_decay: 0.1` with `optimizer: adam`.
  var conflictingSettingsError: String? {
    let loss = classificationLoss.rawValue
    if labelSmoothing != 0, classificationLoss != .crossEntropy {
      return "`label_smoothing` applies to `classification_loss: cross_entropy`, found `\(loss)`; set it to 0"
    }
    if usesGroupAdjustment, classificationLoss == .meanSquaredError {
      return """
        `group_adjustment` needs a loss on the probabilities of all classes together, found `classification_loss: \
        \(loss)`; set `classification_loss: cross_entropy`
        """
    }
    if let name = mitigationRequiringLinearProbe?.name, !isLinearProbe {
      return "`\(name)` needs a linear probe, found `optimizer: \(optimizer.rawValue)`; set `optimizer: lbfgs`"
    }
    if weightDecay != 0, optimizer == .adam {
      return "`weight_decay` does not apply to `optimizer: adam`; set `optimizer: adamw`"
    }
    return nil
  }

  /// Checks that the arm can use `refit`, which retrains the head on the training and validation images together.
  func refitError(on source: ImageSource) -> String? {
    let areImagesRead = source.format.isResolved
    if areImagesRead, source.foldCount == nil { return "`refit` needs `split: {folds: N}`" }
    // Retraining by gradient descent would invalidate the calibrated probabilities, with no images left to recalibrate.
    // The default optimizer is not final until the images are read, so that any frozen backbone passes until then.
    let mayBeLinearProbe = isLinearProbe || (!areImagesRead && frozenBackbonePlan != nil)
    guard mayBeLinearProbe else {
      return "`refit` needs a linear probe: `weights`, `trainable_layers: head` and `optimizer: lbfgs`"
    }
    // A mitigation that needs counterexamples retrains the head itself, on those images.
    let retraining = mitigations.first { $0.implementation.requirement == .counterexamples }
    return retraining.map { "`refit` cannot be combined with `\($0.type.name)`; remove one of them" }
  }

  /// Rejects `mitigation: [recommended, X]` if `recommended` resolves to X, which is known once the images are read.
  private func duplicateRecommendationError(on source: ImageSource) -> String? {
    guard source.format.isResolved, let recommendation else { return nil }
    if mitigations.count(where: { $0.type == recommendation }) <= 1 { return nil }
    return "mitigation: `recommended` means `\(recommendation.name)`, which is also listed; remove one"
  }

  /// Rejects a batch that is larger than the training set of any fold.
  private func batchSizeError(in experiment: Experiment) -> String? {
    let imageCount = experiment.minTrainingImageCount
    if batchSize <= imageCount { return nil }
    let fold = experiment.source.foldCount == nil ? "" : "the smallest fold of "
    return """
      `batch_size` \(batchSize) is larger than the \(imageCount) training images of \(fold)experiment \
      `\(experiment.name)`; lower it
      """
  }

  /// Checks that the dataset has the masks, counterexamples (bias-conflicting samples) or groups of a mitigation.
  private func missingDataError(of mitigation: MitigationSettings, in experiment: Experiment) -> String? {
    let source = experiment.source
    let name = mitigation.type.name
    switch mitigation.implementation.requirement {
    case .masks:
      if experiment.learnsRegionsFromAttention(self) { return nil }
      return source.missingMasksError(for: ArmSetting.mitigationName)
    case .counterexamples:
      if source.customDataset?.settings.counterexampleFolder != nil { return nil }
      return "`\(name)` needs counterexample images: set `counterexamples` in `data`"
    case .groups: return source.format.isResolved ? source.groupColumnError(for: name) : nil
    case nil: return nil
    }
  }
}

extension ImageSource {
  /// Checks that a metadata column, such as `scanner`, divides the images into groups that differ from the classes.
  fileprivate func groupColumnError(for mitigation: String) -> String? {
    // A folder of counterexamples also defines two groups, "counterexamples" and "original", which are no metadata.
    let hasCounterexampleGroups = format.groups == CounterexampleGroup.names
    guard let column = customDataset?.group, !hasCounterexampleGroups else {
      return "`\(mitigation)` needs groups: set `group` in `data` to the name of a column, such as `scanner`"
    }
    if !column.determinesClass { return nil }
    return """
      `\(mitigation)` needs training images whose group does not predict their class, but \
      \(DocumentField.quoted(column.name)) has a single value in each class, or a single class for each value; set \
      `group` in `data` to another column
      """
  }
}
