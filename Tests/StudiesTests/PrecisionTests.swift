import Foundation
import Kernels
import Studies
import Testing

/// The field `precision`.
@Suite struct PrecisionTests {
  private static let frozen = "model: dinov2_small, weights: facebook/dinov2-small, trainable_layers: head"
  private static let search = "optimizer: {choice: [adamw, sgd]}}, {name: plain"

  private static func study(_ arm: String, settings: String = "") throws -> Study {
    let text = """
      name: heads
      images: {training: 40, validation: 8, test: 8}
      \(settings)
      experiments: [{name: size, scenario: size, arms: [{name: arm, \(arm)}]}]
      """
    return try StudyFile.parse(text: text, name: "study.yaml")
  }

  @Test(arguments: ProductFormat.allCases, ["", "precision: auto"])
  func `study keeps the precision with which it began`(format: ProductFormat, settings: String) throws {
    let begun = try Self.study(Self.frozen, settings: "precision: \(format)")
    for study in [begun, try Self.study(Self.frozen, settings: settings).continuing(begun)] {
      let trial = study.trials()[0]
      #expect(trial.network.rounding.format == format && trial.identity == begun.trials()[0].identity)
    }
    let untrained = try Self.study("model: dinov2_small", settings: "precision: \(format)")
    #expect(untrained.trials()[0].network.rounding.format == .float32)
  }

  @Test func `default is int16, except in a study that began in Float32 when that was the default`() throws {
    let new = try Self.study(Self.frozen)
    var old = new
    old.experiments[0].usedPrecision = .float32
    #expect(new.trials()[0].network.rounding.format == .int16 && new.trials()[0].identity != old.trials()[0].identity)
    #expect(new.continuing(old) == old)
    let stated = try Self.study(Self.frozen, settings: "precision: int16").continuing(old)
    #expect(StudyGrowth(from: old, to: stated).violations.map(\.field) == ["precision"])
  }

  @Test(arguments: ["", "precision: int16", "precision: bfloat16", "precision: auto", "precision: float32"])
  func `new study allows mixed precision unless it states float32, and keeps that`(field: String) throws {
    let begun = try Self.study(Self.search, settings: "final_trials: 1\n\(field)")
    let edited = try Self.study(Self.search, settings: "final_trials: 1\nprecision: auto").continuing(begun)
    for study in [begun, edited] {
      #expect(Set(study.trials().map(\.allowsMixedPrecision)) == [field != "precision: float32"])
    }
  }

  @Test func `study that began without mixed precision gets none in a new experiment`() throws {
    var grown = try Self.study("model: compact")
    var old = grown
    old.allowsMixedPrecision = false
    #expect(grown.trials()[0].identity != old.trials()[0].identity)
    grown.experiments.append(grown.experiments[0])
    grown.experiments[1].name = "new"
    #expect(Set(grown.continuing(old).trials().map(\.allowsMixedPrecision)) == [false])
  }

  @Test func `trained layers are not rounded`() throws {
    let arm = "model: resnet50, weights: timm/resnet50.a1_in1k, trainable_layers: layer4"
    let network = try Self.study(arm).trials()[0].network
    #expect(network.layers[network.rounding.layerCount - 1].name == "layer3.5.conv3")
  }

  @Test func `study that began in bfloat16 when that was the default keeps it`() throws {
    var begun = try Self.study(Self.frozen, settings: "precision: bfloat16")
    begun.experiments[0].precision = .auto
    #expect(try Self.study(Self.frozen).continuing(begun) == begun)
    let changed = try Self.study(Self.frozen, settings: "precision: float32").continuing(begun)
    #expect(StudyGrowth(from: begun, to: changed).violations.map(\.field) == ["precision"])
  }

  @Test func `arm that computes in bfloat16 changes no other arm`() throws {
    let alone = try Self.study("model: compact", settings: "precision: bfloat16")
    let both = try Self.study("model: compact}, {name: frozen, \(Self.frozen)", settings: "precision: bfloat16")
    #expect(both.trials().first?.identity == alone.trials().first?.identity)
    #expect(both.trials().last?.experiment.usedPrecision == .bfloat16)
  }

  @Test(arguments: [true, false]) func `new first arm does not change the precision`(usesBFloat16: Bool) throws {
    let begun = try Self.study(Self.frozen, settings: "precision: \(usesBFloat16 ? "bfloat16" : "float32")")
    var edited = try Self.study(Self.frozen, settings: "precision: auto")
    edited.experiments[0].arms.insert(Arm(name: "new", learningRate: 1e-3, epochs: 1, batchSize: 8), at: 0)
    #expect(edited.continuing(begun).trials().last?.identity == begun.trials().last?.identity)
  }
}
