import Autodiff

/// A loss that is a function of maps and masks: a `HeatmapLoss`, a `Formula`, or a loss of another package.
package protocol MapFunction: Sendable {
  /// The maps that are computed for the function; at least one.
  var maps: Set<LossMap> { get }

  /// Computes the loss of each sample: shape [batch].
  /// - Parameter inputs: one for each of `maps`.
  func perSample(_ inputs: [LossMap: MaskedMap]) -> Tensor
}

extension MapFunction {
  package var usesActivationMaps: Bool { maps.contains(where: \.isActivationMap) }
}
