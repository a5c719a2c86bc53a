import DatasetSources
import Foundation
import Mitigations
import Networks
import Studies
import StudyTestKit
import Testing

struct TrialValidationTests {
  private static func trial() throws -> Trial {
    let text = """
      name: s
      seed: 1
      images: {training: 64, validation: 32, test: 16}
      epochs: 1
      batch_size: 16
      trials_per_arm: 1
      learning_rate: 0.001
      arms: [{name: a, mitigation: {type: paper}}]
      experiments: [{name: e, scenario: size}]
      """
    return try #require(try StudyFile.parse(text: text, name: "s.yaml").trials().first)
  }

  @Test func `only generated images are limited to 100,000`() throws {
    var trial = try Self.trial()
    trial.experiment.images.training = 200_000
    #expect(trial.rejectionReason?.hasPrefix("images.training") == true)
    trial.experiment.source = .custom(
      CustomDataset(
        settings: DatasetSettings(source: .files(.table("large.csv"))), seed: 1, format: trial.experiment.source.format,
        counts: trial.experiment.images, digest: "abc"))
    #expect(trial.rejectionReason == nil)
  }

  @Test func `trial of a study is valid`() throws {
    #expect(try Self.trial().rejectionReason == nil)
  }

  @Test func `trial with a layer that its mitigation does not support is rejected`() throws {
    var trial = try Self.trial()
    let layers = ["global average", "conv 1x1x4", "dense 4"]
    let withoutMaps = try Network.sequential("flat", inputShape: [128, 128, 1], layers: layers)
    trial.settings.model = .described(Network.Description(withoutMaps))
    trial.settings.mitigation?.type = try #require(MitigationKind(rawValue: "region_pooling"))
    #expect(trial.rejectionReason?.hasPrefix("`region_pooling` does not support layer") == true)
  }

  @Test func `integer settings are reported as integers`() throws {
    var trial = try Self.trial()
    trial.settings.epochs = 0
    #expect(trial.rejectionReason == "epochs: expected a number from 1 to 10000, found 0")
  }

  @Test func `unknown metric is named when it is decoded`() {
    let error = #expect(throws: DecodingError.self) { try JSONDecoder().decode(Metric.self, from: Data(#""x""#.utf8)) }
    guard case .dataCorrupted(let context) = error else { return }
    #expect(context.debugDescription == "unknown metric 'x'")
  }

  private static let changes: [(String, @Sendable (inout Trial) -> Void)] = [
    ("images.training", { $0.experiment.images.training = -1 }),
    ("images.training", { $0.experiment.images.training = 0 }),
    ("images.training", { $0.experiment.images.training = .max }), ("images.test", { $0.experiment.images.test = 0 }),
    ("images.validation", { $0.experiment.images.validation = .min }), ("epochs", { $0.settings.epochs = 0 }),
    ("epochs", { $0.settings.epochs = .max }), ("batch_size", { $0.settings.batchSize = 0 }),
    ("batch_size", { $0.settings.batchSize = 65 }),
    ("batch_size", { $0.settings.batchSize = -5 }), ("learning_rate", { $0.settings.learningRate = -1 }),
    ("learning_rate", { $0.settings.learningRate = .nan }), ("learning_rate", { $0.settings.learningRate = .infinity }),
    ("lr_schedule.warmup_ratio", { $0.settings.learningRateSchedule.warmupRatio = 2 }),
    ("lr_schedule.warmup_ratio", { $0.settings.learningRateSchedule.warmupRatio = .nan }),
    ("mitigation", { $0.settings.mitigation?.targetLayers = ["conv9"] }),
    ("mitigation", { $0.settings.mitigation?.targetLayers = ["conv5", "conv5"] }),
    (
      "mitigation",
      {
        $0.settings.model = .vgg16
        $0.settings.mitigation?.targetLayers = ["conv5"]
      }
    ),
    ("trainable_layers", { $0.settings.trainableLayers = .from("layer4") }),
    ("lr_multipliers", { $0.settings.learningRateMultipliers = [.init(layers: .from(""), factor: 1)] }),
    ("lr_multipliers", { $0.settings.learningRateMultipliers = [.init(layers: .all, factor: .infinity)] }),
    ("preprocessing", { $0.settings.inputNormalization = .imagenet }),
    ("preprocessing", { $0.settings.inputNormalization = .init(mean: [], standardDeviation: [1]) }),
    ("preprocessing", { $0.settings.inputNormalization = .init(mean: [0], standardDeviation: [0]) }),
    ("ema_decay", { $0.settings.averageDecay = .nan }),
    ("max_grad_norm", { $0.settings.maxGradientNorm = -1 }),
    (
      "weight_decay",
      {
        $0.settings.optimizer = .adamw
        $0.settings.weightDecay = -1
      }
    ),
    ("label_smoothing", { $0.settings.labelSmoothing = 2 }),
    ("slow_method_images", { $0.experiment.evaluation.slowMethodImages = .max }),
    ("mitigation.mask_fraction", { $0.settings.mitigation?.maskFraction = .nan }),
    ("mitigation.delay_epochs", { $0.settings.mitigation?.delayEpochs = -1 }),
    ("fill", { $0.settings.mitigation?.type = .backgroundExchange }),
    ("class_weights", { $0.settings.classWeights = .values([1, 2]) }),
    ("class_weights", { $0.settings.classWeights = .values([1, 2, .nan, 4]) }),
    ("mitigation.weight", { $0.settings.mitigation?.weight = -.infinity }), ("number", { $0.number = -1 }),
    ("replicate", { $0.replicate = .max }),
  ]

  @Test(arguments: changes.indices)
  func `trial with an impossible value is rejected`(index: Int) throws {
    var trial = try Self.trial()
    Self.changes[index].1(&trial)
    #expect(trial.rejectionReason?.hasPrefix("\(Self.changes[index].0): ") == true)
  }
}
