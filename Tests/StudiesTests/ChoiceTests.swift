import Documents
import Foundation
import Mitigations
import Search
import Studies
import StudyTestKit
import Testing
import TrialTestKit

/// `{choice: [...]}` in study files, and the search spaces that it makes.
struct ChoiceTests {
  private func study(_ fields: String, arms: String = "[{name: a}]") throws -> Study {
    let text = """
      name: s
      images: {training: 32, validation: 8, test: 8}
      experiments: [{name: e, scenario: size}]
      \(fields)
      arms: \(arms)
      trials_per_arm: 16
      """
    return try StudyFile.parse(text: text, name: "s.yaml")
  }

  private static let head = """
    model: {layers: [conv 3x3x8, pool, global average, dense 4]}
    weights: small.safetensors
    trainable_layers: head
    """

  @Test(arguments: [0, 1]) func `arm that may adjust for groups is not recommended`(index: Int) throws {
    var arm = try study("mitigation: recommended").experiments[0].arms[0]
    arm.alternatives.append(arm.settings)
    #expect(arm.isAlwaysRecommended)
    arm.alternatives[index].mitigations.append(MitigationSettings(.groupAdjustment))
    #expect(!arm.isAlwaysRecommended)
  }

  /// Returns a study that was stored as JSON, in which a text is replaced.
  private func damaged(_ study: Study, replacing text: String, with replacement: String) throws -> Study {
    let encoder = JSONEncoder()
    encoder.outputFormatting = .sortedKeys
    let json = String(decoding: try encoder.encode(study), as: UTF8.self)
    try #require(json.contains(text))
    return try JSONDecoder().decode(Study.self, from: Data(json.replacing(text, with: replacement).utf8))
  }

