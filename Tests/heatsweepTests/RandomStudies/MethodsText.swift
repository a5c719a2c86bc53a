import Foundation
import Images
import Mitigations
import Networks
import Studies
import Training

/// The methods section of a study with one experiment, which is held against the trials that workers get.
struct MethodsText {
  private let sentences: [String]

  init(paragraphs: [String]) {
    sentences = paragraphs.flatMap { Passage.plainText($0).components(separatedBy: ". ") }
  }

  init(html: String) {
    let section = html.components(separatedBy: #"id="methods""#).dropFirst().joined()
    let text = section.components(separatedBy: "<h3>")[0].replacing("</p>", with: "")
    self.init(paragraphs: text.components(separatedBy: "<p>"))
  }

  /// Returns what the text says wrongly about the trials, or leaves out.
  func errors(about trials: [Trial]) -> [String] {
    // The first of several labels stands for all.
    let trials = trials.filter { $0.experiment.name == trials[0].experiment.name }
    // Most replicates and folds repeat the settings of the trial before them.
    let distinct = trials.indices.filter { $0 == 0 || trials[$0].arm != trials[$0 - 1].arm }.map { trials[$0] }
    var errors =
      distinct.filter { !$0.repeatsWinner }.flatMap(errors(aboutSettingsOf:)) + errors(aboutExperimentOf: trials)
    if says("the same initial weights"), !haveSameInitialWeights(trials.filter { $0.replicate == 0 }) {
      errors.append("the initial weights differ")
    }
    if says("not stopped early"), trials.contains(where: { $0.arm.pruner != .none || $0.arm.stopsEarly }) {
      errors.append("trials can stop early")
    }
    return errors
  }

  private func says(_ phrase: String) -> Bool {
    sentences.contains { $0.contains(phrase) }
  }

  private func errors(aboutExperimentOf trials: [Trial]) -> [String] {
    guard let first = trials.first(where: { $0.replicate == 0 }) else { return [] }
    let experiment = first.experiment
    let images = experiment.images
    var passage = Passage(sentences, about: first.arm)
    passage.expect(" \(images.training) training, \(images.validation) validation and \(images.test) test images")
    passage.expect("; \(trials.count { $0.arm.name == first.arm.name && !$0.isFinal }) trial")
    passage.expect("only these models were compared", if: trials.contains(where: \.isFinal))
    passage.expect(100 * experiment.minValidationAccuracy, after: "validation accuracy of at least ")
    passage.expect(
      100 * (experiment.minSelectionAccuracy ?? 0), after: "robust accuracy on the validation images of at least ")
    let seeds = Dictionary(grouping: trials, by: \.replicate).values.map { Set($0.map(\.seed)) }
    let hasSeveralArms = trials.contains { $0.arm.name != first.arm.name }
    passage.expect("all arms used the same seeds", if: hasSeveralArms && seeds.allSatisfy { $0.count == 1 })
    return passage.errors
  }

  private func errors(aboutSettingsOf trial: Trial) -> [String] {
    let arm = trial.arm
    let own = sentences.filter { !$0.hasPrefix("in the arm") || $0.contains("“\(arm.name.lowercased())”") }
    var all = Passage(own, about: arm)
    for (phrase, holds) in Self.claims(about: trial) {
      all.expect(phrase, if: holds)
    }
    if case .values(let weights) = arm.classWeights {
      all.expect("class weights (\(weights.map(\.text).joined(separator: ", ")))")
    }
    if all.text.contains("bfloat16"), !trial.computesInBFloat16 { all.expect("sampled settings, the matrix products") }
    var training = Passage(own.filter { $0.contains("models were trained") }, about: arm)
    training.expectNetwork()
    training.expectAugmentation()
    if !arm.isLinearProbe {
      training.expectGradientDescent()
      training.expectSchedule()
    }
    var mitigations = Passage(Array(own.filter { $0.contains("the mitigation was") }.prefix(1)), about: arm)
    mitigations.expectMitigations()
    return [all, training, mitigations].flatMap(\.errors).map { "\(trial.id): \($0)" }
  }

  /// Returns phrases in lowercase, and whether each is true of a trial.
  private static func claims(about trial: Trial) -> KeyValuePairs<String, Bool> {
    let arm = trial.arm
    let takesSteps = !arm.isLinearProbe
    let isSampled = !arm.searchSpace.isEmpty
    let classCount = trial.experiment.source.format.classes.count
    return [
      "adam (": arm.optimizer == .adam,
      "adamw (": arm.optimizer == .adamw,
      "stochastic gradient descent": arm.optimizer == .sgd,
      "fitted by l-bfgs": arm.isLinearProbe,
      "weight decay": takesSteps && arm.weightDecay > 0,
      "gradients clipped": takesSteps && arm.maxGradientNorm > 0,
      "label smoothing": takesSteps && arm.labelSmoothing > 0,
      "moving average": takesSteps && arm.averageDecay > 0,
      "multiplied by layer": takesSteps && !arm.learningRateMultipliers.isEmpty,
      "testing the epoch": takesSteps && arm.keep == .best,
      "brought no higher": arm.stopsEarly,
      "training only": arm.trainableLayers != .all,
      "trained again after": arm.refit,
      "inner cross-validation": arm.refit,
      "with class weights": arm.classWeights != .equal,
      "class weights (balanced)": arm.classWeights == .balanced,
      "last layer were uniform": takesSteps && arm.lastLayerInit == .uniform,
      "last layer were near zero": takesSteps && arm.lastLayerInit == .nearZero,
      "bfloat16": trial.computesInBFloat16,
      "sigmoid cross-entropy": arm.classificationLoss == .sigmoidCrossEntropy,
      "was mean squared error": arm.classificationLoss == .meanSquaredError,
      "the mitigation was": !arm.mitigations.isEmpty,
      "sampled at random": isSampled && arm.sampler == .random,
      "scrambled sobol": isSampled && arm.sampler == .sobol,
      "bayesian optimization": arm.isAdaptive,
      "successive halving": arm.pruner == .asha,
      "platt scaling": classCount == 2,
      "temperature scaling": classCount > 2,
      "for a sensitivity": trial.experiment.evaluation.sensitivity != nil,
    ]
  }

  private func haveSameInitialWeights(_ trials: [Trial]) -> Bool {
    let values = trials.map { trial -> [[Float]] in
      let parameters = TrainingState(of: trial).parameters
      return parameters.names.sorted().map { parameters[$0].array }
    }
    return values.allSatisfy { $0 == values[0] } && Set(trials.map(\.arm.weights?.digest)).count == 1
  }
}

extension Passage {
  fileprivate mutating func expectNetwork() {
    expect("with weights \(arm.weights?.title.lowercased() ?? "")", if: arm.isPretrained)
    expect("with random initial weights", if: !arm.isPretrained)
    expect("frozen statistics", if: arm.batchNorm == .frozen)
    let normalization = arm.inputNormalization ?? .inception
    let numbers = [normalization.mean, normalization.standardDeviation].map { "\($0)".dropFirst().dropLast() }
    expect("normalized by the means", if: normalization != .inception)
    if normalization != .inception { expect("means \(numbers[0]) and the standard deviations \(numbers[1])") }
    if !samples("trainable_layers"), arm.trainableLayers != .all { expect("training only \(arm.trainableLayers.text)") }
  }

