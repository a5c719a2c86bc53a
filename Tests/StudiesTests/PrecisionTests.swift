import Foundation
import Studies
import Testing

/// The field `precision`.
@Suite struct PrecisionTests {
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

  @Test(arguments: [true, false]) func `study keeps the precision with which it began`(usesBFloat16: Bool) throws {
    let begun = try Self.study(Self.frozen, settings: "precision: \(usesBFloat16 ? "bfloat16" : "float32")")
    let automatic = try Self.study(Self.frozen, settings: "precision: auto")
    for study in [begun, automatic.continuing(begun)] {
      let trial = study.trials()[0]
      #expect((trial.network.bfloat16LayerCount > 0) == usesBFloat16 && trial.identity == begun.trials()[0].identity)
    }
    #expect(
      try Self.study("model: dinov2_small", settings: "precision: bfloat16").trials()[0].network.bfloat16LayerCount == 0
    )
  }

  @Test func `bfloat16 is used only on request`() throws {
    #expect(try Self.study(Self.frozen).trials()[0].network.bfloat16LayerCount == 0)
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
    #expect(both.trials().last?.experiment.usesBFloat16 == true)
  }

  @Test(arguments: [true, false]) func `new first arm does not change the precision`(usesBFloat16: Bool) throws {
    let begun = try Self.study(Self.frozen, settings: "precision: \(usesBFloat16 ? "bfloat16" : "float32")")
    var edited = try Self.study(Self.frozen, settings: "precision: auto")
    edited.experiments[0].arms.insert(Arm(name: "new", learningRate: 1e-3, epochs: 1, batchSize: 8), at: 0)
    #expect(edited.continuing(begun).trials().last?.identity == begun.trials().last?.identity)
  }
}
