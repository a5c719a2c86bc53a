import Autodiff
import Kernels

/// A loss on attribution maps. It penalizes attribution outside the mask, which marks the relevant region of an image.
package protocol HeatmapLoss: NamedLoss, MapFunction {
  /// Computes the loss of each sample, finite for every finite map. It also penalizes maps without a positive value, so
  /// that a model cannot avoid it by making its maps negative (see `SafeRatio`).
  /// - Parameter outside: the fraction of each cell outside the mask, of the map's shape.
  func perSample(map: Tensor, outside: Tensor) -> Tensor
}

extension HeatmapLoss {
  package var maps: Set<LossMap> { [Self.explainsContrast ? .contrast : .classMap] }

  package func perSample(_ inputs: [LossMap: MaskedMap]) -> Tensor {
    guard let input = inputs.values.first else { preconditionFailure("a heatmap loss needs a map") }
    return perSample(map: input.values, outside: input.outside)
  }

  /// Reshapes both arguments to batch x cells, and scales down maps whose sums could overflow.
  func flattened(_ map: Tensor, _ outside: Tensor) -> (map: Tensor, outside: Tensor) {
    precondition(map.shape == outside.shape, "expected a mask of the map's shape \(map.shape), found \(outside.shape)")
    let shape = Shape([map.shape[0], map.shape.count / max(1, map.shape[0])])
    return (scaledDown(map.reshaped(shape)), outside.reshaped(shape))
  }

  /// Multiplies huge maps by a constant factor, which does not change losses that are independent of scale.
  private func scaledDown(_ map: Tensor) -> Tensor {
    let isHuge = abs(map.detached).maximumOfRows().isBetween(0x1p64, .infinity).reshaped([map.shape[0], 1])
    guard !isHuge.isKnownToBeZero else { return map }
    return map * (isHuge * 0x1p-64 + (1 - isHuge))
  }
}

/// The heatmap loss of the paper that heatsweep implements (see `README.md`): the mean over cells of h M, with h =
/// max(R, 0) / max(R) for the map R, and M the fraction of a cell outside the mask.
package struct PaperLoss: HeatmapLoss {
  package static let name = "paper"
  package static let title = "paper’s loss"

  package static let reference: String? = """
    Callanan, J., Garcia-Cabrera, C., Belton, N., Roshchupkin, G., Curran, K. (2022). Integrating feature attribution \
    methods into the loss function of deep learning classifiers. 24th Irish Machine Vision and Image Processing \
    Conference.
    """

  package static let definition =
    """
    the mean over all cells of the map’s positive part, divided by the map’s maximum, times the fraction of the cell \
    outside the mask
    """

  package static let origin: String? = """
    Its authors compute it from the HiResCAM map of the predicted class, and add it to the mean squared error \
    (Callanan et al., 2022). \(SafeRatio.explanation)
    """

  package init() {}

  package func perSample(map: Tensor, outside: Tensor) -> Tensor {
    let (map, outside) = flattened(map, outside)
    return SafeRatio.of(
      (relu(map) * outside).mean(axes: [1]), over: map.maximumOfRows(), worst: outside.mean(axes: [1]), map: map,
      outside: outside)
  }
}

/// The fraction of the positive map that is outside the mask: the energy pointing game (Wang et al., 2020) as a loss
/// (Rao et al., 2023).
package struct EnergyLoss: HeatmapLoss {
  package static let name = "energy"
  package static let defaultWeight = 10.0
  package static let needsUniformLastLayer = true
  package static let title = "energy loss"

  package static let reference: String? =
    "Rao, S., Böhle, M., Parchami-Araghi, A., Schiele, B. (2023). Studying how to efficiently and effectively "
    + "guide models with explanations. ICCV."

  package static let definition = "the fraction of the map’s positive part outside the mask"

  package static let origin: String? = """
    It is the energy pointing game (Wang et al., 2020) as a loss (Rao et al., 2023). \(SafeRatio.explanation)
    """

  package init() {}

  package func perSample(map: Tensor, outside: Tensor) -> Tensor {
    let (map, outside) = flattened(map, outside)
    let positive = relu(map)
    return SafeRatio.of(
      (positive * outside).sum(axes: [1]), over: positive.sum(axes: [1]),
      worst: Tensor(repeating: 1, [map.shape[0]]), map: map, outside: outside)
  }
}

