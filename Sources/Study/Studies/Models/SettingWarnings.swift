import Foundation
import Mitigations
import ModelExchange
import Networks

extension Study {
  private static let refitWarning = """
    the models learn from fewer images than the linear probes, which are refitted with the validation images; set \
    `refit: false` for all arms, and use another --output if the arms already have results
    """

  /// Warnings about settings that probably do not do what the user intends, one line each.
  package var settingWarnings: [String] {
    var warnings = ArmWarnings()
    for experiment in experiments {
      let isAnyRefitted = experiment.alternatives.contains(where: \.refit)
      let hasRecommended = experiment.arms.contains(where: \.isAlwaysRecommended)
      for (arm, settings) in experiment.namedAlternatives {
        experiment.addMitigationWarnings(for: settings, of: arm, besideRecommended: hasRecommended, to: &warnings)
        experiment.addRandomWeightWarnings(for: settings, of: arm, to: &warnings)
        experiment.addPretrainedWeightWarnings(for: settings, to: &warnings)
        if !settings.refit, isAnyRefitted { warnings.add(Self.refitWarning, about: arm) }
      }
    }
    // Each weights file is checked once for fused batch normalization, which matters only if the backbone is trained.
    let fineTuned = experiments.flatMap(\.alternatives).filter { $0.trainableLayers != .head }.compactMap(\.weights)
    for weights in fineTuned.uniqued() {
      warnings.add(weights.fusedNormalizationWarning())
    }
    return labelWarnings + warnings.lines + prunerWarnings
  }

  private var prunerWarnings: [String] {
    let pruned = experiments.filter { $0.arms.contains { $0.pruner != .none } }.map(\.name)
    guard !pruned.isEmpty else { return [] }
    let prunable = Set(trials().filter { !$0.settings.rungs.isEmpty }.map(\.experiment.name))
    return pruned.filter { !prunable.contains($0) }.map { name in
      """
      experiment \(name): `pruner` has no effect. It stops gradient descent only in the first half of training, after \
      `grace_period`, the warm-up and `delay_epochs`; shorten these, raise `epochs`, or remove `pruner`
      """
    }
  }
}

extension Experiment {
  fileprivate func addMitigationWarnings(
    for settings: TrainingSettings, of arm: Arm, besideRecommended: Bool, to warnings: inout ArmWarnings
  ) {
    warnings.add(zeroMapWarning(for: settings))
    // The warning advises a comparison with `mitigation: recommended`, so it is omitted if an arm has that already.
    if !besideRecommended { warnings.add(receptiveFieldWarning(for: settings), about: arm) }
    warnings.add(bypassWarning(for: settings), about: arm)
    let minBatchSize = arm.search.dimensions(within: "batch_size").first?.distribution.bounds?.lowerBound
    if !settings.isLinearProbe, minBatchSize ?? Double(settings.batchSize) == 1,
      settings.hasMitigation(that: .penalizesVariance)
    {
      warnings.add(
        "the variance loss compares the backgrounds of a batch, and needs several images; set `batch_size: 16`",
        about: arm)
    }
    if settings.patientInput == .features, settings.mitigatesOnlyLogits {
      warnings.add(
        """
        the classifier of patients reads features, from which it can learn the shortcut again; set \
        `patient_input: logits` for all arms
        """, about: arm)
    }
    let needsUniformLastLayer = settings.mitigations.contains { $0.type.needsUniformLastLayer && $0.weight > 0 }
    if needsUniformLastLayer, settings.lastLayerInit == .nearZero {
      warnings.add(
        """
        if the weights of the last layer start near zero, the heatmap loss can keep models from learning the classes; \
        set `last_layer_init: uniform` for all arms
        """, about: arm)
    }
    for mitigation in settings.mitigations where mitigation.maskFraction == 0 || mitigation.isSwitchedOff {
      let field = mitigation.maskFraction == 0 ? "mask_fraction" : "weight"
      warnings.add("`\(mitigation.type.name)` is switched off, since its `\(field)` is 0", about: arm)
    }
  }

  fileprivate func addRandomWeightWarnings(for settings: TrainingSettings, of arm: Arm, to warnings: inout ArmWarnings)
  {
    guard !settings.isPretrained else { return }
    if settings.batchNorm == .frozen {
      warnings.add(
        "`batch_norm: frozen` without pretrained weights switches the normalization off; set `batch_norm: batch`",
        about: arm)
    }
    guard freezesRandomWeights(settings) else { return }
    warnings.add("the layers that are not trained keep random weights; set \(settings.randomWeightsAdvice)", about: arm)
  }

  /// Returns whether an arm has layers that are neither pretrained nor trained.
  package func freezesRandomWeights(_ settings: TrainingSettings) -> Bool {
    guard !settings.isPretrained, settings.trainableLayers != .all,
      let network = try? settings.backbone(for: source.format)
    else {
      return false
    }
    return settings.trainableLayers.parameterNames(of: network).count < network.trainableParameterNames.count
  }

