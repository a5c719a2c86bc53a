import Documents
import Files
import Images
import Mitigations
import Networks

extension MitigationSettings {
  /// Returns an error message if the network has a layer that the mitigation does not support.
  func unsupportedLayerError(in network: Network) -> String? {
    implementation.unsupportedLayer(of: network).map {
      "`\(type.name)` does not support layer \($0) of \(network.name)"
    }
  }

  /// The layers whose maps the loss is computed from; empty if it uses no class activation map.
  func mapLayers(in network: Network) -> [String] {
    guard type.usesActivationMaps else { return [] }
    return targetLayers.isEmpty ? network.attributionLayers : targetLayers
  }
}

extension Network {
  /// Returns an error message if all maps of one of the layers are empty, whatever the weights.
  func emptyMapError(ofLayers layers: [String]) -> String? {
    layers.first { !logitsDepend(onPixelsOf: $0) }.map { layer in
      """
      all maps of layer `\(layer)` would be empty, since the logits of \(name) depend only on its class token; choose \
      an earlier layer, or remove `target_layers`
      """
    }
  }
}

extension Arm {
  /// Returns whether a localizer on the initial layers can find the regions: from masks, or else from their attention.
  package func canLocate(with backbone: Network, in format: ImageFormat) -> Bool {
    guard isPretrained else { return false }
    return format.segments.isEmpty
      ? backbone.hasAttentionOverFeatureMap : (try? backbone.locating(regionCount: 1)) != nil
  }

  /// Returns why a mitigation that predicts regions does not fit the other settings, and how to fix it; `nil` if it
  /// does, or if there is none.
  func localizerError(in backbone: Network, format: ImageFormat) -> String? {
    let unmasked = mitigations.first { $0.type.predictsRegions && $0.maskFraction == 0 }
    if let unmasked, !format.segments.isEmpty {
      return "`\(unmasked.type.name)` learns the region from masks, and `mask_fraction` is 0; raise it"
    }
    if let ensemble = mitigations.first(where: { !$0.type.branches.isEmpty }) {
      guard isPretrained, trainableLayers == .head else {
        return "`\(ensemble.type.name)` trains heads on a frozen network; set `weights` and `trainable_layers: head`"
      }
      if let other = mitigations.first(where: { $0 != ensemble && $0.type.predictsRegions }) {
        return "`\(ensemble.type.name)` includes `\(other.type.name)`; remove one of them"
      }
    }
    if let headPenalty, mitigations.contains(where: { $0.type == .regionPooling }) {
      return "`\(headPenalty.name)` includes `region_pooling`; remove one of them"
    }
    if let cropping = mitigations.first(where: \.type.addsStep) {
      guard isPretrained else {
        return "`\(cropping.type.name)` finds the region with a pretrained network; set `weights`"
      }
      guard mitigations.first(where: \.type.predictsRegions) == cropping else {
        return "`\(cropping.type.name)` changes the images that the other mitigations learn from; list it first"
      }
    }
    let network = network(from: backbone, for: format)
    guard network.regionLayerIndex != nil else { return nil }
    var errors = [layerError(in: network)]
    for mitigation in mitigations where !mitigation.type.predictsRegions {
      errors.append(network.layerNameError(in: mitigation.targetLayers)?.description)
      errors.append(mitigation.unsupportedLayerError(in: network))
    }
    return errors.compactMap(\.self).first.map { "with the head that pools by regions, \($0)" }
  }

  /// Returns why a mitigation cannot change the weights of a network, and how to fix it; `nil` if all can.
  func ineffectiveMitigationError(in network: Network) -> String? {
    mitigations.lazy.compactMap { error(ofIneffective: $0, in: network) }.first
  }

