import DatasetSources
import Documents
import Files
import Images
import Mitigations
import Networks

/// The validation of an arm's settings. Each check returns an error message, or `nil` if the arm passes the check.
extension TrainingSettings {
  /// Returns the error message of the first check that the arm fails; `nil` if the arm is valid.
  func validationError(in experiment: Experiment, network: Network) -> String? {
    let source = experiment.source
    if let error = duplicateRecommendationError { return error }
    if refit, let error = refitError(on: source) { return error }
    if let error = batchSizeError(in: experiment) { return error }
    if let error = networkError(in: network, for: source.format) { return error }
    if let error = conflictingSettingsError { return error }
    return mitigations.map { missingDataError(of: $0, in: experiment) }.firstError
  }

  /// Rejects settings that contradict each other, such as `weight_decay: 0.1` with `optimizer: adam`.
  var conflictingSettingsError: String? {
    let loss = classificationLoss.rawValue
    if labelSmoothing != 0, classificationLoss != .crossEntropy {
      return "`label_smoothing` applies to `classification_loss: cross_entropy`, found `\(loss)`; set it to 0"
    }
    let offsetting = mitigations.map(\.type).first { $0.effects.contains(.offsetsLogits) }
    if let offsetting, classificationLoss == .meanSquaredError {
      return """
        `\(offsetting.name)` needs a loss on the probabilities of all classes together, found `classification_loss: \
        \(loss)`; set `classification_loss: cross_entropy`
        """
    }
    if let error = mitigationConflict() { return error }
    if weightDecay != 0, optimizer == .adam {
      return "`weight_decay` does not apply to `optimizer: adam`; set `optimizer: adamw`"
    }
    return nil
  }

  /// Rejects a list in which one mitigation already includes another, as in `[region_pooling, cam_variance]`. Then runs
  /// each mitigation's own check of the arm's settings.
  private func mitigationConflict(with model: (network: Network, format: ImageFormat)? = nil) -> String? {
    let types = mitigations.map(\.type)
    for type in types {
      guard let part = types.first(where: type.parts.contains) else { continue }
      return "`\(type.name)` includes `\(part.name)`; remove one of them"
    }
    var context = ArmContext()
    context.mitigations = mitigations
    context.isPretrained = isPretrained
    context.isLinearProbe = isLinearProbe
    context.hasCrossEntropy = classificationLoss == .crossEntropy
    if case .values = classWeights { context.listsClassWeights = true }
    context.model = model
    return mitigations.map { $0.implementation.conflict(with: context) }.firstError
  }

  /// Checks that the arm can use `refit`, which retrains the head on the training and validation images together.
  func refitError(on source: ImageSource) -> String? {
    if source.foldCount == nil { return "`refit` needs `split: {folds: N}`" }
    // `refit` is limited to linear probes. Retraining by gradient descent would invalidate the calibration of the
    // probabilities, and no held-out images would be left to calibrate them again.
    guard isLinearProbe else {
      return "`refit` needs a linear probe: `weights`, `trainable_layers: head` and `optimizer: lbfgs`"
    }
    // A mitigation that needs counterexamples already retrains the head on them, which `refit` would undo.
    let retraining = mitigations.first { $0.requirement == .counterexamples }
    return retraining.map { "`refit` cannot be combined with `\($0.type.name)`; set `refit: false` for all arms" }
  }

