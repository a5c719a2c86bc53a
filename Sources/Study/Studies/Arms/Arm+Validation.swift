import DatasetSources
import Documents
import Files
import Images
import Mitigations
import Networks

/// The rules that an arm must satisfy, whether it comes from a study file or from another machine.
extension Arm {
  /// An error message if two settings contradict each other; otherwise `nil`.
  var conflictingSettingsError: String? {
    if labelSmoothing != 0, classificationLoss != .crossEntropy {
      return """
        `label_smoothing` applies to `classification_loss: cross_entropy`, found `\(classificationLoss.rawValue)`; set \
        it to 0
        """
    }
    if adjustsForGroups, classificationLoss == .meanSquaredError {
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

  /// Returns an error message if the settings do not fit the images of an experiment; otherwise `nil`.
  func datasetError(in experiment: Experiment) -> String? {
    let source = experiment.source
    // Until the images have been read, `mitigation: recommended` may still resolve to another mitigation.
    if source.format.isResolved, let recommendation, mitigations.count(where: { $0.type == recommendation }) > 1 {
      return "mitigation: `recommended` means `\(recommendation.name)`, which is also listed; remove one"
    }
    if refit, let error = refitError(on: source) { return error }
    guard batchSize > experiment.minTrainingImageCount else { return nil }
    let owner = "\(source.foldCount == nil ? "" : "the smallest fold of ")experiment `\(experiment.name)`"
    return "batch_size \(batchSize) is larger than the \(experiment.minTrainingImageCount) training images of \(owner)"
  }

  /// Returns an error if the images lack the masks, bias-conflicting images or groups that a mitigation needs.
  func requirementError(of mitigation: MitigationSettings, in experiment: Experiment) -> String? {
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
        `\(name)` needs training images that contradict the group, but \(DocumentField.quoted(group.name)) has a \
        single value in each class, or a single class for each value; set `group` in `data` to another column
        """
    case .masks, .counterexamples, .groups, nil: return nil
    }
  }

  /// Returns an error message if the settings do not fit a network; otherwise `nil`.
  func networkError(in backbone: Network, for format: ImageFormat) -> String? {
    if isLinearProbe, let reason = linearProbeError(on: backbone, format: format) {
      guard let name = mitigationRequiringLinearProbe?.name else {
        return "`optimizer: lbfgs` \(reason); set `optimizer: adamw`"
      }
      return "`\(name)` \(reason); to train by gradient descent, use `mitigation: contrastive`"
    }
    for mitigation in mitigations {
      if let error = backbone.layerNameError(in: mitigation.targetLayers) { return "mitigation: \(error)" }
      if let error = mitigation.unsupportedLayerError(in: backbone) { return error }
    }
    return regionPredictionError(for: format) ?? croppingError
      ?? regionPoolingError(in: network(from: backbone, for: format)) ?? missingLayerError(in: backbone)
  }

  /// Returns a clause such as `needs a linear head` if L-BFGS cannot fit the head as a linear probe; otherwise `nil`.
  func linearProbeError(on backbone: Network, format: ImageFormat) -> String? {
    guard let plan = frozenBackbonePlan else {
      return "needs `weights`, `trainable_layers: head` and no `augmentation`"
    }
    guard plan == .cached || plan == .cachedViews else { return "cannot add a term to the loss" }
    guard classificationLoss == .crossEntropy else { return "needs `classification_loss: cross_entropy`" }
    return network(from: backbone, for: format).hasLinearHead ? nil : "needs a linear head"
  }

  /// Returns an error message if `refit` (retraining the head with the validation images) is impossible, else `nil`.
  func refitError(on source: ImageSource) -> String? {
    let isResolved = source.format.isResolved
    if isResolved, source.foldCount == nil { return "`refit` needs `split: {folds: N}`" }
    // Retraining by gradient descent would invalidate the calibrated probabilities, with no images left to recalibrate.
    let mayBeLinearProbe = isLinearProbe || (!isResolved && frozenBackbonePlan != nil)
    guard mayBeLinearProbe else {
      return "`refit` needs a linear probe: `weights`, `trainable_layers: head` and `optimizer: lbfgs`"
    }
    return usesCounterexamples ? "`refit` does not apply to last-layer retraining" : nil
  }

  /// Returns an error message if a mitigation that predicts the relevant region conflicts with a setting, else `nil`.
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

  /// An error message if a mitigation that crops the images to a predicted region cannot be applied; otherwise `nil`.
  private var croppingError: String? {
    guard let cropping = mitigations.first(where: \.type.addsStep) else { return nil }
    guard isPretrained else {
      return "`\(cropping.type.name)` finds the region with a pretrained network; set `weights`"
    }
    guard mitigations.first(where: \.type.predictsRegions) != cropping else { return nil }
    return "`\(cropping.type.name)` changes the images that the other mitigations learn from; list it first"
  }

  /// Returns an error message if a setting names a layer that is replaced by pooling over the predicted region.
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
    if let error = trainableLayers.error(for: network) { return "trainable_layers: \(error)" }
    return learningRateMultipliers.map { $0.layers.error(for: network) }.firstError.map { "lr_multipliers: \($0)" }
  }

  /// Returns an error message if a mitigation cannot change the weights of a network; otherwise `nil`.
  func noEffectError(of mitigation: MitigationSettings, in network: Network) -> String? {
    if mitigation.delayEpochs >= epochs {
      return "would never start, since `delay_epochs` is \(mitigation.delayEpochs) and `epochs` is \(epochs); lower it"
    }
    let problem = "`\(mitigation.type.rawValue)` would have no effect"
    let advice = "set `target_layers` to another layer (`heatsweep layers \(network.name.shellWord)`)"
    for layer in mitigation.mapLayers(in: network) {
      // A cell is a spatial position of a feature map.
      if network.mapGeometry(ofLayer: layer)?.cellCount == 1 {
        return "\(problem): the maps of layer `\(layer)` have a single cell; \(advice)"
      }
      if mitigation.method == .hirescam, network.normalizesPixels(of: layer) {
        return "\(problem): the HiResCAM maps of layer `\(layer)` are zero, since a normalization follows it; \(advice)"
      }
    }
    return network.emptyMapError(ofLayers: mitigation.targetLayers)
  }
}

extension MitigationSettings {
  /// Whether the mitigation trains several models (its `branches`), whose logits are averaged.
  var isEnsemble: Bool { !type.branches.isEmpty }

  fileprivate func unsupportedLayerError(in network: Network) -> String? {
    implementation.unsupportedLayer(of: network).map {
      "`\(type.name)` does not support layer \($0) of \(network.name)"
    }
  }
}
