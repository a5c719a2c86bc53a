import Images
import Mitigations

extension TrainingSettings {
  /// Returns whether any of the arm's mitigations has the given `MitigationEffect`.
  package func hasMitigation(that effect: MitigationEffect) -> Bool {
    mitigations.contains { $0.type.effects.contains(effect) }
  }

  /// What the arm is trained to ignore by name; `nil` for nothing.
  package var ignored: Ignored? { mitigations.compactMap(\.ignored).first }

  /// The mitigations that predict the relevant region of an image, to pool over it or to crop to it.
  var regionPredictors: [MitigationSettings] { mitigations.filter { $0.type.predictsRegions && $0.centerBox == nil } }

  /// Whether the arm's models pool over a predicted region or crop images to it. Their heatmaps then stay inside that
  /// region even without a heatmap loss.
  package var usesPredictedRegion: Bool { !regionPredictors.isEmpty }

  /// Whether the network's own head is replaced by a head that pools features over predicted regions.
  package var poolsRegions: Bool { hasMitigation(that: .poolsRegions) }

  /// Whether a mitigation adds offsets to the logits during training, such as the log class priors of an image's group.
  var offsetsLogits: Bool { hasMitigation(that: .offsetsLogits) }

  package var mitigationsExceptLogitOffsets: [MitigationSettings] {
    mitigations.filter { !$0.type.effects.contains(.offsetsLogits) }
  }

  /// The `weight` (usually the factor of the loss term) of the first mitigation that accepts that field. If no
  /// mitigation accepts it, this is the first mitigation's default weight; `nil` if the arm has no mitigation.
  package var mitigationWeight: Double? {
    (mitigations.first { $0.type.fields.contains(.weight) } ?? mitigations.first)?.weight
  }

  /// Whether a mitigation retrains the last layer on counterexamples (bias-conflicting samples).
  package var retrainsLastLayer: Bool { mitigations.contains { $0.requirement == .counterexamples } }
}

extension Arm {
  /// Whether each of the arm's `alternatives` has the recommended mitigation, or has `recommendedForFrozenNetworks` as
  /// its only mitigation. An arm with group logit adjustment never counts as recommended, since the group may be a
  /// genuine feature of the class.
  package var isAlwaysRecommended: Bool {
    // A setting that is searched, such as `mitigation2.weight`, has only the top of its range in `alternatives`.
    let searched = search.dimensions(within: "mitigation").map { SettingPath($0.name).withoutIndex }
    guard searched.allSatisfy({ $0 == "mitigation" }) else { return false }
    return alternatives.allSatisfy {
      (!$0.recommendation.isEmpty || $0.mitigations.map(\.type) == [.recommendedForFrozenNetworks]) && !$0.offsetsLogits
    }
  }
}

extension MitigationSettings {
  /// Whether the mitigation is disabled by a weight of 0. A composite mitigation is never disabled in this way, since
  /// its weight scales only one of its components.
  var isSwitchedOff: Bool { weight == 0 && type.parts.isEmpty }

  /// Whether the mitigation trains several ensemble members, whose logits are averaged.
  var isEnsemble: Bool { type.effects.contains(.averagesParts) }
}

extension [TrainingSettings] {
  /// The distinct mitigations that `mitigation: recommended` resolves to in these settings, as phrases such as
  /// `second_pass with cam_variance`.
  package var recommendations: [String] {
    filter { !$0.recommendation.isEmpty }.map { $0.recommendation.map(\.name).joined(separator: " with ") }.uniqued()
  }
}
