/// A loss that studies use by its name. Everything that study files and reports say about it stands beside its code.
package protocol NamedLoss: Sendable {
  /// The name of the loss in study files, such as `right_reasons`.
  static var name: String { get }

  /// The title of the loss in reports, such as `right-reasons loss`.
  static var title: String { get }

  /// The formula in words, for the manual.
  static var definition: String { get }

  /// The publication: authors (year). Title. Journal. `nil` if there is none.
  static var reference: String? { get }

  /// Sentences that say how the loss differs from its source, or that it is heatsweep's own; `nil` if it is as in
  /// `reference`. They take the place of the plain citation, and so cite `reference` themselves.
  static var origin: String? { get }

  /// Whether the loss is computed from class activation maps.
  static var usesActivationMaps: Bool { get }

  /// Whether these maps explain contrasts between the classes instead of the logit of one class.
  static var explainsContrast: Bool { get }

  /// The weight if a study sets none. `cluster/studies/default-weights.yaml` measures which one is best.
  static var defaultWeight: Double { get }

  /// Whether the last layer should start as in PyTorch instead of near zero, which a study is then advised to set.
  /// With these losses, it raises the robust accuracy.
  static var needsUniformLastLayer: Bool { get }

  /// The power of the distance between regions by which the weight is scaled. It is 0 except for losses on input
  /// gradients.
  static var weightScaleExponent: Int { get }

  init()
}

extension NamedLoss {
  package static var reference: String? { nil }

  package static var origin: String? { nil }

  package static var usesActivationMaps: Bool { self is any HeatmapLoss.Type }

  package static var explainsContrast: Bool { false }

  package static var defaultWeight: Double { 1 }

  package static var needsUniformLastLayer: Bool { false }

  package static var weightScaleExponent: Int { 0 }
}

/// The losses that need no other hook of a mitigation, in the order in which they are listed.
package let namedLosses: [any NamedLoss.Type] = [
  ContrastiveLoss.self,
  PaperLoss.self,
  EnergyLoss.self,
  L1Loss.self,
  DiceLoss.self,
  RightReasonsLoss.self,
  BetterReasonsLoss.self,
  ActivationDifferenceLoss.self,
  AdversarialLoss.self,
]
