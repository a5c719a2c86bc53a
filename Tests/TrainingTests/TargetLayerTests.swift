import Documents
import Foundation
import Networks
import Studies
import StudyTestKit
import TestKit
import Testing
import Training

/// Heatmap losses that cannot work, or can only move the map.
@Suite struct TargetLayerTests {
  private func experiment(_ fields: String, mitigation: String = "{type: energy}") throws -> Experiment {
    let text = """
      name: layers
      images: {training: 32, validation: 16, test: 8}
      epochs: 2
      \(fields)
      experiments: [{name: one, scenario: size, arms: [{name: plain}, {name: guided, mitigation: \(mitigation)}]}]
      """
    return try StudyFile.parse(text: text, name: "study.yaml", directory: repositoryRoot).experiments[0]
  }

  @Test(arguments: [
    ("model: dinov2_small\ntarget_layers: encoder.layer.11", "{type: energy}", "HiResCAM maps of layer"),
    ("model: resnet18", "{type: contrastive, target_layers: [layer3, avgpool]}", "`avgpool` have the size 1 x 1"),
    ("", "{type: paper, delay_epochs: 2}", "would never start, since `delay_epochs` is 2 and `epochs` is 2"),
    ("", "{type: contrastive, target_class: predicted}", "target_class: does not apply"),
  ])
  func `loss without an effect is refused`(fields: String, mitigation: String, reason: String) {
    let error = #expect(throws: DocumentError.self) { try experiment(fields, mitigation: mitigation) }
    #expect(error.map { "\($0)".contains(reason) } == true, "\(String(describing: error))")
  }

  @Test func `layer before a normalization suits Grad-CAM`() throws {
    let fields = "model: dinov2_small\ntarget_layers: encoder.layer.11"
    let experiment = try experiment(fields, mitigation: "{type: energy, method: gradcam}")
    let warnings = Study(name: "layers", seed: 1, experiments: [experiment]).settingWarnings
    #expect(warnings.first?.contains("show only rounding errors") == true)
  }

  @Test func `loss on cells that see the whole image gets a warning`() throws {
    func warnings(_ fields: String, mitigation: String = "{type: energy}") throws -> [String] {
      try experiment(fields, mitigation: mitigation).heatmapLossWarnings
    }

    #expect(try warnings("").isEmpty)
    #expect(
      try warnings("model: dinov2_small").map { $0.hasPrefix("arm guided: the receptive field of layer `patches`") }
        == [true])
    #expect(try warnings("model: resnet18").count == 1)
    #expect(try warnings("model: resnet18", mitigation: "{choice: [none, energy]}").count == 1)
    #expect(try warnings("model: resnet18", mitigation: "{type: energy, target_layers: [layer1]}").isEmpty)
    #expect(try warnings("model: resnet18", mitigation: "recommended").isEmpty)
  }

  @Test func `warning for a frozen network with augmentation does not advise a trained layer`() throws {
    let text = """
      name: layers
      images: {training: 32, validation: 16, test: 8}
      model: resnet18
      weights: resnet18.safetensors
      trainable_layers: head
      optimizer: adamw
      augmentation: {flip: [horizontal]}
      experiments: [{name: one, scenario: size, arms: [{name: guided, mitigation: energy}]}]
      """
    let warnings = try StudyFile.parse(text: text, name: "study.yaml").experiments[0].heatmapLossWarnings
    #expect(warnings.map { $0.contains("Set `mitigation: cam_variance`") } == [true])
  }

  @Test func `warning about many arms of a sweep is given once`() throws {
    let sweep = try experiment("model: resnet18", mitigation: "{type: paper, weight: [1, 2, 3, 4, 5]}")
    let warnings = Study(name: "layers", seed: 1, experiments: [sweep]).settingWarnings
    #expect(warnings.map { $0.hasPrefix("arms guided") && $0.contains(" and 2 more: the receptive field") } == [true])
  }

  @Test func `description has the cells and their receptive field`() throws {
    #expect(
      try experiment("", mitigation: "{type: energy, target_layers: [conv3]}").targetLayerDescriptions == [
        """
        Target layer conv5: 6 x 8 cells for images of 105 x 135 pixels. The receptive field of a cell is 78 x 78 pixels.
        """,
        """
        Target layer conv3: 26 x 33 cells for images of 105 x 135 pixels. The receptive field of a cell is 18 x 18 \
        pixels.
        """,
      ])
  }

  @Test func `last layer starts on the scale that the study sets, with the same random numbers`() throws {
    func kernels(_ fields: String) throws -> [[Float]] {
      let experiment = try experiment("trials_per_arm: 1\n\(fields)", mitigation: "{type: contrastive}")
      let differences = experiment.arms[1].differingSettings(from: experiment.arms[0])
      #expect(differences == ["mitigation"])
      return Study(name: "layers", seed: 1, experiments: [experiment]).trials().map {
        TrainingState(of: $0).parameters["dense2/kernel"].array
      }
    }

    let defaults = try kernels("")
    let uniform = try kernels("last_layer_init: uniform")
    #expect(defaults[0] == defaults[1] && uniform[0] == uniform[1])
    #expect(relativeError(defaults[0].map { $0 * 1000 }, uniform[0].map(Double.init)) < 1e-5)
  }
}
