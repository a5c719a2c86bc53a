import DatasetSources
import Documents
import Files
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

  /// Returns the first rule that the settings break on a network.
  func networkError(in backbone: Network, for format: ImageFormat) -> String? {
    if isLinearProbe, let error = linearProbeError(on: backbone, format: format) { return error }
    for mitigation in mitigations {
      if let error = backbone.layerNameError(in: mitigation.targetLayers) { return "mitigation: \(error)" }
      if let error = mitigation.unsupportedLayerError(in: backbone) { return error }
    }
    return regionPredictionError(for: format) ?? croppingError
      ?? regionPoolingError(in: network(from: backbone, for: format)) ?? missingLayerError(in: backbone)
  }

  /// Checks that L-BFGS can fit the head as a linear probe.
  func linearProbeError(on backbone: Network, format: ImageFormat) -> String? {
    func message(_ problem: String) -> String {
      mitigationRequiringLinearProbe.map {
        "`\($0.name)` \(problem); to train by gradient descent, use `mitigation: contrastive`"
      } ?? "`optimizer: lbfgs` \(problem); set `optimizer: adamw`"
    }

    guard let plan = frozenBackbonePlan else {
      return message("needs `weights`, `trainable_layers: head` and no `augmentation`")
    }
    let lossNeedsOnlyLogits = plan == .cached || plan == .cachedViews
    guard lossNeedsOnlyLogits else { return message("cannot add a term to the loss") }
    guard classificationLoss == .crossEntropy else { return message("needs `classification_loss: cross_entropy`") }
    return network(from: backbone, for: format).hasLinearHead ? nil : message("needs a linear head")
  }

  /// Checks that the mitigations that predict the relevant region do not conflict with other settings.
  private func regionPredictionError(for format: ImageFormat) -> String? {
    let predicting = mitigations.filter(\.type.predictsRegions)
    if let unmasked = predicting.first(where: { $0.maskFraction == 0 }), !format.segments.isEmpty {
      return "`\(unmasked.type.name)` learns the region from masks, and `mask_fraction` is 0; raise it"
    }
    if let ensemble = mitigations.first(where: \.isEnsemble) {
      guard trainsPretrainedHead else {
        return "`\(ensemble.type.name)` trains heads on a frozen network; set `weights` and `trainable_layers: head`"
      }
      if let other = predicting.first(where: { $0 != ensemble }) {
        return "`\(ensemble.type.name)` includes `\(other.type.name)`; remove one of them"
      }
    }
    guard mitigations.contains(where: { $0.type == .regionPooling }) else { return nil }
    return mitigationRequiringLinearProbe.map { "`\($0.name)` includes `region_pooling`; remove one of them" }
  }

  /// Checks that a mitigation that crops the images to a predicted region can be applied.
  private var croppingError: String? {
    guard let cropping = mitigations.first(where: \.type.cropsToRegion) else { return nil }
    guard isPretrained else {
      return "`\(cropping.type.name)` finds the region with a pretrained network; set `weights`"
    }
    guard mitigations.first(where: \.type.predictsRegions) != cropping else { return nil }
    return "`\(cropping.type.name)` changes the images that the other mitigations learn from; list it first"
  }

  /// Checks that no setting names a layer that is replaced by pooling over the predicted region.
  private func regionPoolingError(in network: Network) -> String? {
    guard network.regionLayerIndex != nil else { return nil }
    var errors = [missingLayerError(in: network)]
    for mitigation in mitigations where !mitigation.type.predictsRegions {
      errors.append(network.layerNameError(in: mitigation.targetLayers))
      errors.append(mitigation.unsupportedLayerError(in: network))
    }
    return errors.firstError.map { "with the region-pooling head, \($0)" }
  }

  private func missingLayerError(in network: Network) -> String? {
    if let error = trainableLayers.missingLayerError(in: network) { return "trainable_layers: \(error)" }
    let errors = learningRateMultipliers.map { $0.layers.missingLayerError(in: network) }
    return errors.firstError.map { "lr_multipliers: \($0)" }
  }

  /// Checks that a mitigation can change the weights of a network.
  func noEffectError(of mitigation: MitigationSettings, in network: Network) -> String? {
    let delay = mitigation.delayEpochs
    guard delay < epochs else {
      return "mitigation: would never start, since `delay_epochs` is \(delay) and `epochs` is \(epochs); start earlier"
    }
    let problem = "mitigation: `\(mitigation.type.name)` would have no effect"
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
