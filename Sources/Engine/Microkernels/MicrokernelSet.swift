/// The inner loops that take nearly all of a training step's time. They take unsafe pointers, since bounds checks would
/// prevent vectorization. The caller owns the memory and must ensure that it is large enough.
///
/// `MicrokernelSources` implements them once and is compiled for registers of 8 floats (`Microkernels8`) and of 16
/// (`Microkernels16`). Results are identical bit for bit. Channels are always processed in groups of 16, called panels.
///
/// In the formulas of the transforms, A, B and G are the matrices of Winograd's algorithm (Lavin and Gray, 2016, "Fast
/// Algorithms for Convolutional Neural Networks"), and ' denotes the transpose.
@usableFromInline package protocol MicrokernelSet: Sendable {
  /// Computes C = A B, or C += A B.
  static func multiply(_ product: PanelProduct)

  /// Computes C = A B + bias.
  static func multiply(_ product: IntegerProduct)

  /// Computes B' d B, the transform of input windows d, which extend one pixel beyond their tile on every side. Pixels
  /// outside the image are zero.
  static func transformInput(_ tiles: ImageTiles, of image: UnsafePointer<Float>, into target: WinogradMatrices)

  /// Computes A y A' for tiles y of a cotangent, which is the adjoint of `transformOutput`. Pixels outside the image
  /// are zero.
  static func transformCotangent(_ tiles: ImageTiles, of image: UnsafePointer<Float>, into target: WinogradMatrices)

  /// Computes the output pixels A' m A from products m in the Winograd domain.
  static func transformOutput(
    _ tiles: ImageTiles, from source: WinogradMatrices, into image: UnsafeMutablePointer<Float>, _ epilogue: Epilogue)

  /// Computes the output pixels A' m A and applies 2 x 2 max-pooling. The index of each maximum in its window is 0 to
  /// 3.
  static func transformPooledOutput(
    _ tiles: ImageTiles, from source: WinogradMatrices, into values: UnsafeMutablePointer<Float>,
    indices: UnsafeMutablePointer<Float>, _ epilogue: Epilogue)

  /// Computes G g G', the transform of 3 x 3 weights g.
  static func transformWeights(_ weights: WeightPanels, into target: WinogradMatrices)

  /// Computes G' u G, the gradient with respect to the weights, from sums of products u in the Winograd domain. The
  /// gradient is written to `weights`.
  static func transformWeightGradient(_ weights: WeightPanels, from source: WinogradMatrices)

  /// Applies a function to `count` elements of x.
  /// - Parameters:
  ///   - factors: numbers by which the function's values are multiplied, element by element.
  ///   - result: the destination, which may be the memory of x or of the factors.
  static func map(
    _ function: ExponentialFunction, _ x: UnsafePointer<Float>, times factors: UnsafePointer<Float>?,
    into result: UnsafeMutablePointer<Float>, count: Int)
}

/// The number of channels in a panel. They are contiguous floats that fill one or two vector registers.
///
/// It is computed, since other modules see the value of a stored constant only if the whole build is optimized.
@inlinable package var panelWidth: Int { 16 }

/// An operation on a convolution's output while it is still in registers.
@usableFromInline package enum Epilogue {
  case identity

  /// A bias followed by ReLU: max(x + bias, 0), with one bias per channel; NaN stays NaN.
  case biasRelu(UnsafePointer<Float>)
}
