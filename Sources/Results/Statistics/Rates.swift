package struct RateInterval: Codable, Sendable, Equatable {
  /// Number of trials with the event, and number of trials.
  package var count: Int

  package var total: Int
  package var rate: Double

  /// The confidence interval of the rate. It is within 0...1 and never a single point: 0 of 10 doesn't prove that the
  /// event is impossible.
  package var interval: ConfidenceInterval
}

/// Estimates the rate of an event with the score interval: all rates r for which |rate - r| <= z sqrt(r (1 - r) /
/// total), where z is the normal quantile (Wilson, Journal of the American Statistical Association 22, 1927).
package func rateInterval(_ count: Int, of total: Int, confidence: Double = 0.95) throws -> RateInterval {
  guard total > 0 else { throw StatisticsError("trials", .tooFew(needed: 1, found: total)) }
  guard (0...total).contains(count) else {
    throw StatisticsError("events", .unexpected(expected: "a count from 0 to \(total)", found: "\(count)"))
  }
  try requireFraction(confidence, called: "confidence")
  let rate = Double(count) / Double(total)
  return RateInterval(
    count: count, total: total, rate: rate,
    interval: wilsonInterval(rate, observations: Double(total), confidence: confidence))
}

/// Wilson's score interval of a rate, for a number of observations that need not be an integer.
package func wilsonInterval(_ rate: Double, observations n: Double, confidence: Double = 0.95) -> ConfidenceInterval {
  let z = -NormalDistribution.quantile((1 - confidence) / 2)
  let center = (rate + z * z / (2 * n)) / (1 + z * z / n)
  let halfWidth = z * (rate * (1 - rate) / n + z * z / (4 * n * n)).squareRoot() / (1 + z * z / n)
  // If no trial or every trial had the event, one end is exactly 0 or 1, without a rounding error.
  return ConfidenceInterval(
    lower: rate == 0 ? 0 : max(center - halfWidth, 0), upper: rate == 1 ? 1 : min(center + halfWidth, 1),
    confidence: confidence)
}

package struct RateDifference: Codable, Sendable, Equatable {
  /// The first rate minus the second rate.
  package var difference: Double

  package var interval: ConfidenceInterval
}

/// Compares two independent rates (method 10 of Newcombe, Statistics in Medicine 17, 1998).
///
/// The lower end of the interval is the difference minus sqrt(x^2 + y^2). Here x is the distance from the first rate to
/// the lower end of its Wilson interval, and y is the distance from the second rate to the upper end of its interval.
package func rateDifference(_ a: RateInterval, _ b: RateInterval) throws -> RateDifference {
  guard a.interval.confidence == b.interval.confidence else {
    throw StatisticsError(
      "rates",
      .unexpected(
        expected: "intervals of the same confidence", found: "\(a.interval.confidence) and \(b.interval.confidence)"))
  }

  func root(_ x: Double, _ y: Double) -> Double {
    (x * x + y * y).squareRoot()
  }

  let difference = a.rate - b.rate
  let below = root(a.rate - a.interval.lower, b.interval.upper - b.rate)
  let above = root(a.interval.upper - a.rate, b.rate - b.interval.lower)
  return RateDifference(
    difference: difference,
    interval: ConfidenceInterval(
      lower: difference - below, upper: difference + above, confidence: a.interval.confidence))
}