  fileprivate mutating func expectAugmentation() {
    let augmentation = arm.augmentation
    expect("augmentation", if: augmentation.changesImages)
    for flip in Augmentation.Flip.allCases {
      expect(flip.rawValue, if: augmentation.flips.contains(flip))
    }
    if samples("augmentation") {
      expect(augmentation.shift, of: "augmentation.shift", after: " shift ")
      expect(augmentation.rotation, of: "augmentation.rotation", after: " rotation ")
      expect(augmentation.noise, of: "augmentation.noise", after: " noise ")
    } else {
      expect(100 * augmentation.shift, after: "shifts up to ")
      expect(augmentation.rotation, after: "rotations up to ")
      expect(100 * augmentation.crop, after: "crops that remove up to ")
      expect(100 * augmentation.brightness, after: "brightness changes up to ")
      expect(100 * augmentation.contrast, after: "contrast changes up to ")
      expect("% noise", if: augmentation.noise > 0)
      if augmentation.noise > 0 { expect(" \((100 * augmentation.noise).text) % noise") }
    }
  }

  fileprivate mutating func expectGradientDescent() {
    expect(arm.learningRate, of: "learning_rate", after: "with learning rate ")
    expect(arm.weightDecay, of: "weight_decay", after: "weight decay ")
    expect(arm.maxGradientNorm, of: "max_grad_norm", after: "clipped to a norm of ")
    expect(arm.labelSmoothing, of: "label_smoothing", after: "label smoothing of ")
    expect(arm.averageDecay, of: "ema_decay", after: "weights with decay ")
    expect(Double(arm.batchSize), of: "batch_size", after: "batch size ")
    expect(Double(arm.patience ?? 0), of: "patience", after: "at most, until ")
    let epochs = text.components(separatedBy: " epoch")[0].components(separatedBy: "), ").suffix(1)
    expect(Double(arm.epochs), of: "epochs", atStartOf: epochs.joined())
    let multipliers = arm.learningRateMultipliers.map { "\($0.layers.text) × \($0.factor.text)" }
    if !multipliers.isEmpty { expect("by layer (\(multipliers.joined(separator: ", ")))") }
  }

