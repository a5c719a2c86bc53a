import Foundation

package struct ShapiroWilk: Codable, Sendable, Equatable {
  /// The test statistic, which is 1 if the ordered values match those expected of a normal sample.
  package var w: Double

  /// Probability of a W this low or lower if the values are normally distributed.
  package var p: Double
}

/// Shapiro-Wilk test: whether a sample may come from a normal distribution (Shapiro and Wilk, Biometrika 52, 1965;
/// weights and p-value by Royston, Algorithm AS R94, Applied Statistics 44, 1995).
package func shapiroWilk(_ sample: [Double]) throws -> ShapiroWilk {
  let subject = "sample"
  try requireFiniteNumbers(sample, atLeast: 3, called: subject)
  // Royston's approximations were not fitted for larger samples.
  guard sample.count <= 5000 else { throw StatisticsError(subject, .tooMany(limit: 5000, found: sample.count)) }
  let sorted = scaled(sample, byPowerOfTwo: -binaryExponent(ofLargest: sample)).sorted()
  let count = sorted.count
  let middle = sorted[count / 2]
  let range = sorted[count - 1] - sorted[0]
  guard range > 0 else { throw StatisticsError(subject, .constant) }
  // The values are centered first, because small distances from a large mean would lose digits.
  let standardized = sorted.map { ($0 - middle) / range }

  let weights = roystonWeights(count: count)
  var weightedSum = 0.0
  for (index, weight) in weights.enumerated() {
    weightedSum += weight * (standardized[count - 1 - index] - standardized[index])
  }
  let squaredWeights = 2 * weights.reduce(0) { $0 + $1 * $1 }
  let spread = squaredWeights * squaredDeviations(ofScaled: standardized)
  // 1 - W = 1 - weightedSum^2 / spread, computed as a product. For nearly normal samples, a difference would lose
  // digits that the p-value depends on.
  let root = spread.squareRoot()
  let deficit = max((root - weightedSum) * (root + weightedSum) / spread, 0)
  if count == 3 {
    // W is at least 3/4 for three values, but rounding could take it below.
    let w = max(1 - deficit, 0.75)
    return ShapiroWilk(w: w, p: max(1 - 6 / Double.pi * acos(w.squareRoot()), 0))
  }
  return ShapiroWilk(w: 1 - deficit, p: roystonPValue(deficit: deficit, count: count))
}

/// Returns the weights of the largest, second largest, ... value. The smallest values have the same weights, negated.
/// The weights are normalized expected order statistics, of which the outermost one or two are corrected by
/// polynomials.
private func roystonWeights(count: Int) -> [Double] {
  if count == 3 { return [Double(0.5).squareRoot()] }
  var weights = (1...(count / 2)).map { rank in
    -NormalDistribution.quantileForShapiroWilk((Double(rank) - 0.375) / (Double(count) + 0.25))
  }
  let sumOfSquares = 2 * weights.reduce(0) { $0 + $1 * $1 }
  let length = sumOfSquares.squareRoot()
  let x = 1 / Double(count).squareRoot()
  var outermost = [weights[0] / length + polynomial([0, 0.221157, -0.147981, -2.07119, 4.434685, -2.706056], at: x)]
  if count > 5 {
    outermost.append(weights[1] / length + polynomial([0, 0.042981, -0.293762, -1.752461, 5.682633, -3.582633], at: x))
  }
  // The other weights are scaled so that all squares sum to 1.
  let replacedSquares = weights.prefix(outermost.count).reduce(0) { $0 + $1 * $1 }
  let outermostSquares = outermost.reduce(0) { $0 + $1 * $1 }
  let factor = ((sumOfSquares - 2 * replacedSquares) / (1 - 2 * outermostSquares)).squareRoot()
  for index in weights.indices {
    weights[index] = index < outermost.count ? outermost[index] : weights[index] / factor
  }
  return weights
}

/// Returns the p-value for `deficit` = 1 - W. Royston's transformation of the deficit is nearly normal, and polynomials
/// approximate its mean and standard deviation.
private func roystonPValue(deficit: Double, count: Int) -> Double {
  let n = Double(count)
  if count <= 11 {
    // `pole` exceeds log(deficit): for n = 4, W is at least 0.62; from n = 5, the pole is positive.
    let pole = 0.459 * n - 2.273
    let mean = polynomial([0.5440, -0.39978, 0.025054, -0.0006714], at: n)
    let deviation = exp(polynomial([1.3822, -0.77857, 0.062767, -0.0020322], at: n))
    return NormalDistribution.upperTail((-log(pole - log(deficit)) - mean) / deviation)
  }
  let mean = polynomial([-1.5861, -0.31082, -0.083751, 0.0038915], at: log(n))
  let deviation = exp(polynomial([-0.4803, -0.082676, 0.0030302], at: log(n)))
  return NormalDistribution.upperTail((log(deficit) - mean) / deviation)
}
