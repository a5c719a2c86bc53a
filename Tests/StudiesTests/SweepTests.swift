import Documents
import Foundation
import Studies
import StudyTestKit
import Testing

/// Lists of values and ranges in study files.
struct SweepTests {
  private func study(_ fields: String, arms: String? = "[{name: a}]") throws -> Study {
    let text = """
      name: s
      images: {training: 32, validation: 8, test: 8}
      experiments: [{name: e, scenario: size}]
      \(fields)
      \(arms.map { "arms: \($0)" } ?? "")
      """
    return try StudyFile.parse(text: text, name: "s.yaml")
  }

  private func names(_ study: Study) -> [String] {
    study.experiments[0].arms.map(\.name)
  }

  private func values(of field: String, in trials: [Trial]) throws -> [Double] {
    let setting = try #require(SettingColumn(field: field))
    return trials.compactMap { setting.value(in: $0).flatMap { Double($0.description) } }
  }

  @Test func `lists make an arm of each combination, named after its values`() throws {
    let swept = try study("batch_size: [8, 16]\noptimizer: [adamw, sgd]")
    #expect(
      names(swept) == ["a-adamw-batch_size_8", "a-adamw-batch_size_16", "a-sgd-batch_size_8", "a-sgd-batch_size_16"])
    let last = try #require(swept.experiments[0].arms.last)
    #expect(last.settings.optimizer == .sgd && last.settings.batchSize == 16)
    #expect(try names(study("epochs: [1, 2]", arms: nil)) == ["epochs_1", "epochs_2"])
    let overridden = try study("epochs: [1, 2]", arms: "[{name: a}, {name: b, epochs: 5}]")
    #expect(names(overridden) == ["a-epochs_1", "a-epochs_2", "b"])
  }

  @Test(arguments: [
    ("mitigation: {grid: [none, {type: energy, weight: [1, 2]}]}", ["a-mitigation_none", "a-energy_1", "a-energy_2"]),
    ("mitigation: {type: [energy, dice], weight: [1]}", ["a-energy-weight_1", "a-dice-weight_1"]),
    ("mitigation: [{type: energy, weight: [1, 2]}, recommended]", ["a-weight_1", "a-weight_2"]),
    ("target_layers: {grid: [conv4, [conv4, conv5]]}", ["a-conv4", "a-conv4_conv5"]),
    ("target_layers: [conv4, conv5]", ["a"]),
    ("augmentation: {grid: [none, {flip: [horizontal, vertical]}]}", ["a-augmentation_none", "a-horizontal_vertical"]),
    ("lr_schedule: {decay: [linear, cosine]}", ["a-linear", "a-cosine"]),
    ("model: [compact, resnet18]", ["a-compact", "a-resnet18"]),
  ])
  func `any field can be swept, and its arms train different models`(fields: String, expected: [String]) throws {
    let swept = try study(fields)
    #expect(names(swept) == expected)
    let trials = swept.trials()
    #expect(Set(trials.map(\.identity)).count == trials.count)
    #expect(trials.allSatisfy { $0.rejectionReason == nil })
    #expect(expected.count == 1 || !SettingColumn.varying(among: trials).isEmpty)
  }

  @Test(arguments: [("batch_size", "4", "16"), ("model", "compact", "resnet18"), ("learning_rate", "0.1", "0.01")])
  func `trials of a value are those of a study with only this value`(field: String, first: String, second: String)
    throws
  {
    let swept = try study("\(field): [\(first), \(second)]").trials().map(\.identity)
    let single = try [first, second].flatMap { try study("\(field): \($0)").trials() }.map(\.identity)
    #expect(swept == single)
  }

  @Test func `arms have their own models`() throws {
    let arms = "[{name: small, target_layers: conv4}, {name: large, model: resnet18, preprocessing: imagenet}]"
    let trials = try study("trials_per_arm: 1", arms: arms).trials()
    #expect(trials.map(\.network.name) == ["compact", "resnet18"])
    #expect(trials.map(\.settings.targetLayers) == [["conv4"], []])
    #expect(trials.map(\.settings.inputNormalization) == [nil, .imagenet])
    #expect(trials[0].seed == trials[1].seed)
  }

  @Test(arguments: ["random", "sobol"])
  func `range is sampled per replicate, and matched between arms`(sampler: String) throws {
    let fields = "trials_per_arm: 5\nsampler: \(sampler)\nweight_decay: {low: 0.001, high: 1}"
    let sampled = try study(fields, arms: "[{name: a}, {name: b, optimizer: sgd, epochs: {low: 2, high: 9}}]")
    let trials = sampled.trials()
    let decays = try values(of: "weight_decay", in: trials)
    #expect(decays.prefix(5) == decays.suffix(5))
    #expect(Set(decays).count == 5 && decays.allSatisfy((0.001...1).contains))
    let epochs = Set(trials.suffix(5).map(\.settings.epochs))
    #expect(epochs.count > 1 && epochs.allSatisfy((2...9).contains))
    let experiment = sampled.experiments[0]
    #expect(experiment.arms[0].isMatched(with: experiment.arms[1]))
    // A stored study gives the same trials.
    #expect(try JSONDecoder().decode(Study.self, from: JSONEncoder().encode(sampled)).trials() == trials)
  }

  @Test(arguments: ["random", "sobol"])
  func `arm that also samples a weight has the learning rates of the baseline`(sampler: String) throws {
    let arms = "[{name: a}, {name: b, mitigation: {type: energy, weight: {low: 1, high: 9}}}]"
    let sampled = try study("sampler: \(sampler)\nlearning_rate: {low: 1e-4, high: 1e-2}", arms: arms)
    let rates = sampled.trials().map(\.settings.learningRate)
    let experiment = sampled.experiments[0]
    #expect(rates.prefix(3) == rates.suffix(3) && experiment.arms[0].isMatched(with: experiment.arms[1]))
  }

  @Test func `arms with different ranges of a setting are not matched`() throws {
    let arms = "[{name: a, ema_decay: {low: 0.5, high: 0.9}}, {name: b, ema_decay: {low: 0.6, high: 0.9}}]"
    let experiment = try study("", arms: arms).experiments[0]
    #expect(!experiment.arms[0].isMatched(with: experiment.arms[1]))
    #expect(experiment.arms[0].differingSettings(from: experiment.arms[1]) == ["ema_decay"])
  }

  @Test func `ranges within fields are sampled, on a linear scale if they begin at 0`() throws {
    let fields = """
      trials_per_arm: 4
      sampler: sobol
      augmentation: {rotation: {low: 0, high: 20}}
      mitigation: {type: energy, weight: {low: 1, high: 16}}
      """
    let trials = try study(fields).trials()
    // A Sobol sequence has one of its first four points in each quarter.
    #expect(try Set(values(of: "augmentation.rotation", in: trials).map { Int($0 / 5) }) == [0, 1, 2, 3])
    #expect(try Set(values(of: "mitigation.weight", in: trials).map { Int(log2($0)) }) == [0, 1, 2, 3])
  }

  @Test func `adam in a list of optimizers gets no weight decay`() throws {
    let swept = try study("optimizer: [adam, sgd]\nweight_decay: [0.1, 0.2]")
    #expect(names(swept) == ["a-adam", "a-sgd-weight_decay_0.1", "a-sgd-weight_decay_0.2"])
    #expect(swept.experiments[0].arms.map(\.settings.weightDecay) == [0, 0.1, 0.2])
  }

  @Test func `linear probe in a list of optimizers gets no settings of steps`() throws {
    let swept = try study(
      """
      model: {layers: [conv 3x3x8, pool, global average, dense 4]}
      weights: small.safetensors
      trainable_layers: head
      optimizer: [lbfgs, sgd]
      epochs: [1, 2]
      """)
    #expect(names(swept) == ["a-lbfgs", "a-sgd-epochs_1", "a-sgd-epochs_2"])
  }

  @Test func `arms are paired whatever the spelling of their values`() throws {
    let arms = "[{name: a, ema_decay: [0.5, 0.9]}, {name: b, optimizer: sgd, ema_decay: [5e-1, 0.90]}]"
    let compared = try study("", arms: arms).plannedComparisons.filter { $0.metric == .testAccuracy }
    #expect(
      compared.map { "\($0.reference) \($0.arm)" } == [
        "a-ema_decay_0.5 b-ema_decay_5e-1", "a-ema_decay_0.9 b-ema_decay_0.90",
      ])
  }

  @Test func `combinations are compared with those of the reference that have the same values`() throws {
    func pairs(_ study: Study) -> [String] {
      study.plannedComparisons.filter { $0.metric == .testAccuracy }.map { "\($0.reference) \($0.arm)" }
    }

    let arms = "[{name: a}, {name: b, optimizer: sgd}]"
    let expected = ["a-epochs_1 b-epochs_1", "a-epochs_2 b-epochs_2"]
    #expect(try pairs(study("epochs: [1, 2]", arms: arms)) == expected)
    let planned = "epochs: [1, 2]\ncomparisons: [{reference: a, arms: [b], metrics: [test_accuracy]}]"
    #expect(try pairs(study(planned, arms: arms)) == expected)
    let single = planned.replacing("reference: a, arms: [b]", with: "reference: a-epochs_1, arms: [a]")
    #expect(try pairs(study(single, arms: arms)) == ["a-epochs_1 a-epochs_2"])
    #expect(try pairs(study("epochs: [1, 2, 3]", arms: nil)) == ["epochs_1 epochs_2", "epochs_1 epochs_3"])
  }

  @Test func `comparison that two items plan is tested once`() throws {
    let item = "reference: a, arms: [b], metrics: [test_accuracy]"
    let planned = try study("comparisons: [{\(item)}, {experiment: e, \(item)}]", arms: "[{name: a}, {name: b}]")
    #expect(planned.plannedComparisons.count == 1)
  }

  @Test(arguments: [
    ("batch_size: [8, 0]", "s.yaml:4: batch_size[1]: expected an integer from 1 to 1024, found `0`"),
    ("batch_size: [8, 8]", "s.yaml:4: batch_size[1]: duplicate value `8`; remove it"),
    ("weight_decay: [1e-3, 0.001]", "s.yaml:4: weight_decay[1]: duplicate value `0.001`, which equals `1e-3`; remove"),
    ("epochs: {grid: [2, 3, 02]}", "epochs.grid[2]: duplicate value `02`, which equals `2`"),
    ("ema_decay: [0, -0.0]", "ema_decay[1]: duplicate value `-0.0`"),
    ("mitigation: {type: energy, weight: [1, 1.0]}", "mitigation.weight[1]: duplicate value `1.0`"),
    ("mitigation: {grid: [energy, {type: energy}]}", "two arms get the name `a-energy`; remove"),
    ("mitigation: {grid: [dice, {type: dice, mask: inside}]}", "grid[1]: `{type: dice, mask: inside}` gives the same"),
    ("augmentation: {grid: [none, {rotation: 0}]}", "gives the same arm as `none`"),
    ("augmentation: {flip: {grid: [[horizontal, vertical], [vertical, horizontal]]}}", "gives the same arm"),
    ("lr_schedule: [constant, {decay: none}]", "gives the same arm as `constant`"),
    ("class_weights: {grid: [[1, 2, 1, 1], [2, 4, 2, 2]]}", "gives the same arm"),
    ("weights: [auto, none]", "`none` gives the same arm as `auto`"),
    ("ema_decay: [{low: 0.5, high: 0.9}, {high: 0.90, low: 0.5}]", "gives the same arm"),
    ("batch_size: [8, 64]", "`batch_size` 64 is larger than the 32 training images"),
    ("epochs: {low: 1.5, high: 3}", "s.yaml:4: epochs.low: expected an integer"),
    ("ema_decay: {low: 0.9, high: 0.5}", "s.yaml:4: ema_decay.high: expected a number of at least `low`"),
    ("ema_decay: {low: 0.9}", "s.yaml:4: ema_decay: missing field `high`"),
    ("epochs: {grid: []}", "s.yaml:4: epochs.grid: expected a list of values, found an empty list"),
    ("epochs: \(Array(1...40))\nbatch_size: \(Array(1...30))", "more than 1000 combinations"),
    ("max_time: {trial: 90}", "s.yaml:4: max_time.trial: expected a time of at least a second with its unit"),
  ])
  func `invalid sweeps are reported with field and value`(fields: String, message: String) throws {
    let error = try #require(throws: DocumentError.self) { try study(fields) }
    #expect(error.description.contains(message), "\(error)")
  }

  @Test func `time limits are read in seconds`() throws {
    let limits = try study("max_time: {trial: 90s, study: 1.5 h}").maxTime
    #expect(limits?.trial == 90 && limits?.study == 5400)
  }
}
