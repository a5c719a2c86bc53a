import Attribution
import Foundation
import Kernels
import Mitigations
import Networks
import Studies
import TestKit

/// A study file whose fields are drawn from all that the reference lists, and the files that it names.
///
/// Most combinations that the manual rules out are not drawn. `heatsweep check` refuses the others.
struct RandomStudyFile {
  private enum Start {
    case random, safetensors, onnx
  }

  /// A list of values that all arms inherit.
  static let sharedList = (forward: "[0.01, 2]", reversed: "[2, 0.01]")

  /// The images of `data`; `nil` for synthetic hearts.
  private(set) var dataset: RandomDataset?

  var study: YAMLFields = ["name": "random"]
  var experiment: YAMLFields = ["name": "discs"]
  var arms: [YAMLFields] = []
  private(set) var mitigations: [YAMLFields] = []
  private(set) var augmentations: [YAMLFields] = []
  private var layers: [String] = []
  private var start = Start.random
  private var draw: Draw

  var text: String {
    let armLines = arms.map { "      - \($0)" }
    let experimentLines = experiment.lines.enumerated().map { ($0 == 0 ? "  - " : "    ") + $1 }
    return (study.lines + ["experiments:"] + experimentLines + ["    arms:"] + armLines + [""]).joined(separator: "\n")
  }

  /// The rows, columns and channels of the images, before they are resized, and the number of classes.
  private var format: (shape: Shape, classCount: Int) {
    guard let dataset else { return ([105, 135, 1], 4) }
    return ([dataset.rows, dataset.columns, dataset.preparedChannels], dataset.classCount)
  }

  init(seed: UInt64) {
    draw = Draw(seed: seed)
    drawImages(seed: seed)
    drawNetwork()
    let count = draw.one(of: [1, 1, 2])
    arms = ["first", "second"].prefix(count).map { drawArm(named: $0, isAlone: count == 1) }
    drawExperiment()
    drawStudy()
    if count == 2, study["comparisons"] == nil, seed.isMultiple(of: 5) { experiment["retired_arms"] = "[second]" }
  }

  /// Returns whether a field makes the checkpoints of all trials hold another copy of the weights, and this copy is
  /// larger than the margin of their size limit.
  func hasLargeCheckpoints(with field: String) -> Bool {
    let hasCopy = arms.allSatisfy { ["best", "0.5", "0.99"].contains($0[field]) }
    return hasCopy && text.contains("dense 64") && !text.contains(/trainable_layers|sgd|learning_rate: 10/)
  }

  private mutating func drawImages(seed: UInt64) {
    if draw.chance(0.88) {
      let dataset = RandomDataset(&draw, seed: seed)
      self.dataset = dataset
      experiment["data"] = "\(dataset.data)"
      return
    }
    let scenario = draw.one(of: ["size", "tag", "tag", "corner", "edge", "near"])
    experiment["scenario"] = scenario
    if scenario == "tag" {
      draw.some(of: ["shortcut_strength": ["0.7", "1"]], 0.5, into: &experiment)
    }
    experiment["images"] = "{training: 16, validation: 8, test: 8}"
  }

  private mutating func drawNetwork() {
    let stride = format.shape[0] > 100 ? " stride 3" : ""
    // A wide layer makes checkpoints large, compared to the margins of their limits.
    let head = draw.one(of: [
      ["global average"], ["global average"], ["pool"], ["pool", "dense 64"], ["average 2", "dense 64", "dropout 0.3"],
    ])
    layers = ["conv 3x3x8\(stride)"] + draw.one(of: [[], ["batchnorm"]]) + ["pool", "conv 3x3x16 padding 1"]
    layers += head + ["dense \(format.classCount)"]
    start = draw.one(of: [.random, .random, .random, .safetensors, .safetensors, .onnx])
    study["model"] = start == .onnx ? "{onnx: start.onnx}" : "{layers: \(yamlList(layers))}"
    if start == .safetensors { study["weights"] = "start.safetensors" }
    if start == .random, dataset != nil, draw.chance(0.08) { study["model"] = "compact" }
  }

