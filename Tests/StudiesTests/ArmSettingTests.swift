import Foundation
import Studies
import StudyTestKit
import Testing

/// The table of settings, from which the identity of trials and the columns of tables are made.
@Suite struct ArmSettingTests {
  /// For each setting, fields with which it has its default, and another value of it.
  private static let examples: [String: (context: String, value: String)] = [
    "model": ("", "resnet18"), "target_layers": ("", "conv4"),
    "weights": ("epochs: 2\nbatch_size: 8\nlearning_rate: 0.1", "compact.safetensors"), "preprocessing": ("", "unit"),
    "augmentation": ("", "{shift: 0.1}"), "classification_loss": ("", "mse"), "class_weights": ("", "balanced"),
    "label_smoothing": ("", "0.1"), "mitigation": ("", "paper"), "trainable_layers": ("", "head"),
    "last_layer_init": ("", "uniform"), "batch_norm": ("", "frozen"), "global_pool": ("model: dinov2_small", "token"),
    "optimizer": ("weight_decay: 0", "sgd"), "weight_decay": ("", "0.5"),
    "learning_rate": ("optimizer: adamw\nlr_schedule: constant", "0.5"), "lr_multipliers": ("", "{head: 2}"),
    "lr_schedule": ("", "constant"), "max_grad_norm": ("", "1"), "ema_decay": ("", "0.9"), "epochs": ("", "7"),
    "patience": ("", "2"), "keep": ("", "best"), "batch_size": ("", "3"), "patient_input": ("", "features"),
    "pruner": ("ema_decay: {low: 0.5, high: 0.9}", "asha"),
    "grace_period": ("ema_decay: {low: 0.5, high: 0.9}\npruner: asha", "2"),
  ]

  private static func trials(_ fields: String) throws -> [Trial] {
    let text = """
      name: s
      images: {training: 32, validation: 8, test: 8}
      experiments: [{name: e, scenario: size, arms: [{name: a}]}]
      \(fields)
      """
    return try StudyFile.parse(text: text, name: "s.yaml").trials()
  }

  /// A property without a setting would not be a part of the identity, so that an edited study would keep old results.
  @Test func `each property is a setting, or follows from settings`() throws {
    let properties = Mirror(reflecting: try Self.trials("")[0].settings).children.compactMap(\.label)
    let settings = Set(properties).subtracting(["recommendation", "sharedLabels"])
    #expect(Set(ArmSetting.all.compactMap { $0.property as PartialKeyPath<TrainingSettings>? }).count == settings.count)
  }

  /// `start_from` changes trials only through their other settings; see `StartFromTests`.
  @Test(arguments: ArmSetting.all.map(\.name).filter { $0 != "start_from" })
  func `changed setting changes the identity and a column, and is no growth`(name: String) throws {
    let before: Trial
    var after: Trial
    if name == "refit" {
      // A study file can only set it for a cross-validation.
      before = try Self.trials("")[0]
      after = before
      after.settings.refit = true
    } else if name == "sampler" {
      // Another sampler gives other values, which are not the point here.
      before = try Self.trials("ema_decay: {low: 0.5, high: 0.9}")[0]
      after = before
      after.search.sampler = .bayesian
    } else {
      let example = try #require(Self.examples[name])
      before = try Self.trials(example.context)[0]
      after = try Self.trials("\(example.context)\n\(name): \(example.value)")[0]
    }
    // Weights bring their preprocessing.
    #expect(after.arm.differingSettings(from: before.arm) == [name] + (name == "weights" ? ["preprocessing"] : []))
    #expect(after.identity != before.identity)
    let studies = [before, after].map { trial in
      var experiment = trial.experiment
      experiment.arms = [trial.arm]
      return Study(name: "s", seed: 1, experiments: [experiment])
    }
    #expect(StudyGrowth(from: studies[0], to: studies[1]).violations.first?.field == name)
    #expect(SettingColumn.varying(among: [before, after]).contains { $0.field.hasPrefix(name) })
  }

  /// The step size needs a dataset with groups; `cluster/studies/tuning.yaml` samples it.
  @Test(arguments: NumericSetting.all.map(\.name).filter { $0 != "mitigation.step_size" })
  func `number is sampled from a Sobol sequence, and shown in its column`(field: String) throws {
    let path = field.split(separator: ".")
    let isInteger = ["epochs", "patience", "batch_size", "delay_epochs"].contains(path[path.count - 1])
    let range = isInteger ? "{low: 1, high: 9}" : "{low: 0.1, high: 0.4}"
    let siblings = ["mitigation": "type: energy, ", "lr_schedule": "decay: linear, "][String(path[0]), default: ""]
    let value = path.count == 1 ? range : "{\(siblings)\(path[1]): \(range)}"
    let trials = try Self.trials("sampler: sobol\ntrials_per_arm: 4\n\(path[0]): \(value)")
    #expect(SettingColumn.varying(among: trials).map(\.field) == [field])
    #expect(trials.allSatisfy { $0.rejectionReason == nil })
  }
}