  fileprivate mutating func expectSchedule() {
    let schedule = arm.learningRateSchedule
    let decay = schedule.decay.rawValue
    if samples("lr_schedule") {
      expect(schedule.warmupRatio, of: "lr_schedule.warmup_ratio", after: "warmup_ratio ")
      if schedule.decay != .none { expect(decay) }
    } else {
      expect(100 * schedule.warmupRatio, after: "(schedule: ")
      expect("(schedule: constant)", if: schedule == .constant)
      expect(schedule.decay == .none ? " decay)" : "\(decay) decay)", if: schedule.decay != .none)
    }
  }

  fileprivate mutating func expectMitigations() {
    let terms = arm.mitigations
    for term in terms {
      expect(term.type.title.lowercased())
    }
    let ranges = arm.dimensions(within: "mitigation").compactMap(\.distribution.bounds)
    for range in ranges {
      expect("\(range.lowerBound.text) to \(range.upperBound.text)")
    }
    guard ranges.isEmpty else { return }
    let weighted = terms.filter { $0.type.fields.contains(.weight) }
    expect(each: weighted.map(\.weight), after: "(weight ")
    expect(each: terms.filter { $0.maskFraction < 1 }.map { 100 * $0.maskFraction }, after: ", for ")
    expect(each: terms.filter { $0.delayEpochs > 0 }.map { Double($0.delayEpochs + 1) }, after: "from epoch ")
    expect(", scaled", if: weighted.contains(where: \.scalesWeight))
    expect("replacement: noise", if: terms.contains { $0.fill == .noise })
    let withMaps = terms.filter(\.type.usesActivationMaps)
    expect("grad-cam maps", if: withMaps.contains { $0.method == .gradcam })
    expect("hirescam maps", if: withMaps.contains { $0.method == .hirescam })
    let targets = withMaps.filter { !$0.type.explainsContrast }.map(\.targetClass)
    for target in TargetClass.allCases {
      expect("of the \(target.rawValue) class", if: targets.contains(target))
    }
    let masks: KeyValuePairs<MaskKind, String> = [
      .object: "object’s mask", .half: "half of the mask", .permuted: "permuted masks", .shifted: "shifted masks",
      .otherImage: "masks of other images", .whole: "whole-image masks",
    ]
    for (mask, phrase) in masks {
      expect(phrase, if: terms.contains { $0.mask == mask })
    }
  }
}

extension Trial {
  fileprivate var computesInBFloat16: Bool { experiment.usesBFloat16 && baseNetwork.bfloat16LayerCount > 0 }
}

extension TrainableLayers {
  fileprivate var text: String {
    guard case .from(let layer) = self else { return self == .head ? "the head" : "all" }
    return "\(layer) and later ones"
  }
}

extension Double {
  fileprivate var text: String { String(format: "%g", self) }
}

extension Arm {
  fileprivate var stopsEarly: Bool { !isLinearProbe && patience != nil }
}