  mutating func drawArm(named name: String, isAlone: Bool) -> YAMLFields {
    var arm: YAMLFields = ["name": name]
    let isFrozen = start != .random && draw.chance(0.6)
    let isProbe = isFrozen && layers[layers.count - 2] == "global average" && draw.chance(0.6)
    let values: KeyValuePairs = [
      "preprocessing": ["unit", "raw", "inception", "{mean: [0.4], std: [0.3]}"],
      "target_layers": start == .onnx ? ["conv2"] : ["conv1", "[conv1, conv2]"],
      "patient_input": ["logits", "features"],
      "class_weights": ["none", "balanced", yamlList(Array(1...format.classCount))],
    ]
    draw.some(of: values, 0.12, into: &arm)
    if isProbe {
      draw.some(of: ["optimizer": ["lbfgs"]], 0.5, into: &arm)
      if dataset?.hasFolds == true { draw.some(of: ["refit": ["true", "false"]], 0.5, into: &arm) }
    } else {
      drawGradientDescent(into: &arm)
    }
    if isFrozen { arm["trainable_layers"] = isProbe ? "head" : draw.one(of: ["head", "head", "conv2"]) }
    let isSearch = draw.chance(0.3)
    if isSearch, !isProbe { drawSearch(into: &arm, isAlone: isAlone) }
    if isSearch, isProbe, draw.chance(0.5) {
      arm["optimizer"] = "{choice: [lbfgs, adamw]}"
      arm["sampler"] = draw.one(of: ["sobol", "bayesian"])
    }
    arm["mitigation"] = drawMitigations(isProbe: isProbe)
    if start != .random, !isProbe, arm["trainable_layers"]?.contains("head") == true {
      arm["optimizer"] = arm["optimizer"] ?? "adamw"
      if arm["batch_size"] == "1" { arm["class_weights"] = "none" }
    }
    if isProbe, arm["mitigation"]?.contains("last_layer_retraining") == true { arm["refit"] = "false" }
    if isSearch, let mitigations = arm["mitigation"], draw.chance(0.5) {
      arm["mitigation"] = "{choice: [none, \(mitigations)]}"
    }
    return arm
  }

  private mutating func drawGradientDescent(into arm: inout YAMLFields) {
    arm["epochs"] = draw.one(of: ["2", "3", "3", "4"])
    arm["batch_size"] = draw.one(of: format.classCount > 10 ? ["32"] : ["2", "7", "8", "12"])
    draw.some(of: ["keep": ["best", "best", "last"], "ema_decay": ["0.5", "0.99"]], 0.25, into: &arm)
    let values: KeyValuePairs = [
      "classification_loss": ["cross_entropy", "normalized_sigmoid_cross_entropy", "mse"],
      "trainable_layers": ["all", "head", "conv2"],
      "last_layer_init": ["near_zero", "uniform"],
      "batch_norm": ["batch", "frozen"],
      "optimizer": ["adam", "adamw", "sgd", "sgd", "[adam, sgd]"],
      "lr_multipliers": ["{all: 0.5, head: 1}", "{all: 0.1, conv2: 0.3}"],
      "lr_schedule": ["constant", "{warmup_ratio: 0.2, decay: cosine}", "{decay: linear}"],
      "max_grad_norm": ["0.5"],
      "patience": ["1", "2", "none"],
      "batch_size": ["1"],
    ]
    draw.some(of: values, 0.13, into: &arm)
    if arm["classification_loss"] == nil { draw.some(of: ["label_smoothing": ["0.1"]], 0.13, into: &arm) }
    if ["adamw", "sgd"].contains(arm["optimizer"]) { draw.some(of: ["weight_decay": ["0", "0.1"]], 0.5, into: &arm) }
    draw.some(of: ["learning_rate": ["0.003", "0.01", "0.01", "{low: 0.005, high: 0.01}", "10"]], 0.6, into: &arm)
    if draw.chance(0.2) { arm["augmentation"] = drawAugmentation() }
  }

  private mutating func drawAugmentation() -> String {
    var fields: YAMLFields = [:]
    let values: KeyValuePairs = [
      "flip": ["horizontal", "vertical", "[horizontal, vertical]"], "shift": ["0.2", "0.5"], "rotation": ["20", "180"],
      "noise": ["0.1"], "crop": ["0.3", "1"], "brightness": ["0.4"], "contrast": ["1"], "color": ["1"],
      "hue": ["0.5"], "sharpness": ["1"], "compression": ["1"],
    ]
    draw.some(of: values, 0.5, into: &fields)
    augmentations.append(fields)
    return fields.names.isEmpty ? "none" : "\(fields)"
  }