/// The mean over cells of |h - M|, with h = max(R, 0) / max(R) for the map R, and M the fraction of a cell inside the
/// mask: equation 3 of Rao et al. (2023), who credit it to Gao et al. (2022).
package struct L1Loss: HeatmapLoss {
  package static let name = "l1"
  package static let defaultWeight = 10.0
  package static let needsUniformLastLayer = true
  package static let title = "L1 loss"

  package static let reference: String? = """
    Gao, Y., Sun, T. S., Zhao, L., Hong, S. R. (2022). Aligning eyes between humans and deep neural network through \
    interactive attention alignment. Proceedings of the ACM on Human-Computer Interaction 6, CSCW2.
    """

  package static let definition =
    "the mean over all cells of the absolute difference between the map’s positive part, divided by the map’s "
    + "maximum, and the fraction of the cell inside the mask"

  package static let origin: String? = """
    The loss (Gao et al., 2022) has the form of a later comparison (Rao et al., 2023). \(SafeRatio.explanation)
    """

  package init() {}

  package func perSample(map: Tensor, outside: Tensor) -> Tensor {
    let (map, outside) = flattened(map, outside)
    let inside = 1 - outside
    let maximum = map.maximumOfRows()
    // (h - M) max(R); its magnitude is the numerator of the loss, and max(R) the denominator.
    let difference = relu(map) - inside * maximum.reshaped([map.shape[0], 1])
    // The largest possible |h - M| of a cell is the larger of `inside` and `outside`.
    let worst = inside + relu(outside - inside)
    let numerator = abs(difference).mean(axes: [1])
    return SafeRatio.of(numerator, over: maximum, worst: worst.mean(axes: [1]), map: map, outside: outside)
  }
}

/// 1 - 2 sum(h M) / (sum(h) + sum(M)), with h and M as in `L1Loss`: one minus the Dice overlap (Dice, 1945; Milletari
/// et al., 2016, as a loss).
package struct DiceLoss: HeatmapLoss {
  package static let name = "dice"
  package static let needsUniformLastLayer = true
  package static let title = "Dice loss"

  package static let reference: String? = """
    Milletari, F., Navab, N., Ahmadi, S.-A. (2016). V-Net: Fully convolutional neural networks for volumetric medical \
    image segmentation. 3DV, 565–571.
    """

  package static let definition =
    "one minus the Dice overlap of the mask and the map’s positive part, divided by the map’s maximum"

  package static let origin: String? = """
    It is a loss for segmentation (Milletari et al., 2016), here without the squares in its denominator. Its use for \
    heatmaps follows a suggestion (Callanan et al., 2022). \(SafeRatio.explanation)
    """

  package init() {}

  package func perSample(map: Tensor, outside: Tensor) -> Tensor {
    let (map, outside) = flattened(map, outside)
    let positive = relu(map)
    let inside = 1 - outside
    let maximum = map.maximumOfRows()
    // The loss is (sum(h (1 - M)) + sum((1 - h) M)) / (sum(h) + sum(M)). Both its parts are multiplied by max(R) here.
    let numerator = (positive * outside + (maximum.reshaped([map.shape[0], 1]) - positive) * inside).sum(axes: [1])
    let denominator = positive.sum(axes: [1]) + maximum * inside.sum(axes: [1])
    let worst = Tensor(repeating: 1, [map.shape[0]])
    return SafeRatio.of(numerator, over: denominator, worst: worst, map: map, outside: outside)
  }
}

/// Ratios whose denominator, the maximum or the sum of a map, can vanish, since a map can have no positive value.
enum SafeRatio {
  /// The rule in words, since it is an addition to the published losses.
  static let explanation = """
    In heatsweep, a map without a positive value has the maximum loss, plus a term that raises it inside the mask.
    """

  /// Denominators up to this value count as zero. The denominators of trained networks are far larger, and 1/x
  /// overflows only for far smaller ones.
  static let minDenominator: Float = 1e-8

  /// Returns numerator / denominator where the denominator is above `minDenominator`, otherwise `worst`, plus the
  /// amount by which the map's mean inside the mask is below zero, so that training leads to a positive value there.
  static func of(_ numerator: Tensor, over denominator: Tensor, worst: Tensor, map: Tensor, outside: Tensor) -> Tensor {
    of(numerator, over: denominator) { worst - relativeMeanInsideMask(map, outside) }
  }

  /// Returns numerator / denominator where the denominator is above `minDenominator`, otherwise `fallback`.
  static func of(_ numerator: Tensor, over denominator: Tensor, fallback: () -> Tensor) -> Tensor {
    let undefined = 1 - denominator.isBetween(minDenominator, .infinity)
    guard !undefined.isKnownToBeZero else { return numerator / denominator }
    let defined = 1 - undefined
    // Undefined maps give 0 / 1, since 0 / 0 would make the sum below NaN.
    let ratio = numerator * defined / (denominator * defined + undefined)
    return ratio + undefined * fallback()
  }

  /// The mean of the map inside the mask, relative to the map's mean magnitude, which is a constant.
  static func relativeMeanInsideMask(_ map: Tensor, _ outside: Tensor) -> Tensor {
    let meanMagnitude = abs(map.detached).mean(axes: [1])
    return (map * (1 - outside)).mean(axes: [1]) / (meanMagnitude + 1e-6)
  }
}
