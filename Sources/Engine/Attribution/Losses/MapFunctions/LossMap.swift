/// A map that a `MapFunction` can use. The raw values are the names in formulas.
package enum LossMap: String, CaseIterable, Sendable {
  /// The class activation map of the target class: batch x rows x columns.
  case classMap = "map"

  /// The class activation map of a random contrast between the classes, as in `ContrastiveLoss`: batch x rows x
  /// columns.
  case contrast

  /// The gradient of the summed log probabilities with respect to the images, as in `RightReasonsLoss`: batch x height
  /// x width x channels.
  case gradient

  /// Whether the map has the cells of a target layer instead of the pixels of the images.
  package var isActivationMap: Bool { self != .gradient }
}
