import Foundation
import Mitigations
import Studies
import StudyTestKit
import Testing
import TrialTestKit

@Suite struct StudyFormatTests {
  @Test func `unset fields have default values`() throws {
    let study = try StudyFile.parse(text: StudySamples.valid, name: "study.yaml")
    var plain = Arm(
      name: "a", classificationLoss: .crossEntropy, trainableLayers: .all, optimizer: .adamw,
      learningRate: 0, learningRateSchedule: .warmupLinearDecay, epochs: 2, batchSize: 8
    ).sampling(learningRates: 1e-4...1e-2)
    plain.settings.weightDecay = 0.01
    var guided = plain
    guided.name = "b"
    guided.settings.mitigation = MitigationSettings(
      type: .energy, method: .hirescam, targetClass: .trueClass, weight: 0.5)
    var one = Experiment(
      name: "one", source: .synthetic(.size, shortcutStrength: nil),
      images: ImageCounts(training: 16, validation: 8, test: 4), trialsPerArm: 3,
      minValidationAccuracy: 0, arms: [plain, guided])
    one.usedPrecision = .int16
    var two = one
    two.name = "two"
    two.source = .synthetic(.tag, shortcutStrength: nil)
    two.arms = [plain]
    #expect(study == Study(name: "sample", seed: 7, experiments: [one, two]))
  }

  @Test func `inner settings override outer ones`() throws {
    let study = try StudyFile.parse(
      text: """
        name: overrides
        seed: 18446744073709551615
        model: vgg16
        weights: vgg16.safetensors
        images: {training: 16, validation: 8, test: 4}
        epochs: 1
        batch_size: 4
        trials_per_arm: 2
        optimizer: sgd
        trainable_layers: head
        classification_loss: mse
        mitigation: {type: paper, method: gradcam, target_class: predicted, weight: 2e0}
        lr_schedule: {decay: cosine}
        learning_rate: 0.1
        min_validation_accuracy: 0
        arms: [{name: shared}]
        experiments:
          - {name: inherits, scenario: corner}
          - name: overrides
            scenario: tag
            model: compact
            weights: none
            images: {training: 8, validation: 4, test: 4}
            trials_per_arm: 1
            epochs: 5
            mitigation: none
            lr_schedule: constant
            learning_rate: {low: 0.25, high: 0.25}
            min_validation_accuracy: 1
            arms:
              - name: first
                epochs: 9
                batch_size: 8
                optimizer: adam
                trainable_layers: all
                classification_loss: cross_entropy
              - name: second
                mitigation: {type: paper, target_class: "true"}
                learning_rate: 1
                lr_schedule: {warmup_ratio: 0.25, decay: linear}
        """, name: "study.yaml")
    #expect(study.seed == .max)
    let inherits = study.experiments[0]
    #expect(inherits.arms[0].settings.model == .vgg16)
    #expect(inherits.source.syntheticDataset == .corner)
    #expect(inherits.arms[0].settings.weights?.title == "vgg16.safetensors")
    #expect(inherits.minValidationAccuracy == 0)
    var shared = Arm(
      name: "shared", classificationLoss: .meanSquaredError,
      mitigations: [MitigationSettings(type: .paper, method: .gradcam, targetClass: .predictedClass, weight: 2)],
      trainableLayers: .head, optimizer: .sgd, learningRate: 0.1,
      learningRateSchedule: LearningRateSchedule(warmupRatio: 0, decay: .cosine), epochs: 1, batchSize: 4)
    shared.settings.model = .vgg16
    shared.settings.classWeights = .balanced
    shared.settings.weights = inherits.arms[0].settings.weights
    shared.settings.inputNormalization = inherits.arms[0].settings.inputNormalization
    #expect(inherits.arms == [shared])
    let overrides = study.experiments[1]
    #expect(overrides.arms[0].settings.model == .compact)
    #expect(overrides.images == ImageCounts(training: 8, validation: 4, test: 4))
    #expect(overrides.trialsPerArm == 1)
    #expect(overrides.arms[0].settings.weights == nil)
    #expect(overrides.minValidationAccuracy == 1)
    #expect(
      overrides.arms == [
        Arm(
          name: "first", classificationLoss: .crossEntropy, trainableLayers: .all, optimizer: .adam,
          learningRate: 0.25, epochs: 9, batchSize: 8),
        Arm(
          name: "second", classificationLoss: .meanSquaredError,
          mitigations: [MitigationSettings(type: .paper, method: .hirescam, targetClass: .trueClass, weight: 1)],
          trainableLayers: .head, optimizer: .sgd, learningRate: 1,
          learningRateSchedule: LearningRateSchedule(warmupRatio: 0.25, decay: .linear), epochs: 5, batchSize: 4),
      ])
  }

  @Test func `study can be encoded and decoded`() throws {
    let study = try StudyFile.parse(text: StudySamples.valid, name: "study.yaml")
    #expect(try JSONDecoder().decode(Study.self, from: JSONEncoder().encode(study)) == study)
  }

  @Test func `aliases are resolved`() throws {
    let text = StudySamples.valid(replacing: "epochs: 2", by: "epochs: &count 5").replacing(
      "trials_per_arm: 3", with: "trials_per_arm: *count")
    let experiment = try StudyFile.parse(text: text, name: "study.yaml").experiments[0]
    #expect(experiment.trialsPerArm == 5)
    #expect(experiment.arms[0].settings.epochs == 5)
  }

  @Test(arguments: ["\u{FEFF}", "---\n", "# A comment with stars *********************** in it\n", "%YAML 1.1\n---\n"])
  func `byte order mark, directives and comments are allowed`(start: String) {
    #expect(StudySamples.failure(start + StudySamples.valid) == nil)
  }

  @Test func `Windows line endings are allowed`() {
    #expect(StudySamples.failure(StudySamples.valid.replacing("\n", with: "\r\n")) == nil)
  }
}