  private mutating func drawSearch(into arm: inout YAMLFields, isAlone: Bool) {
    draw.some(of: ["sampler": ["random", "sobol", "bayesian", "bayesian"]], 0.8, into: &arm)
    draw.some(
      of: ["learning_rate": ["{low: 1e-4, high: 1e-2}", "{low: 1e-5, high: 0.1}", "{choice: [1e-3, 1e-2]}"]], 0.7,
      into: &arm)
    if arm["learning_rate"] == "{low: 1e-4, high: 1e-2}" { arm["start_from"] = "[{learning_rate: 2e-3}]" }
    let values: KeyValuePairs = [
      "epochs": ["{low: 2, high: 6}", "{choice: [2, 6]}"], "batch_size": ["{low: 4, high: 12}"],
      "ema_decay": ["{low: 0, high: 0.9}", "{choice: [0, 0.5]}"],
      "patience": ["{low: 1, high: 3}", "{choice: [none, 1]}"],
      "max_grad_norm": ["{low: 0.1, high: 2}"], "keep": ["{choice: [best, last]}"],
      "augmentation": ["{shift: {low: 0, high: 0.2}}", "{choice: [none, {flip: horizontal}]}"],
      "lr_schedule": ["{decay: cosine, warmup_ratio: {low: 0, high: 0.5}}", "{choice: [constant, {decay: linear}]}"],
      "optimizer": ["{choice: [adam, adamw, sgd]}"], "trainable_layers": ["{choice: [all, head]}"],
      "classification_loss": ["{choice: [cross_entropy, normalized_sigmoid_cross_entropy]}"],
    ]
    draw.some(of: values, 0.18, into: &arm)
    if arm["optimizer"]?.hasPrefix("{") == true { arm["weight_decay"] = "{low: 1e-3, high: 0.1}" }
    if start == .safetensors { draw.some(of: ["weights": ["{choice: [none, start.safetensors]}"]], 0.3, into: &arm) }
    draw.some(of: ["pruner": ["asha"]], isAlone ? 0.6 : 0.3, into: &arm)
    if arm["pruner"] != nil, !isAlone { arm["grace_period"] = "2" }
  }

  private mutating func drawMitigations(isProbe: Bool) -> String? {
    var kinds: [MitigationKind] = []
    if dataset?.hasMasks != false {
      // Losses are no settings of a linear probe, unless they are quadratic in its weights.
      let suitable = MitigationKind.allCases.filter { kind in
        let needsOtherData = ["group_adjustment", "group_dro", "last_layer_retraining"].contains(kind.name)
        return !needsOtherData && (!isProbe || !kind.addsLossTerm || kind.effects.contains(.penalizesVariance))
      }
      kinds = (0..<draw.one(of: [0, 1, 1, 1, 2])).map { _ in draw.one(of: suitable) }
    } else if dataset?.data["region"] != "none", draw.chance(0.5) {
      kinds = [.secondPass]
    }
    var chosen = kinds.map { drawMitigation($0, isProbe: isProbe) }
    if dataset?.data["group"] != nil, draw.chance(0.7) {
      let stepSize = draw.one(of: ["0", "0.1", "{low: 0.01, high: 1}"])
      let methods: [YAMLFields] = [
        ["type": "group_adjustment"], ["type": "last_layer_retraining"], ["type": "group_dro", "step_size": stepSize],
      ]
      chosen.append(draw.one(of: isProbe ? methods.dropLast() : methods))
    }
    if dataset?.data["counterexamples"] != nil, draw.chance(0.7) { chosen.append(["type": "last_layer_retraining"]) }
    if !kinds.isEmpty, draw.chance(0.08) { return "recommended" }
    if !kinds.isEmpty, !isProbe, draw.chance(0.08) {
      chosen[0] = ["formula": draw.one(of: ["\"mean(abs(contrast) * outside)\"", "\"sum(gradient^2 * outside)\""])]
    }
    mitigations += chosen
    return chosen.isEmpty ? nil : yamlList(chosen)
  }

  private mutating func drawMitigation(_ kind: MitigationKind, isProbe: Bool) -> YAMLFields {
    var fields: YAMLFields = ["type": kind.name]
    var values: [KeyValuePairs<String, [String]>] = [["mask_fraction": ["0.5", "0.5", "0"]]]
    if kind.usesActivationMaps { values.append(["method": ["hirescam", "gradcam"], "target_layers": ["[conv1]"]]) }
    if kind.usesActivationMaps, !kind.explainsContrast { values.append(["target_class": TargetClass.names]) }
    if kind == .logitPairing { values.append(["ignore": ["framing"]]) }
    if kind.fields.contains(.fill) { values.append(["fill": RegionFill.names]) }
    if kind.fields.contains(.scale) { values.append(["scale": ["automatic", "none"]]) }
    if kind.fields.contains(.weight) { values.append(["weight": ["0", "0.5", "1", "{low: 0.1, high: 1}"]]) }
    if !kind.predictsRegions { values.append(["mask": MaskKind.names]) }
    if !kind.predictsRegions, !isProbe { values.append(["delay_epochs": ["1"]]) }
    for table in values {
      draw.some(of: table, 0.22, into: &fields)
    }
    return fields
  }

