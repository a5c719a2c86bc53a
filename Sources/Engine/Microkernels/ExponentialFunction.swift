/// A function that is computed from exponentials. φ and Φ are the density and the cumulative distribution function of
/// the standard normal distribution.
@usableFromInline package enum ExponentialFunction {
  /// The exponential exp(x - offset), to within a few units in the last place. The result is about 1e-38 if x - offset
  /// is below -87, and about 2e38 if it is above 88.
  case exponential(offset: Float)

  /// The sigmoid 1 / (1 + exp(-x)), to within a few units in the last place, or 1e-38 if x < -88.
  case sigmoid

  /// GELU, x Φ(x), with an absolute error of about 1e-7.
  case gelu

  /// The derivative of GELU: Φ(x) + x φ(x).
  case geluDerivative

  /// The product p(x) φ(x) for a polynomial p, whose coefficients are given with the highest power first.
  case normalDensity(polynomial: [Float])
}
