import Mitigations
import Studies

/// Readable labels of arms, distinct within their experiment.
enum ArmLabel {
  /// Returns noun phrases that are based on the losses, such as "heatmap loss" or "cross-entropy", or on the names if
  /// the losses don't distinguish the arms.
  static func titles(of arms: [Arm]) -> [String] {
    let terms = arms.flatMap(\.alternatives[0].mitigations)
    let hasOneBaseline = arms.count(where: \.alternatives[0].mitigations.isEmpty) == 1 && !terms.isEmpty
    let titles = arms.map { arm in
      // An arm that samples its loss, or a setting of its loss, cannot be described by a single loss, so its name is
      // used.
      let sampled = ["classification_loss", "mitigation"].flatMap { arm.search.dimensions(within: $0) }
      guard sampled.isEmpty, !arm.samplesMitigation else { return arm.name }
      let settings = arm.alternatives[0]
      guard !settings.mitigations.isEmpty else {
        return hasOneBaseline ? "no mitigation" : settings.classificationLoss.title
      }
      return settings.mitigations.map { title($0, among: terms) }.joined(separator: " + ")
    }
    return zip(arms, titles).map { arm, title in titles.count { $0 == title } == 1 ? title : arm.name }
  }

  /// Returns the title of a loss, such as "energy loss (Grad-CAM, weight 0.3)". It has the details that aren't the
  /// default or that distinguish losses of a type.
  private static func title(_ term: MitigationSettings, among terms: [MitigationSettings]) -> String {
    let sameType = terms.filter { $0.type == term.type }
    var details: [String] = []
    if term.method != .hirescam { details.append(term.method.title) }
    if let fill = term.fill, Set(sameType.map(\.fill)).count > 1 { details.append(fill.title) }
    if let ignored = term.ignored { details.append("ignores \(ignored.names.joined(separator: ", "))") }
    if term.mask != .inside { details.append(term.mask.title) }
    if term.maskFraction < 1 { details.append("\(NumberText.shortPercent(term.maskFraction)) of the masks") }
    if term.delayEpochs > 0 { details.append("from epoch \(term.delayEpochs + 1)") }
    let sameExceptWeight = sameType.filter { other in
      var other = other
      other.weight = term.weight
      return other == term
    }
    if Set(sameExceptWeight.map(\.weight)).count > 1 { details.append("weight \(NumberText.setting(term.weight))") }
    return term.type.title + (details.isEmpty ? "" : " (\(details.joined(separator: ", ")))")
  }
}

extension TrainableLayers {
  var title: String {
    switch self {
    case .all: "all"
    case .head: "the head"
    case .from(let layer): "\(layer) and later ones"
    }
  }
}

extension [LearningRateMultiplier] {
  /// The multipliers as text, such as "all × 0.1, the head × 1".
  var title: String { map { "\($0.layers.title) × \(NumberText.setting($0.factor))" }.joined(separator: ", ") }
}

extension OptimizerKind {
  var title: String {
    switch self {
    case .adam: "Adam"
    case .adamw: "AdamW"
    case .sgd: "SGD with momentum"
    case .lbfgs: "L-BFGS"
    }
  }
}

extension RegionFill {
  var title: String {
    switch self {
    case .exchange: "regions of other images only"
    case .exchangeAll: "regions of other images"
    case .noise: "noise"
    }
  }
}

extension MaskKind {
  var title: String {
    switch self {
    case .inside: "the image’s mask"
    case .object: "the object’s mask"
    case .half: "half of the mask"
    case .permuted: "permuted masks"
    case .otherImage: "masks of other images"
    case .whole: "whole-image masks"
    case .shifted: "shifted masks"
    }
  }
}

extension ClassificationLossKind {
  var title: String {
    switch self {
    case .crossEntropy: "cross-entropy"
    case .normalizedSigmoidCrossEntropy: "cross-entropy of normalized sigmoids"
    case .meanSquaredError: "mean squared error"
    }
  }
}

extension LearningRateSchedule {
  /// A title that is short enough for a cell of a wide table, such as "10 % warm-up, cosine decay".
  var title: String {
    var phases: [String] = []
    if warmupRatio > 0 { phases.append("\(NumberText.shortPercent(warmupRatio)) warm-up") }
    if decay != .none { phases.append("\(decay.rawValue) decay") }
    return phases.isEmpty ? "constant" : phases.joined(separator: ", ")
  }
}
