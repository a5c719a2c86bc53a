import Images
import Mitigations

extension Arm {
  /// Returns whether one of the mitigations has an effect.
  package func hasMitigation(that effect: MitigationEffect) -> Bool {
    mitigations.contains { $0.type.effects.contains(effect) }
  }

  /// The mitigations that predict the relevant region of an image, to pool over it or to crop to it.
  var regionPredictors: [MitigationSettings] { mitigations.filter(\.type.predictsRegions) }

  /// Whether the models pool or crop a predicted region, which confines their heatmaps to it without a heatmap loss.
  package var usesPredictedRegion: Bool { !regionPredictors.isEmpty }

  /// Whether a head that pools predicted regions replaces that of the network.
  package var poolsRegions: Bool { hasMitigation(that: .poolsRegions) }

  /// Whether a mitigation offsets the logits in the training, such as by the class priors of an image's group.
  var offsetsLogits: Bool { hasMitigation(that: .offsetsLogits) }

  package var mitigationsExceptLogitOffsets: [MitigationSettings] {
    mitigations.filter { !$0.type.effects.contains(.offsetsLogits) }
  }

  /// The `weight` (usually the factor of the loss term) of the first mitigation that has this field, or else the
  /// default of the first one; `nil` without a mitigation.
  package var mitigationWeight: Double? {
    (mitigations.first { $0.type.fields.contains(.weight) } ?? mitigations.first)?.weight
  }

  /// Returns whether every configuration learns from the groups of a dataset.
  package func alwaysUsesGroups(of format: ImageFormat) -> Bool {
    alternatives.allSatisfy { $0.mitigations.usesGroups(of: format) }
  }

  /// Whether a mitigation retrains the last layer on counterexamples (bias-conflicting samples).
  package var retrainsLastLayer: Bool { mitigations.contains { $0.requirement == .counterexamples } }

  /// Whether every configuration has the recommended mitigation, or only the one for a frozen network. Group logit
  /// adjustment is never recommended, since the group may be a genuine feature of the class.
  package var isAlwaysRecommended: Bool {
    alternatives.allSatisfy { arm in
      let hasRecommended = !arm.recommendation.isEmpty || arm.mitigations.map(\.type) == [.recommendedForFrozenNetworks]
      return hasRecommended && !arm.offsetsLogits
    }
  }
}

extension MitigationSettings {
  /// Whether the weight is 0. A mitigation of several parts then stays active, since the weight scales only one.
  var isSwitchedOff: Bool { weight == 0 && type.parts.isEmpty }

  /// Whether the mitigation trains several ensemble members, whose logits are averaged.
  var isEnsemble: Bool { type.effects.contains(.averagesParts) }
}

extension [Arm] {
  /// Returns each meaning that `recommended` has in these arms, such as `second_pass with cam_variance`.
  /// - Parameter name: returns the name or the title of a mitigation.
  package func recommendations(by name: (MitigationKind) -> String) -> [String] {
    filter { !$0.recommendation.isEmpty }.map { $0.recommendation.map(name).joined(separator: " with ") }.uniqued()
  }
}
