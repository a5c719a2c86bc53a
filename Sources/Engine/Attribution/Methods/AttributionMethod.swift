import Autodiff
import Networks

/// An attribution method: determines how much each part of an image contributes to the logit of a class. Studies use it
/// by its name. Everything that study files and reports say about it stands beside its code.
package protocol AttributionMethod: Sendable {
  /// The name of the method in study files, such as `input_gradient`.
  static var name: String { get }

  /// The title of the method in reports, such as `input gradient`.
  static var title: String { get }

  /// The formula in words, for the manual.
  static var definition: String { get }

  /// The publication: authors (year). Title. Journal.
  static var reference: String { get }

  /// How the method differs from its source; see `NamedLoss.origin`.
  static var origin: String? { get }

  /// Whether the method needs many passes through the network per image.
  static var isSlow: Bool { get }

  /// Whether the maps of images with a label explain their true class instead of the predicted one.
  static var explainsTrueClass: Bool { get }

  /// The kind of network that the method requires, such as `a transformer`; `nil` if all networks are supported.
  static var requirement: String? { get }

  static func isSupported(by network: Network) -> Bool

  init()

  /// Computes the map of each sample's class, batch x rows x columns: of `explainer.layer` for a `ClassActivationMap`,
  /// otherwise of `mapGeometry`. Evidence against the class is negative.
  func map(of explainer: Explainer, _ images: Tensor, classes: [Int]) -> Tensor

  /// Returns the geometry of the maps of a method that uses no layer's activations. Default: a cell per pixel.
  func mapGeometry(in network: Network) -> MapGeometry
}

extension AttributionMethod {
  package static var origin: String? { nil }

  package static var isSlow: Bool { false }

  package static var explainsTrueClass: Bool { false }

  package static var requirement: String? { nil }

  package static func isSupported(by network: Network) -> Bool {
    true
  }

  package func mapGeometry(in network: Network) -> MapGeometry {
    network.imageGeometry
  }
}

/// All attribution methods, in the order in which they are listed.
package let attributionMethods: [any AttributionMethod.Type] = [
  HiResCAM.self,
  GradCAM.self,
  GradCAMPlusPlus.self,
  ContrastiveCAM.self,
  InputGradient.self,
  GradientTimesInput.self,
  IntegratedGradients.self,
  Occlusion.self,
  AttentionRollout.self,
  HierarchicalOcclusion.self,
]
