import Networks
import Studies
import Testing

/// The defaults and warnings for networks that train more than their head.
@Suite struct FineTuningSettingTests {
  private func study(_ fields: String) throws -> Study {
    let text = """
      name: s
      trials_per_arm: 1
      images: {training: 64, validation: 8, test: 8}
      experiments: [{name: e, scenario: size, arms: [{name: a, \(fields)}]}]
      """
    return try StudyFile.parse(text: text, name: "s.yaml")
  }

  @Test(arguments: [
    ("trainable_layers: head", "features"), ("trainable_layers: all", "mean"),
    ("trainable_layers: encoder.layer.11, mitigation: energy", "mean"), ("global_pool: token", "class_token"),
    ("trainable_layers: head, global_pool: avg", "mean"), ("global_pool: token_avg", "features"),
  ])
  func `head of a transformer reads the patches if other layers are trained`(fields: String, layer: String) throws {
    let network = try study("model: facebook/dinov2-small, \(fields)").trials()[0].network
    #expect(network.layers[network.headInputIndex].name == layer)
  }

  @Test(arguments: [
    ("facebook/dinov2-small", 1e-5, [100.0]), ("timm/resnet18.a1_in1k", 1e-3, []), ("timm/vgg16.tv_in1k", 3e-4, []),
    ("dinov2_small", 1e-3, []),
  ])
  func `learning rate follows the kind of network`(model: String, rate: Double, factors: [Double]) throws {
    let arm = try study("model: \(model)").experiments[0].arms[0]
    #expect(arm.settings.learningRate == rate && arm.settings.learningRateMultipliers.map(\.factor) == factors)
  }

  @Test func `study is refused for what a worker would refuse`() throws {
    var study = try study("batch_size: 8")
    #expect(study.rejectionReason(among: study.trials()) == nil)
    study.experiments[0].arms[0].settings.trainableLayers = .from("absent")
    let reason = try #require(study.trials()[0].rejectionReason)
    #expect(study.rejectionReason(among: study.trials()) == "arm `a` of experiment `e`: \(reason)")
    #expect(study.validConfigurations(like: study.trials()).isEmpty)
  }

  @Test func `pooling of a network without tokens is refused`() {
    let error = #expect(throws: (any Error).self) { try study("model: resnet18, global_pool: avg") }
    #expect(error.map { "\($0)" }?.contains("none has a transformer") == true)
  }

  @Test(arguments: [
    ("dinov2_small", false), ("dinov2_small, global_pool: token_avg", true), ("dinov2_small, global_pool: token", true),
    ("dinov2_small, target_layers: layernorm", false), ("dinov2_small, target_layers: encoder.layer.9", true),
    ("resnet18", false), ("resnet18, target_layers: layer3.0.conv1", true),
    ("resnet18, target_layers: [layer3.0.conv1, layer3.0.downsample]", false),
  ])
  func `path around the target layer gets a warning`(model: String, isBypassed: Bool) throws {
    let study = try study("mitigation: variance, model: \(model)")
    #expect(study.settingWarnings.contains { $0.contains("can be bypassed") } == isBypassed)
    #expect(study.experiments[0].heatmapLossWarnings.count == (isBypassed ? 1 : 0))
  }

  @Test(arguments: [
    ("mitigation: variance, batch_size: 1", "needs several images"),
    ("mitigation: cam_variance, batch_size: {low: 1, high: 8}", "needs several images"),
    ("model: dinov2_small, trainable_layers: head", "`weights: facebook/dinov2-small`"),
    ("trainable_layers: conv2", "keep random weights"), ("trainable_layers: conv1, mitigation: variance", nil),
  ])
  func `settings that cannot work get a warning`(fields: String, warning: String?) throws {
    let warnings = try study(fields).settingWarnings
    #expect(warnings.count == (warning == nil ? 0 : 1) && warnings.allSatisfy { $0.contains(warning ?? "") })
  }
}
