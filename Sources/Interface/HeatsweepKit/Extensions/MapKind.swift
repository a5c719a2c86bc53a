import Attribution

/// A map that a `Loss` can use. Its values have either sign, and the unit of the logits.
public enum MapKind: Hashable, Sendable {
  /// The class activation map of the true class: images x rows x columns of the target layer. By default, HiResCAM
  /// (Draelos and Carin, 2020). In formulas, this is `map`.
  case classMap

  /// The same for a sum of the logits with random weights of sum 0 and norm 1, which are sampled for each image and
  /// step. Its sign is random. Unlike the map of one class, it shows everything that changes a prediction.
  case contrast

  /// The gradient of the sum of all log probabilities with respect to the pixels, which range from -1 to 1 (Ross et
  /// al., 2017): images x height x width x channels. It doubles the cost of a training step.
  case gradient

  var base: LossMap {
    switch self {
    case .classMap: .classMap
    case .contrast: .contrast
    case .gradient: .gradient
    }
  }
}