  /// Rejects `mitigation: [recommended, X]` if `recommended` resolves to X.
  private var duplicateRecommendationError: String? {
    let repeated = recommendation.first { kind in mitigations.count { $0.type == kind } > 1 }
    guard let repeated else { return nil }
    let verb = recommendation.count > 1 ? "includes" : "means"
    return "mitigation: `recommended` \(verb) `\(repeated.name)`, which is also listed; remove one"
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

  /// Checks that the dataset has what a mitigation needs: masks, counterexamples (bias-conflicting samples) or groups.
  private func missingDataError(of mitigation: MitigationSettings, in experiment: Experiment) -> String? {
    let source = experiment.source
    let name = mitigation.type.name
    if mitigation.ignored != nil {
      guard experiment.findsConcepts else { return "`ignore` needs the cues of `data`; remove `concepts: false`" }
      let cropping = mitigations.first { $0.type.effects.contains(.cropsToRegion) }
      return cropping.map { "`ignore` needs whole images, which `\($0.type.name)` crops; give each an arm of its own" }
    }
    switch mitigation.requirement {
    case .masks:
      if experiment.learnsRegionsFromAttention(self) { return nil }
      let alternative =
        source.region == .attention
        ? "`region: attention` needs a pretrained transformer"
        : "Without masks, use `second_pass` on `region: center`, or a pretrained transformer with `region: attention`"
      return source.missingMasksError(for: name).map { "\($0). \(alternative)" }
    case .counterexamples:
      if source.customDataset?.settings.counterexampleFolder != nil { return nil }
      if source.format.hasGroupColumn { return nil }
      return "`\(name)` needs counterexample images or groups: set `counterexamples` or `group` in `data`"
    case .groups: return groupColumnError(for: name, on: source)
    case nil: return nil
    }
  }

  /// Checks that a metadata column, such as `scanner`, divides the images into groups that differ from the classes.
  private func groupColumnError(for mitigation: String, on source: ImageSource) -> String? {
    // A folder of counterexamples also defines two groups, "counterexamples" and "original". These two groups do not
    // come from a metadata column, and so do not pass this check.
    let hasCounterexampleGroups = source.format.groups == CounterexampleGroup.names
    guard let column = source.customDataset?.group, !hasCounterexampleGroups else {
      return "`\(mitigation)` needs groups: set `group` in `data` to the name of a column, such as `scanner`"
    }
    if !column.determinesClass { return nil }
    return """
      `\(mitigation)` needs training images whose group does not predict their class, but \
      \(DocumentField.quoted(column.name)) has a single value in each class, or a single class for each value; set \
      `group` in `data` to another column, or fill its blank cells, which are in no group
      """
  }

  // MARK: Network

  /// Checks the settings against the network as `model` defines it, before a mitigation replaces its head.
  func networkError(in backbone: Network, for format: ImageFormat) -> String? {
    if isLinearProbe, let error = linearProbeError(on: backbone, format: format) { return error }
    for mitigation in mitigations {
      if let error = backbone.layerNameError(in: mitigation.targetLayers) { return "mitigation: \(error)" }
      if let error = mitigation.unsupportedLayerError(in: backbone) { return error }
    }
    let network = network(from: backbone, for: format)
    return unusedMasksError(for: format) ?? ensembleError ?? mitigationConflict(with: (network, format))
      ?? replacedLayerError(in: network) ?? missingLayerError(in: backbone)
  }

  /// Checks that L-BFGS can fit the head as a linear probe: a logistic regression on cached features.
  private func linearProbeError(on backbone: Network, format: ImageFormat) -> String? {
    guard let problem = linearProbeProblem(on: backbone, format: format) else { return nil }
    return "a linear probe (`optimizer: lbfgs`) \(problem); set `optimizer: adamw` for all arms"
  }

  private func linearProbeProblem(on backbone: Network, format: ImageFormat) -> String? {
    guard trainsPretrainedHead else { return "needs `weights` and `trainable_layers: head`" }
    guard let plan = frozenBackbonePlan else { return "is fitted to stored features, without `augmentation`" }
    guard mitigations.allSatisfy({ $0.delayEpochs == 0 }) else { return "has no epochs, and so no `delay_epochs`" }
    let lossNeedsOnlyLogits = plan == .cached || plan == .cachedViews
    guard lossNeedsOnlyLogits else { return "cannot add a term to the loss" }
    guard classificationLoss == .crossEntropy else { return "needs `classification_loss: cross_entropy`" }
    return network(from: backbone, for: format).hasLinearHead ? nil : "needs a linear head"
  }

  /// Rejects `{type: region_pooling, mask_fraction: 0}` on a dataset with masks, since no mask would be left from which
  /// to learn the region.
  private func unusedMasksError(for format: ImageFormat) -> String? {
    let hasMasks = !format.segments.isEmpty
    guard hasMasks, let mitigation = regionPredictors.first(where: { $0.maskFraction == 0 }) else { return nil }
    return "`\(mitigation.type.name)` learns the region from masks, and `mask_fraction` is 0; raise it"
  }

  /// Checks that an ensemble of heads has a frozen backbone, and is the only mitigation that predicts the region.
  private var ensembleError: String? {
    guard let ensemble = mitigations.first(where: \.isEnsemble) else { return nil }
    guard trainsPretrainedHead else {
      return "`\(ensemble.type.name)` trains heads on a frozen network; set `weights` and `trainable_layers: head`"
    }
    let other = regionPredictors.first { $0 != ensemble }
    return other.map { "`\(ensemble.type.name)` includes `\($0.type.name)`; remove one of them" }
  }

  /// Rejects settings that name a layer of the original head, if pooling over a predicted region has replaced it.
  private func replacedLayerError(in network: Network) -> String? {
    guard network.regionLayerIndex != nil else { return nil }
    var errors = [missingLayerError(in: network)]
    for mitigation in mitigations where !mitigation.type.predictsRegions {
      errors.append(network.layerNameError(in: mitigation.targetLayers))
      errors.append(mitigation.unsupportedLayerError(in: network))
    }
    return errors.firstError.map { "with the region-pooling head, \($0)" }
  }

  /// Rejects `trainable_layers` and `lr_multipliers` that name a layer that the network lacks.
  private func missingLayerError(in network: Network) -> String? {
    if let error = trainableLayers.missingLayerError(in: network) { return "trainable_layers: \(error)" }
    let errors = learningRateMultipliers.map { $0.layers.missingLayerError(in: network) }
    return errors.firstError.map { "lr_multipliers: \($0)" }
  }

  /// Rejects a mitigation that cannot affect training, because it would start after the last epoch, or because its
  /// heatmaps have the size 1 x 1 or are always zero.
  func noEffectError(of mitigation: MitigationSettings, in network: Network) -> String? {
    let subject = "mitigation: `\(mitigation.type.name)`"
    let delay = mitigation.delayEpochs
    if delay >= epochs {
      return "\(subject) would never start, since `delay_epochs` is \(delay) and `epochs` is \(epochs); lower the delay"
    }
    let problem = "\(subject) would have no effect"
    let advice = "set `target_layers` to another layer (`heatsweep layers \(network.name.shellWord)`)"
    for layer in mitigation.lossTargetLayers(in: network) {
      if network.mapGeometry(ofLayer: layer)?.cellCount == 1 {
        return "\(problem): the maps of layer `\(layer)` have the size 1 x 1; \(advice)"
      }
      if mitigation.method == .hirescam, network.normalizesOutput(of: layer) {
        return "\(problem): the HiResCAM maps of layer `\(layer)` are zero, since a LayerNorm follows it; \(advice)"
      }
    }
    return network.emptyMapError(ofLayers: mitigation.targetLayers).map { "mitigation: \($0)" }
  }
}