  private func error(ofIneffective mitigation: MitigationSettings, in network: Network) -> String? {
    if mitigation.delayEpochs >= epochs {
      return "would never start, since `delay_epochs` is \(mitigation.delayEpochs) and `epochs` is \(epochs); lower it"
    }
    let problem = "`\(mitigation.type.rawValue)` would have no effect"
    let advice = "set `target_layers` to another layer (`heatsweep layers \(network.name.shellWord)`)"
    for layer in mitigation.mapLayers(in: network) {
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

extension Experiment {
  /// Returns whether the mitigations of an arm use regions that nobody has drawn, since the images have no masks.
  package func learnsRegionsFromAttention(_ arm: Arm) -> Bool {
    let usesRegions = arm.mitigations.contains { $0.type.predictsRegions || $0.takesPredictedRegions }
    guard usesRegions, !source.mayHaveMasks, let backbone = try? arm.backbone(for: source.format) else { return false }
    return arm.canLocate(with: backbone, in: source.format)
  }

  /// A line for each layer whose maps are used, with the size of the maps and the pixels that a cell depends on.
  package var targetLayerDescriptions: [String] {
    let hasSeveralModels = arms.contains { $0.model != arms[0].model }
    return arms.flatMap { arm in
      layerDescriptions(of: arm).map { hasSeveralModels ? "\(arm.model.name): \($0)" : $0 }
    }.uniqued()
  }

  private func layerDescriptions(of arm: Arm) -> [String] {
    let network = arm.validatedBackbone(for: source.format)
    let layers = (network.attributionLayers + arm.mitigations.flatMap(\.targetLayers)).uniqued()
    return layers.compactMap { layer in
      network.mapGeometry(ofLayer: layer).map { geometry in
        """
        Target layer \(layer): \(geometry.rows.cellCount) x \(geometry.columns.cellCount) cells for images of \
        \(network.imageHeight) x \(network.imageWidth) pixels. A cell sees \(geometry.receptiveFieldText).
        """
      }
    }
  }

  /// Returns a warning if the HiResCAM maps that metrics and figures use are zero, except for rounding errors.
  func zeroMapWarning(for arm: Arm) -> String? {
    guard let network = try? arm.backbone(for: source.format),
      let layer = arm.targetLayers.first(where: network.normalizesPixels)
    else { return nil }
    return """
      the HiResCAM maps of layer `\(layer)` show only rounding errors, since a normalization follows it; use the \
      metrics of `gradcam`, or set `target_layers` to another layer
      """
  }

  /// The warnings about receptive fields, each once, with the arms to which it applies.
  package var receptiveFieldWarnings: [String] {
    var warnings = ArmWarnings()
    for arm in arms {
      warnings.add(receptiveFieldWarning(for: arm), about: arm)
    }
    return warnings.lines
  }

  /// Returns a warning if each cell of an arm's heatmaps can see the whole image, and therefore any shortcut. A model
  /// can then satisfy the loss by reading the shortcut in the cells inside the mask.
  func receptiveFieldWarning(for arm: Arm) -> String? {
    guard let network = try? arm.backbone(for: source.format) else { return nil }
    let layers = arm.mitigations.flatMap { $0.mapLayers(in: network) }
    guard let layer = layers.first,
      layers.allSatisfy({ network.mapGeometry(ofLayer: $0)?.receptiveFieldCoversImage == true })
    else { return nil }
    let remedy =
      arm.headPlan == nil ? "`target_layers` to an earlier layer that is trained" : "`mitigation: cam_variance`"
    return """
      the cells of layer `\(layer)` can see the whole image, so that a heatmap loss may only move the \
      map while a shortcut still decides. Set \(remedy), or compare the arm with `mitigation: recommended`
      """
  }
}

extension MapGeometry {
  /// The size of the receptive field, such as `78 x 78`; `nil` if there is no limit.
  package var receptiveFieldSize: String? {
    // The receptive field may not fit an `Int`, since a network from a file can have any number of strides.
    guard rows.receptiveField < 1e9, columns.receptiveField < 1e9 else { return nil }
    return "\(Int(rows.receptiveField.rounded(.up))) x \(Int(columns.receptiveField.rounded(.up)))"
  }

  fileprivate var receptiveFieldText: String {
    guard let size = receptiveFieldSize else { return "the whole image" }
    return "\(size) pixels" + (receptiveFieldCoversImage ? ", which covers the image" : "")
  }
}