  @Test(arguments: [(#""low":2"#, #""low":9"#), (#""dimensions":[0]"#, #""dimensions":[1]"#)])
  func `malformed search space is not decoded`(text: String, replacement: String) throws {
    let search = try study("epochs: {low: 2, high: 5}")
    #expect(throws: DecodingError.self) { try damaged(search, replacing: text, with: replacement) }
  }

  @Test(arguments: [
    (#""subspaces":["#, #""subspaces":[{"choices":{},"dimensions":[]},"#),
    (#""name":"epochs""#, #""name":"mitigation.weight""#), (#""high":5"#, #""high":9223372036854775807"#),
  ])
  func `stored arm that does not fit its search space has an error`(text: String, replacement: String) throws {
    let search = try study("epochs: {low: 2, high: 5}")
    #expect(search.searchSpaceError == nil)
    #expect(try damaged(search, replacing: text, with: replacement).searchSpaceError != nil)
  }

  /// Defaults follow the choice, as do those of the last layer, of the weight decay and of the learning rate.
  @Test(arguments: [
    ("optimizer", ["adam", "adamw", "sgd"]), ("model", ["compact", "resnet18"]), ("batch_size", ["16", "4"]),
    ("mitigation", ["none", "{type: energy, weight: 2}", "[paper, background_exchange]"]),
    ("weights", ["none", "compact.safetensors"]), ("augmentation", ["none", "{flip: [horizontal, vertical]}"]),
    ("lr_schedule", ["constant", "{decay: cosine}"]), ("patience", ["none", "2"]), ("keep", ["best", "last"]),
    ("class_weights", ["none", "[1, 2, 3, 4]"]), ("target_layers", ["conv4", "[conv4, conv5]"]),
    ("learning_rate", ["0.1", "1e-3"]),
  ])
  func `trial is that of a study with only its chosen value`(field: String, values: [String]) throws {
    let search = try study("sampler: sobol\n\(field): {choice: [\(values.joined(separator: ", "))]}")
    let fixed = try values.map { try study("\(field): \($0)").trials().map(\.identity) }
    let chosen = search.trials().map { trial in fixed.firstIndex { $0[trial.number] == trial.identity } }
    #expect(search.experiments[0].arms.count == 1 && Set(chosen) == Set(values.indices))
    #expect(Set(zip(search.trials(), chosen).map { "\($0.sampledValues) \($1 ?? -1)" }).count == values.count)
    #expect(try JSONDecoder().decode(Study.self, from: JSONEncoder().encode(search)).trials() == search.trials())
  }

  @Test(arguments: [
    ("optimizer: {choice: [adam, adamw]}\nweight_decay: {low: 0.1, high: 1}", "weight_decay"),
    ("classification_loss: {choice: [mse, cross_entropy]}\nlabel_smoothing: {choice: [0.1, 0.2]}", "label_smoothing"),
    ("mitigation: {choice: [none, {type: energy, weight: {low: 1, high: 9}}]}", "mitigation.weight"),
    (
      "mitigation: {type: {choice: [right_reasons, energy]}, method: {choice: [hirescam, gradcam]}}",
      "mitigation.method"
    ),
    ("lr_schedule: {choice: [constant, {decay: none, warmup_ratio: {low: 0, high: 1}}]}", "lr_schedule.warmup_ratio"),
    ("\(head)\noptimizer: {choice: [lbfgs, sgd]}\nepochs: {low: 2, high: 9}", "epochs"),
  ])
  func `setting that does not apply to the first choice is inactive there`(fields: String, setting: String) throws {
    let search = try study("sampler: sobol\n\(fields)")
    let dimensions = search.experiments[0].sweptSettings
    let choice = try #require(dimensions.first { $0.name != setting })
    #expect(dimensions.count == 2)
    for trial in search.trials() {
      let isInactive = trial.value(of: choice) == choice.distribution.choices[0]
      #expect((trial.sampledValues[setting] == nil) == isInactive && trial.rejectionReason == nil)
      if !isInactive { #expect(SettingColumn(field: setting)?.value(in: trial) == trial.sampledValues[setting]) }
    }
  }

  @Test func `each choice has its own ranges, and is named without them`() throws {
    let choices = "{type: energy, weight: {low: 1, high: 2}}, {type: dice, weight: {low: 10, high: 20}}"
    let search = try study("mitigation: {choice: [\(choices)]}")
    let names: [SettingValue] = [.text("{type: energy}"), .text("{type: dice}")]
    #expect(search.experiments[0].sweptSettings.map(\.distribution) == [.categorical(names), .float(low: 1, high: 20)])
    for mitigation in search.trials().flatMap(\.settings.mitigations) {
      #expect((mitigation.type == .energy ? 1.0...2 : 10.0...20).contains(mitigation.weight))
    }
  }

  @Test func `each mitigation of a list has its own weight`() throws {
    let list = "[{type: energy, weight: {low: 1, high: 2}}, {type: l1, weight: {choice: [10, 20]}}]"
    let weights = try study("mitigation: \(list)").trials().map { $0.settings.mitigations.map(\.weight) }
    #expect(Set(weights.map { $0[0] }).count == 16 && weights.allSatisfy { $0[0] <= 2 })
    #expect(Set(weights.map { $0[1] }) == [10, 20])
  }

  @Test func `lists make arms, each of which samples the same choices`() throws {
    let search = try study("epochs: [1, 2]\noptimizer: {choice: [adamw, sgd]}")
    let experiment = search.experiments[0]
    let optimizers = search.trials().map(\.settings.optimizer)
    #expect(experiment.arms.map(\.name) == ["a-epochs_1", "a-epochs_2"])
    #expect(
      optimizers.prefix(16) == optimizers.suffix(16) && experiment.arms[0].isMatched(with: experiment.arms[1]))
  }

  @Test func `edit of any choice changes all trials of a Bayesian search`() throws {
    let fields = "sampler: bayesian\noptimizer: {choice: [adam, sgd]}\nweight_decay: "
    let (before, after) = try (study(fields + "0.1"), study(fields + "0.2"))
    for (old, new) in zip(before.trials(), after.trials()) {
      #expect(before.identity(of: old) != after.identity(of: new))
    }
  }

  @Test(arguments: [
    ("optimizer: {choice: [adam, lion]}", "s.yaml:4: optimizer.choice[1]: expected `adam`, "),
    ("optimizer: {choice: []}", "optimizer.choice: expected a list of values, found an empty list"),
    ("optimizer: {choice: adam}", "optimizer.choice: expected a list of values, found `adam`"),
    ("ema_decay: {choice: [0.5, 5e-1]}", "ema_decay.choice[1]: duplicate value `5e-1`, which equals `0.5`"),
    (
      "ema_decay: {choice: [0, {low: 0.5, high: 0.9}]}",
      "ema_decay.choice[1]: an item of a choice cannot be a range or another choice"
    ),
    ("ema_decay: {choice: [0.5], low: 0.1}", "ema_decay.low: unknown field"),
    ("batch_size: {choice: [8, 64]}", "`batch_size` 64 is larger than the 32 training images"),
    ("epochs: {low: 1, high: 5}\nmitigation: {type: energy, delay_epochs: 2}", "would never start"),
    ("sampler: {choice: [random, sobol]}", "sampler: applies to all trials of an arm, and cannot be sampled"),
    ("sampler: grid", "sampler: expected `random`, `sobol` or `bayesian`, found `grid`"),
    ("learning_rate: {values: [0.1, 0.2]}", "learning_rate: write the values as a list, for one arm per value, or"),
    (
      "ema_decay: {sampler: sobol, low: 0.5, high: 0.9}",
      "ema_decay: `sampler` is a setting of arms; write `sampler: sobol` beside this field"
    ),
    ("pruner: asha", "s.yaml:4: pruner: the trials of arm `a` are replicates"),
    ("grace_period: 2", "s.yaml:4: grace_period: applies to no arm, since none is pruned"),
  ])
  func `invalid searches are reported with field and fix`(fields: String, message: String) throws {
    let error = try #require(throws: DocumentError.self) { try study(fields) }
    #expect(error.description.contains(message), "\(error)")
  }

  @Test func `pruner works beside a baseline`() throws {
    let search = "{name: b, pruner: asha, ema_decay: {low: 0.5, high: 0.9}}"
    #expect(
      try study("", arms: "[{name: a}, \(search)]").experiments[0].arms.map { $0.pruner == .none } == [true, false])
  }

  @Test func `each pretrained network of a search has its own weights`() throws {
    let names = ["timm/resnet18.a1_in1k", "timm/resnet50.a1_in1k", "facebook/dinov2-small"]
    let arms = try study("model: {choice: [\(names.joined(separator: ", "))]}").experiments[0].alternatives
    #expect(arms.map(\.model.name) == ["resnet18", "resnet50", "dinov2_small"])
    #expect(zip(arms, names).allSatisfy { $0.weights?.path.contains($1) == true })
  }
}
