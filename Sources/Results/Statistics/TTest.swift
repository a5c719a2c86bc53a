/// A two-sided t test, and the 95 % interval that agrees with it.
struct TTest {
  private let degreesOfFreedom: Int
  private let criticalValue: Double

  init(degreesOfFreedom: Int) {
    self.degreesOfFreedom = min(max(degreesOfFreedom, 1), maxDegreesOfFreedom)
    criticalValue = studentTQuantile(upperTail: 0.025, degreesOfFreedom: self.degreesOfFreedom)
  }

  func p(of difference: Double, variance: Double) -> Double {
    // The limit keeps t finite if all models agree exactly.
    let t = min(abs(difference) / max(variance.squareRoot(), .leastNormalMagnitude), 1e9)
    return max(1 - studentTCentralProbability(t, degreesOfFreedom: degreesOfFreedom), .ulpOfOne)
  }

  /// - Parameter range: the values that the two terms of the difference can have.
  func interval(of difference: Double, variance: Double, range: ClosedRange<Double>) -> ConfidenceInterval {
    let halfWidth = criticalValue * variance.squareRoot()
    let limit = max(range.upperBound - range.lowerBound, abs(difference))
    return ConfidenceInterval(
      lower: max(difference - halfWidth, -limit), upper: min(difference + halfWidth, limit), confidence: 0.95)
  }

  /// Returns the variance that gives the interval a half-width.
  func variance(halfWidth: Double) -> Double {
    halfWidth * halfWidth / (criticalValue * criticalValue)
  }
}
