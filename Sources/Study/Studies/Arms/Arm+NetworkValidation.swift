import Documents
import Files
import Images
import Mitigations
import Networks

/// The rules that an arm's network must satisfy. Each returns a complete error message, or `nil` if it is satisfied.
extension Arm {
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
    guard let cropping = mitigations.first(where: \.type.addsStep) else { return nil }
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
      if mitigation.method == .hirescam, network.normalizesPixels(of: layer) {
        return "\(problem): the HiResCAM maps of layer `\(layer)` are zero, since a LayerNorm follows it; \(advice)"
      }
    }
    return network.emptyMapError(ofLayers: mitigation.targetLayers).map { "mitigation: \($0)" }
  }
}

extension MitigationSettings {
  fileprivate func unsupportedLayerError(in network: Network) -> String? {
    implementation.unsupportedLayer(of: network).map {
      "`\(type.name)` does not support layer \($0) of \(network.name)"
    }
  }
}
