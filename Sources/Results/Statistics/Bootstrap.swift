import Randomness

package struct Resampling: Codable, Sendable, Equatable {
  package var count: Int
  package var confidence: Double

  /// The seed of the resampling. The same seed gives the same interval on every machine.
  package var seed: UInt64

  package init(count: Int = 10_000, confidence: Double = 0.95, seed: UInt64 = 0) {
    self.count = count
    self.confidence = confidence
    self.seed = seed
  }
}

/// Estimates the median with its bootstrap interval.
package func bootstrapMedian(_ sample: [Double], _ resampling: Resampling = Resampling()) throws -> Estimate {
  try bootstrap(sample, resampling) { $0.median }
}

/// A sample as the number of times that it has each value of another one. Its median needs no sorting, which would take
/// most of the time of a report on thousands of models.
package struct Resample {
  /// The values of the other sample, in ascending order.
  package let values: [Double]

  package fileprivate(set) var counts: [Int]

  /// The sum of `counts`.
  package fileprivate(set) var size: Int

  fileprivate var median: Double {
    var rank = 0
    var total = counts[0]

    func value(at position: Int) -> Double {
      while total <= position {
        rank += 1
        total += counts[rank]
      }
      return values[rank]
    }

    return quantile(sorted: [value(at: (size - 1) / 2), value(at: size / 2)], 0.5)
  }
}

/// Estimates a statistic with its bias-corrected and accelerated (BCa) bootstrap interval (Efron, Journal of the
/// American Statistical Association 82, 1987).
/// - Parameter statistic: finite for any values of the sample.
package func bootstrap(_ sample: [Double], _ resampling: Resampling, statistic: (Resample) -> Double) throws -> Estimate
{
  try requireFiniteNumbers(sample, atLeast: 2, called: "sample")
  guard resampling.count > 0 else {
    throw StatisticsError("resamples", .unexpected(expected: "a count above 0", found: "\(resampling.count)"))
  }
  try requireFraction(resampling.confidence, called: "confidence")
  let order = sample.indices.sorted { sample[$0] < sample[$1] }
  let ranks = order.indices.sorted { order[$0] < order[$1] }
  let whole = Resample(values: order.map { sample[$0] }, counts: order.map { _ in 1 }, size: sample.count)
  var random = SplitMix64(seed: resampling.seed)
  let distribution = (0..<resampling.count).map { _ in
    let counts = countRanks(ranks, using: &random)
    return statistic(Resample(values: whole.values, counts: counts, size: sample.count))
  }
  // The jackknife computes the statistic without the first value, without the second, and so on.
  let jackknife = ranks.map { rank in
    var others = whole
    others.counts[rank] = 0
    others.size -= 1
    return statistic(others)
  }
  let value = statistic(whole)
  return Estimate(value: value, interval: interval(value, distribution, jackknife, confidence: resampling.confidence))
}

/// Samples as many of the ranks as there are, with replacement, and returns how often each one was taken.
private func countRanks(_ ranks: [Int], using random: inout SplitMix64) -> [Int] {
  var counts = [Int](repeating: 0, count: ranks.count)
  for _ in ranks.indices {
    counts[ranks[random.index(below: ranks.count)]] += 1
  }
  return counts
}

/// BCa interval (equations as in Efron and Tibshirani, An Introduction to the Bootstrap, 14.3): quantiles of
/// `distribution` at the levels Phi(z0 + (z0 + z) / (1 - a (z0 + z))), where z0 is the bias correction, a the
/// acceleration, and z the normal quantile at (1 - confidence) / 2 or, for the upper end, (1 + confidence) / 2.
/// - Returns: `nil` if all resamples lie on the same side of the estimate, if leaving out single values changes
///   nothing, as for constant samples, or if the acceleration is too large for the correction to have a solution.
private func interval(
  _ estimate: Double, _ distribution: [Double], _ jackknife: [Double], confidence: Double
) -> ConfidenceInterval? {
  let sorted = distribution.sorted()
  // Ties count one half.
  let doubledCountBelow = sorted.count { $0 < estimate } + sorted.count { $0 <= estimate }
  let bias = NormalDistribution.quantile(Double(doubledCountBelow) / Double(2 * sorted.count))
  guard bias.isFinite, let acceleration = acceleration(jackknife) else { return nil }
  let z = -NormalDistribution.quantile((1 - confidence) / 2)
  let lowerDenominator = 1 - acceleration * (bias - z)
  let upperDenominator = 1 - acceleration * (bias + z)
  guard lowerDenominator > 0, upperDenominator > 0 else { return nil }

  func end(_ numerator: Double, _ denominator: Double) -> Double {
    quantile(sorted: sorted, NormalDistribution.upperTail(-(bias + numerator / denominator)))
  }

  return ConfidenceInterval(
    lower: end(bias - z, lowerDenominator), upper: end(bias + z, upperDenominator), confidence: confidence)
}

/// Rate of change of the standard error with the statistic: one sixth of the skewness of the influence values U,
/// sum(U^3) / (6 sum(U^2)^(3/2)). U is proportional to the difference between the mean of the jackknife values and one
/// of them. `nil` if all U are 0.
private func acceleration(_ jackknife: [Double]) -> Double? {
  let values = scaled(jackknife, byPowerOfTwo: -binaryExponent(ofLargest: jackknife))
  let fraction = Double(values.count - 1) / Double(values.count)
  let mean = meanOfScaled(values)
  let influences = values.map { (mean - $0) * fraction }
  // The influences are normalized so that their cubes neither overflow nor vanish; the ratio doesn't depend on the
  // scale.
  let largest = influences.reduce(0) { max($0, abs($1)) }
  guard largest > 0 else { return nil }
  let relative = influences.map { $0 / largest }
  let cubes = relative.reduce(0) { $0 + $1 * $1 * $1 }
  let squares = relative.reduce(0) { $0 + $1 * $1 }
  return cubes / (6 * squares * squares.squareRoot())
}