  private mutating func drawExperiment() {
    let isLarge = format.classCount > 10 || dataset?.hasFolds == true
    experiment["trials_per_arm"] = isLarge ? "1" : draw.one(of: ["1", "1", "2"])
    // A pruner needs several configurations, and a Bayesian search learns from results only after ten.
    if arms[0]["pruner"] != nil, format.classCount <= 12 { experiment["trials_per_arm"] = "5" }
    if !isLarge, arms.count == 1, arms[0]["sampler"] == "bayesian", draw.chance(0.4) {
      experiment["trials_per_arm"] = "11"
    }
    let values: KeyValuePairs = [
      "precision": ["float32", "bfloat16", "auto"], "min_selection_accuracy": ["0", "0.6"],
      "min_validation_accuracy": ["0", "0.6"],
    ]
    draw.some(of: values, 0.08, into: &experiment)
    if text.contains(/choice: |sobol|bayesian/) {
      draw.some(of: ["final_trials": isLarge ? ["1"] : ["1", "2"]], 0.4, into: &experiment)
    }
    let method = draw.one(of: AttributionMethodKind.forAllNetworks)
    var evaluation: YAMLFields = ["methods": "[\(method.rawValue)]", "slow_method_images": "0"]
    if method.isSlow { evaluation["slow_method_images"] = "1" }
    if method.isSlow, isLarge || dataset == nil { evaluation = [:] }
    let options: KeyValuePairs = [
      "robustness": ["false"], "variants": ["false"], "swap_test": ["always", "always", "never", "auto"],
    ]
    draw.some(of: options, 0.25, into: &evaluation)
    let hasPositiveClass = dataset.map { $0.data["positive"] != nil || $0.labels == .findings } ?? true
    if format.classCount == 2, hasPositiveClass {
      draw.some(of: ["sensitivity": ["0.9", "1"]], 0.3, into: &evaluation)
    }
    let metrics = SelectionMetric.allCases.filter { $0 != .worstGroupAccuracy || dataset?.data["group"] != nil }
    draw.some(of: ["metric": metrics.map(\.rawValue)], 0.3, into: &evaluation)
    if !evaluation.names.isEmpty { experiment["evaluation"] = "\(evaluation)" }
  }

  private mutating func drawStudy() {
    study["seed"] = "\(draw.one(of: Array(0..<1000)))"
    let values: KeyValuePairs = [
      "question": ["Does <b>it</b> & its mask help?"], "equivalence_margin": ["0.1"],
      "subset": ["{trials_per_arm: 1}", "{images_per_split: 20}"], "instruction_set": ["native", "avx2"],
      "device": ["auto", "cpu", "any"], "max_time": ["{trial: 1 h}", "{trial: 1 h, study: 1 d}"],
    ]
    draw.some(of: values, 0.08, into: &study)
    if let dataset, dataset.hasFiles, dataset.labels == .names, dataset.masks != .presence {
      draw.some(of: ["external": ["external/images.csv"]], 0.3, into: &study)
    }
    guard arms.count == 2 else { return }
    draw.some(of: ["max_grad_norm": [Self.sharedList.forward]], 0.2, into: &study)
    let groups = "reference: {arm: first, models: 5, mean: 0.5}, treatment: {arm: second, models: 5, mean: 0.9}"
    let plans: KeyValuePairs = [
      "comparisons": ["[{reference: second, arms: [first], metrics: [balanced_accuracy]}]"],
      "published": ["[{experiment: discs, metric: test_accuracy, \(groups), p: 0.01}]"],
    ]
    draw.some(of: plans, 0.2, into: &study)
  }

  /// Writes `study.yaml` and all that it names.
  func write(to directory: URL) throws {
    try Data(text.utf8).write(to: directory.appending(path: "study.yaml"))
    try dataset?.write(to: directory, hasExternalSet: study["external"] != nil)
    // Random weights stand for pretrained ones.
    let network = try Network.sequential("layers", inputShape: format.shape, layers: layers)
    let parameters = network.initialParameters(seed: 3)
    switch start {
    case .random: break
    case .safetensors: try parameters.safetensors().write(to: directory.appending(path: "start.safetensors"))
    case .onnx:
      try PlainONNXFile(network, parameters, classNames: (0..<network.classCount).map(String.init))
        .write(to: directory.appending(path: "start.onnx"))
    }
  }
}

extension CaseIterable where Self: RawRepresentable<String> {
  fileprivate static var names: [String] { allCases.map(\.rawValue) }
}
