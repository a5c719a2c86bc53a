import Foundation
import ModelExchange
import Networks

extension Study {
  /// Warnings about models that would be trained in another way than expected, one line each.
  package var modelWarnings: [String] {
    var warnings = ArmWarnings()
    for (experiment, arm) in experiments.flatMap({ experiment in experiment.alternatives.map { (experiment, $0) } }) {
      warnings.add(experiment.zeroMapWarning(for: arm))
      // A study with a recommended arm follows the advice of this warning already.
      if !experiment.arms.contains(where: \.isRecommended) {
        warnings.add(experiment.receptiveFieldWarning(for: arm), about: arm)
      }
      if arm.mitigations.contains(where: { ($0.weight == 0 && !$0.type.penalizesHead) || $0.maskFraction == 0 }) {
        warnings.add("the mitigation is switched off, since its `weight` or `mask_fraction` is 0", about: arm)
      }
      guard let file = arm.weights else {
        if arm.batchNorm == .frozen {
          warnings.add(
            "`batch_norm: frozen` without pretrained weights switches the normalization off; set `batch_norm: batch`",
            about: arm)
        }
        if arm.trainableLayers != .all, experiment.arms.contains(where: \.isPretrained) {
          warnings.add("the layers that are not trained keep random weights; set `trainable_layers: all`", about: arm)
        }
        continue
      }
      guard !file.digest.isEmpty else { continue }
      let name = file.title
      warnings.add(experiment.assumptionLine(for: arm))
      if arm.inputNormalization == nil {
        warnings.add(
          """
          \(name) does not state the preprocessing of its images, which range from -1 to 1; set `preprocessing: \
          imagenet` for weights of torchvision and most of timm, `raw` for pixels from 0 to 255, or `inception` to \
          keep this range
          """)
      }
      if arm.trainableLayers != .head { warnings.add(file.foldedNormalizationWarning(name: name)) }
    }
    return warnings.lines + prunerWarnings
  }

  private var prunerWarnings: [String] {
    let pruned = experiments.filter { $0.arms.contains { $0.pruner != .none } }.map(\.name)
    guard !pruned.isEmpty else { return [] }
    let prunable = Set(trials().filter { !$0.arm.rungs.isEmpty }.map(\.experiment.name))
    return pruned.filter { !prunable.contains($0) }.map { name in
      """
      experiment \(name): `pruner` has no effect. It stops trials only in the first half of several `epochs`, once \
      their warm-up has ended and their mitigation has begun
      """
    }
  }
}

extension WeightsFile {
  fileprivate func foldedNormalizationWarning(name: String) -> String? {
    guard isONNX, let data = try? Safetensors.contents(of: URL(fileURLWithPath: path)) else { return nil }
    let count = ONNXMetadata(data).foldedNormalizationCount
    guard count > 0 else { return nil }
    return
      """
      \(name): the exporter has merged \(count) batch normalizations into other layers, so that training runs without \
      them, and may fail; export the model with `heatsweep-export-model`, or with `torch.onnx.export(model, (images,), \
      file, dynamo=False, training=torch.onnx.TrainingMode.PRESERVE)`
      """
  }
}
