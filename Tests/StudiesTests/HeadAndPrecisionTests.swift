import Foundation
import Studies
import Testing

/// The fields `head`, `attention_window` and `precision`.
@Suite struct HeadAndPrecisionTests {
  private static let frozen = "model: dinov2_small, weights: facebook/dinov2-small, trainable_layers: head"

  private static func study(_ arm: String, settings: String = "") throws -> Study {
    let text = """
      name: heads
      images: {training: 40, validation: 8, test: 8}
      \(settings)
      experiments: [{name: size, scenario: size, arms: [{name: arm, \(arm)}]}]
      """
    return try StudyFile.parse(text: text, name: "study.yaml")
  }

  @Test(arguments: [
    ("\(frozen), mitigation: contrastive", true), ("\(frozen), mitigation: paper", true),
    ("\(frozen), head: additive", true),
    ("head: additive", true), (frozen, false), ("mitigation: contrastive", false),
    ("\(frozen), mitigation: contrastive, head: linear", false),
    ("\(frozen), mitigation: [region_pooling, energy]", false),
  ])
  func `additive head is the default of heatmap losses on frozen networks`(arm: String, isAdditive: Bool) throws {
    let trial = try Self.study(arm).trials()[0]
    #expect((trial.network.attributionLayers == ["cell_logits"]) == isAdditive)
    #expect(trial.network.featureLayerIndex == trial.backbone.featureLayerIndex)
  }

  @Test(arguments: [
    ("attention_window: 4", "applies to `model: dinov2_small`, found compact"),
    ("\(frozen), head: additive, mitigation: region_pooling", "`region_pooling` has a head of its own"),
  ])
  func `setting that does not fit is rejected`(arm: String, message: String) {
    let error = #expect(throws: (any Error).self) { try Self.study(arm) }
    #expect("\(error.map { "\($0)" } ?? "")".contains(message))
  }

  @Test func `loss of an additive head starts late, unless the study says when`() throws {
    let starts = try ["contrastive", "{type: contrastive, start_epoch: 0}"].map { mitigation in
      try Self.study("\(Self.frozen), epochs: 12, mitigation: \(mitigation)").trials()[0].arm.mitigations[0].startEpoch
    }
    #expect(starts == [2, 0])
  }

  @Test func `window is stored, and limits what a cell sees`() throws {
    let study = try Self.study("\(Self.frozen), attention_window: 4, mitigation: contrastive")
    let trial = try JSONDecoder().decode(Trial.self, from: JSONEncoder().encode(study.trials()[0]))
    #expect(trial.network.attentionWindow == 4 && study.modelWarnings.isEmpty)
    #expect(study.experiments[0].targetLayerDescriptions.first?.hasSuffix("A cell sees 56 x 56 pixels.") == true)
  }

  @Test(arguments: [true, false]) func `study keeps the precision with which it began`(usesBFloat16: Bool) throws {
    let begun = try Self.study(Self.frozen, settings: "precision: \(usesBFloat16 ? "bfloat16" : "float32")")
    let automatic = try Self.study(Self.frozen)
    for study in [begun, automatic.keepingArithmetic(of: begun)] {
      let trial = study.trials()[0]
      #expect((trial.network.bfloat16LayerCount > 0) == usesBFloat16 && trial.identity == begun.trials()[0].identity)
    }
    #expect(
      try Self.study("model: dinov2_small", settings: "precision: bfloat16").trials()[0].network.bfloat16LayerCount == 0
    )
  }
}
