package struct RateInterval: Codable, Sendable, Equatable {
  /// Number of trials with the event, and number of trials.
  package var count: Int

  package var total: Int
  package var rate: Double

  /// The confidence interval of the rate. It is within 0...1 and never a single point: 0 of 10 doesn't prove that the
  /// event is impossible.
  package var interval: ConfidenceInterval

  package var estimate: Estimate { Estimate(value: rate, interval: interval) }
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
