import Foundation

/// The standard normal distribution.
package enum NormalDistribution {
  /// Probability of a value above `z`, with full relative precision far into the tail (p near 1e-300 at z = 37).
  package static func upperTail(_ z: Double) -> Double {
    0.5 * erfc(z / 2.0.squareRoot())
  }

  /// Quantile for 0 < `p` < 1, to about 1e-8 (Beasley and Springer, Algorithm AS 111, Applied Statistics 26, 1977).
  ///
  /// A more accurate quantile would be wrong here: Royston's published weights are defined by this approximation, and
  /// common implementations of the Shapiro-Wilk test use it.
  static func quantileForShapiroWilk(_ p: Double) -> Double {
    let centered = p - 0.5
    if abs(centered) <= 0.42 {
      let square = centered * centered
      let numerator = polynomial([2.50662823884, -18.61500062529, 41.39119773534, -25.44106049637], at: square)
      let denominator = polynomial([1, -8.47351093090, 23.08336743743, -21.06224101826, 3.13082909833], at: square)
      return centered * numerator / denominator
    }
    let tail = (-log(centered > 0 ? 1 - p : p)).squareRoot()
    let numerator = polynomial([-2.78718931138, -2.29796479134, 4.85014127135, 2.32121276858], at: tail)
    let magnitude = numerator / polynomial([1, 3.54388924762, 1.63706781897], at: tail)
    return centered < 0 ? -magnitude : magnitude
  }

  /// Quantile, to about 1e-16 relative (Wichura, Algorithm AS 241, PPND16, Applied Statistics 37, 1988).
  package static func quantile(_ p: Double) -> Double {
    if p == 0 { return -.infinity }
    if p == 1 { return .infinity }
    guard p > 0, p < 1 else { return .nan }
    let centered = p - 0.5
    if abs(centered) <= 0.425 {
      let x = 0.180625 - centered * centered
      return centered * polynomial(centralNumerator, at: x) / polynomial(centralDenominator, at: x)
    }
    let tail = (-log(min(p, 1 - p))).squareRoot()
    let magnitude =
      tail <= 5
      ? polynomial(tailNumerator, at: tail - 1.6) / polynomial(tailDenominator, at: tail - 1.6)
      : polynomial(farNumerator, at: tail - 5) / polynomial(farDenominator, at: tail - 5)
    return centered < 0 ? -magnitude : magnitude
  }

  // Wichura's coefficients, constant term first.
  private static let centralNumerator = [
    3.3871328727963666080, 133.14166789178437745, 1971.5909503065514427, 13731.693765509461125,
    45921.953931549871457, 67265.770927008700853, 33430.575583588128105, 2509.0809287301226727,
  ]

  private static let centralDenominator = [
    1, 42.313330701600911252, 687.18700749205790830, 5394.1960214247511077,
    21213.794301586595867, 39307.895800092710610, 28729.085735721942674, 5226.4952788528545610,
  ]

  private static let tailNumerator = [
    1.42343711074968357734, 4.63033784615654529590, 5.76949722146069140550, 3.64784832476320460504,
    1.27045825245236838258, 0.241780725177450611770, 0.0227238449892691845833, 7.74545014278341407640e-4,
  ]

  private static let tailDenominator = [
    1, 2.05319162663775882187, 1.67638483018380384940, 0.689767334985100004550,
    0.148103976427480074590, 0.0151986665636164571966, 5.47593808499534494600e-4, 1.05075007164441684324e-9,
  ]

  private static let farNumerator = [
    6.65790464350110377720, 5.46378491116411436990, 1.78482653991729133580, 0.296560571828504891230,
    0.0265321895265761230930, 1.24266094738807843860e-3, 2.71155556874348757815e-5, 2.01033439929228813265e-7,
  ]

  private static let farDenominator = [
    1, 0.599832206555887937690, 0.136929880922735805310, 0.0148753612908506148525,
    7.86869131145613259100e-4, 1.84631831751005468180e-5, 1.42151175831644588870e-7, 2.04426310338993978564e-15,
  ]
}

/// Value at `x` of the polynomial with these coefficients, constant term first (Horner's rule).
func polynomial(_ coefficients: [Double], at x: Double) -> Double {
  coefficients.reversed().reduce(0) { $0 * x + $1 }
}

/// The probability that a variable with Student's t distribution is between -t and t: a finite series in the cosine of
/// atan(t / sqrt(v)) (Abramowitz and Stegun, Handbook of Mathematical Functions, 26.7.3 and 26.7.4).
func studentTCentralProbability(_ t: Double, degreesOfFreedom: Int) -> Double {
  let v = Double(degreesOfFreedom)
  let isOdd = !degreesOfFreedom.isMultiple(of: 2)
  let squaredCosine = v / (v + t * t)
  var term = isOdd ? squaredCosine.squareRoot() : 1
  var sum = 0.0
  for k in stride(from: isOdd ? 1 : 0, through: degreesOfFreedom - 2, by: 2) {
    sum += term
    term *= squaredCosine * Double(k + 1) / Double(k + 2)
  }
  let product = t / (v + t * t).squareRoot() * sum
  return isOdd ? 2 / Double.pi * (atan(t / v.squareRoot()) + product) : product
}

/// The value that a variable with Student's t distribution exceeds with probability `tail`, which is below one half
/// (Student, Biometrika 6, 1908).
package func studentTQuantile(upperTail tail: Double, degreesOfFreedom: Int) -> Double {
  func isTooSmall(_ t: Double) -> Bool {
    studentTCentralProbability(t, degreesOfFreedom: degreesOfFreedom) < 1 - 2 * tail
  }

  // The bisection ends when no number is between the bounds.
  var low = 0.0
  var high = 1.0
  while isTooSmall(high) {
    low = high
    high *= 2
  }
  while true {
    let middle = low + (high - low) / 2
    guard low < middle, middle < high else { return middle }
    if isTooSmall(middle) {
      low = middle
    } else {
      high = middle
    }
  }
}