  fileprivate func addPretrainedWeightWarnings(for settings: TrainingSettings, to warnings: inout ArmWarnings) {
    guard let weights = settings.weights else { return }
    warnings.add(weights.headChange.map { "\(weights.title) \($0.text)" })
    guard !weights.assumptions.isEmpty else { return }
    guard settings.inputNormalization == nil else {
      return warnings.add(assumedInferenceSettingsWarning(for: settings))
    }
    warnings.add(
      """
      \(weights.title) does not state the preprocessing of its images, so heatsweep scales them from -1 to 1; set \
      `preprocessing: imagenet` for weights of torchvision and most of timm, `raw` for pixels from 0 to 255, or \
      `inception` to keep this range
      """)
  }

  /// Returns a warning if the HiResCAM maps that metrics and figures use are zero, except for rounding errors.
  private func zeroMapWarning(for settings: TrainingSettings) -> String? {
    guard let network = try? settings.backbone(for: source.format),
      let layer = settings.targetLayers.first(where: network.normalizesOutput)
    else { return nil }
    return """
      the HiResCAM maps of layer `\(layer)` show only rounding errors, since a LayerNorm follows it; use the \
      metrics of `gradcam`, or set `target_layers` to another layer
      """
  }

  /// The warnings about heatmap losses that a model can minimize while it still uses a shortcut. Each warning appears
  /// once, and names the affected arms.
  package var heatmapLossWarnings: [String] {
    var warnings = ArmWarnings()
    for (arm, settings) in namedAlternatives {
      warnings.add(bypassWarning(for: settings), about: arm)
      warnings.add(receptiveFieldWarning(for: settings), about: arm)
    }
    return warnings.lines
  }

  /// Returns a warning if some path to the logits, such as a class token, bypasses the layers of a heatmap loss.
  private func bypassWarning(for settings: TrainingSettings) -> String? {
    guard settings.mitigations.contains(where: \.type.usesActivationMaps),
      let backbone = try? settings.backbone(for: source.format)
    else { return nil }
    let network = settings.network(from: backbone, for: source.format)
    let layers = settings.mitigations.flatMap { $0.lossTargetLayers(in: network) }.uniqued()
    guard network.bypassesCells(of: layers) else { return nil }
    let remedy =
      settings.uses(.globalPool)
      ? "Set `global_pool: avg` for all arms, with the default `target_layers`"
      : "Set `target_layers` to the output of a whole block, or add `region_pooling`, which reads only cells"
    return """
      the heatmap loss can be bypassed: a path to the logits, such as a class token or a skip connection, avoids the \
      cells of \(layers.map { "`\($0)`" }.list("and")). \(remedy)
      """
  }

  /// Returns a warning if the receptive fields of an arm's heatmaps cover the whole image, and therefore any shortcut.
  /// A model can then satisfy the loss by reading the shortcut from the positions inside the mask.
  private func receptiveFieldWarning(for settings: TrainingSettings) -> String? {
    guard let network = try? settings.backbone(for: source.format) else { return nil }
    // Mitigations with a variance loss are exempt, since that loss also penalizes background information that reaches
    // the positions inside the mask.
    let layers = settings.mitigations.filter { !$0.type.effects.contains(.penalizesVariance) }
      .flatMap { $0.lossTargetLayers(in: network) }
    guard let layer = layers.first,
      layers.allSatisfy({ network.mapGeometry(ofLayer: $0)?.receptiveFieldCoversImage == true })
    else { return nil }
    let remedy =
      settings.trainsPretrainedHead ? "`mitigation: cam_variance`" : "`target_layers` to an earlier, trainable layer"
    return """
      the receptive field of layer `\(layer)` is the whole image, so that a heatmap loss may move the heatmap into \
      the mask while the model still relies on a shortcut. Set \(remedy), or compare with `mitigation: recommended`
      """
  }
}

extension TrainingSettings {
  /// The advice for an arm whose frozen layers have random weights: train all layers, or load pretrained weights.
  package var randomWeightsAdvice: String {
    "`trainable_layers: all`" + (model.architecture?.pretrainedWeights.map { ", or `weights: \($0)`" } ?? "")
  }
}

extension WeightsFile {
  /// Returns a warning if an ONNX file has fused batch normalizations. Errors in the file are reported when it is used.
  fileprivate func fusedNormalizationWarning() -> String? {
    guard isONNX, let data = try? Data(contentsOf: URL(filePath: path), options: .mappedIfSafe)
    else { return nil }
    let count = ONNXMetadata(data).foldedNormalizationCount
    guard count > 0 else { return nil }
    return """
      \(title): the exporter has fused \(count) batch normalizations into other layers, so that training runs without \
      them, and may fail; export the model with `heatsweep-export-model`, or with `torch.onnx.export(model, (images,), \
      file, dynamo=False, training=torch.onnx.TrainingMode.PRESERVE)`
      """
  }
}
