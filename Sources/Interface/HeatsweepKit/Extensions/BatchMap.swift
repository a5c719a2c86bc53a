import Attribution
import Autodiff
import Kernels

/// One kind of map for each image of a batch, and the images' masks at its resolution.
public struct BatchMap {
  let base: MaskedMap

  /// The maps, with the shape that `MapKind` describes. Gradients flow through them to the weights of the network.
  public var values: Tensor { Tensor(base.values) }

  /// The fraction of each element that is outside the mask, from 0 to 1: a constant of the shape of `values`.
  public var outside: Tensor { Tensor(base.outside) }

  /// Divides by a number that is 0 if this map is empty, such as its sum or maximum.
  ///
  /// For images whose divisor is not above 1e-8, the result is about 1, and its gradient makes the map grow inside the
  /// mask. So let the dividend be what is penalized.
  /// - Parameters:
  ///   - dividend: broadcasts with the divisor.
  ///   - divisor: one element per image, as from `Tensor.sumPerImage()`.
  public func ratio(_ dividend: Tensor, _ divisor: Tensor) -> Tensor {
    precondition(
      divisor.base.shape.count == base.values.shape[0],
      "expected a divisor with one element per image, found the shape \(divisor.shape)")
    return Tensor(base.ratio(dividend.base, over: divisor.base))
  }
}
