import DatasetSources
import Documents
import Images
import Mitigations
import Networks

/// The rules that an arm must satisfy. Each returns a complete error message, or `nil` if it is satisfied.
extension Arm {
  /// Returns the first rule that an arm of a study file breaks.
  /// - Parameter network: `nil` if it is unknown, since the files that define it have not been read.
  func validationError(in experiment: Experiment, network: Network?) -> String? {
    datasetError(in: experiment)
      ?? network.flatMap { networkError(in: $0, for: experiment.source.format) }
      ?? conflictingSettingsError
      ?? mitigations.map { missingDataError(of: $0, in: experiment) }.firstError
  }

  /// Checks that no two settings contradict each other.
  var conflictingSettingsError: String? {
    if labelSmoothing != 0, classificationLoss != .crossEntropy {
      return """
        `label_smoothing` applies to `classification_loss: cross_entropy`, found `\(classificationLoss.rawValue)`; set \
        it to 0
        """
    }
    if usesGroupAdjustment, classificationLoss == .meanSquaredError {
      return """
        `group_adjustment` needs a loss on the probabilities of all classes together, found `classification_loss: \
        \(classificationLoss.rawValue)`; set `classification_loss: cross_entropy`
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

  /// Checks that the settings fit the images of an experiment.
  private func datasetError(in experiment: Experiment) -> String? {
    let source = experiment.source
    // Until the images have been read, `mitigation: recommended` may still resolve to another mitigation.
    if source.format.isResolved, let recommendation, mitigations.count(where: { $0.type == recommendation }) > 1 {
      return "mitigation: `recommended` means `\(recommendation.name)`, which is also listed; remove one"
    }
    if refit, let error = refitError(on: source) { return error }
    let imageCount = experiment.minTrainingImageCount
    guard batchSize > imageCount else { return nil }
    let dataset = "\(source.foldCount == nil ? "" : "the smallest fold of ")experiment `\(experiment.name)`"
    return "batch_size \(batchSize) is larger than the \(imageCount) training images of \(dataset)"
  }

  /// Checks that the dataset has the masks, counterexamples (bias-conflicting samples) or groups of a mitigation.
  private func missingDataError(of mitigation: MitigationSettings, in experiment: Experiment) -> String? {
    let source = experiment.source
    let name = mitigation.type.name
    switch mitigation.implementation.requirement {
    case .masks where !experiment.learnsRegionsFromAttention(self):
      return source.missingMasksError(for: ArmSetting.mitigationName)
    case .counterexamples where source.customDataset?.settings.counterexampleFolder == nil:
      return "`\(name)` needs images: set `counterexamples` in `data`"
    case .groups where source.format.isResolved:
      guard let group = source.customDataset?.group, source.format.groups != CounterexampleGroup.names else {
        return "`\(name)` needs groups: set `group` in `data` to the name of a column, such as `scanner`"
      }
      guard group.determinesClass else { return nil }
      return """
        `\(name)` needs training images whose group does not predict their class, but \
        \(DocumentField.quoted(group.name)) has a single value in each class, or a single class for each value; set \
        `group` in `data` to another column
        """
    case .masks, .counterexamples, .groups, nil: return nil
    }
  }

  /// Checks that `refit`, which retrains the head with the validation images, is possible.
  func refitError(on source: ImageSource) -> String? {
    let areImagesRead = source.format.isResolved
    if areImagesRead, source.foldCount == nil { return "`refit` needs `split: {folds: N}`" }
    // Retraining by gradient descent would invalidate the calibrated probabilities, with no images left to recalibrate.
    let mayBeLinearProbe = isLinearProbe || (!areImagesRead && frozenBackbonePlan != nil)
    guard mayBeLinearProbe else {
      return "`refit` needs a linear probe: `weights`, `trainable_layers: head` and `optimizer: lbfgs`"
    }
    return usesCounterexamples ? "`refit` does not apply to last-layer retraining" : nil
  }
}
