import Files
import Images
import Mitigations
import Networks

/// The rules for an arm's network. Each returns an error message, or `nil` if it is satisfied.
///
/// The backbone is the network as `model` defines it. Some mitigations replace its head by one that predicts the
/// relevant region of an image and pools the features over it (region pooling).
extension Arm {
  /// Returns the message of the first rule that the arm violates.
  func networkError(in backbone: Network, for format: ImageFormat) -> String? {
    if isLinearProbe, let error = linearProbeError(on: backbone, format: format) { return error }
    for mitigation in mitigations {
      if let error = backbone.layerNameError(in: mitigation.targetLayers) { return "mitigation: \(error)" }
      if let error = mitigation.unsupportedLayerError(in: backbone) { return error }
    }
    if let error = unusedMasksError(for: format) ?? ensembleError ?? duplicatePoolingError ?? croppingError {
      return error
    }
    return replacedLayerError(in: network(from: backbone, for: format)) ?? missingLayerError(in: backbone)
  }

  /// Checks that L-BFGS can fit the head as a linear probe: a logistic regression on cached features.
  func linearProbeError(on backbone: Network, format: ImageFormat) -> String? {
    guard let problem = linearProbeProblem(on: backbone, format: format) else { return nil }
    // If a mitigation works only with L-BFGS, changing the optimizer is no remedy: the mitigation has to be replaced.
    if let mitigation = mitigationRequiringLinearProbe {
      return "`\(mitigation.name)` \(problem); to train by gradient descent, use `mitigation: contrastive`"
    }
    return "`optimizer: lbfgs` \(problem); set `optimizer: adamw`"
  }

  private func linearProbeProblem(on backbone: Network, format: ImageFormat) -> String? {
    guard let plan = frozenBackbonePlan else {
      return "needs `weights`, `trainable_layers: head` and no `augmentation`"
    }
    let lossNeedsOnlyLogits = plan == .cached || plan == .cachedViews
    guard lossNeedsOnlyLogits else { return "cannot add a term to the loss" }
    guard classificationLoss == .crossEntropy else { return "needs `classification_loss: cross_entropy`" }
    return network(from: backbone, for: format).hasLinearHead ? nil : "needs a linear head"
  }

  /// Rejects `{type: region_pooling, mask_fraction: 0}` on a dataset with masks: it leaves none to learn from.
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

  /// Rejects `mitigation: [region_pooling, cam_variance]`, since the latter is region pooling with a penalty.
  private var duplicatePoolingError: String? {
    let types = mitigations.map(\.type)
    guard types.contains(.regionPooling), let other = types.first(where: \.isPenalizedRegionPooling) else { return nil }
    return "`\(other.name)` includes `region_pooling`; remove one of them"
  }

  /// Checks that cropping to a predicted region has pretrained features, and precedes all other region predictors.
  private var croppingError: String? {
    guard let cropping = mitigations.first(where: \.type.cropsToRegion) else { return nil }
    guard isPretrained else {
      return "`\(cropping.type.name)` finds the region with a pretrained network; set `weights`"
    }
    if regionPredictors.first == cropping { return nil }
    return "`\(cropping.type.name)` changes the images that the other mitigations learn from; list it first"
  }

  /// Rejects settings that name a layer of the backbone's head, if region pooling has replaced that head in `network`.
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

  /// Rejects a mitigation that cannot change any weight, since it starts too late or its heatmaps are trivial.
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
