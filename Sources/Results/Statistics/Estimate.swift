package struct ConfidenceInterval: Codable, Sendable, Hashable {
  package var lower: Double
  package var upper: Double

  /// The confidence level, such as 0.95 for 95 %.
  package var confidence: Double

  package init(lower: Double, upper: Double, confidence: Double) {
    self.lower = lower
    self.upper = upper
    self.confidence = confidence
  }

  /// Whether the ends differ by more than rounding.
  package var hasWidth: Bool { upper - lower > 1e-9 * abs(upper + lower) }
}

/// An estimate with its confidence interval.
package struct Estimate: Codable, Sendable, Hashable {
  package var value: Double

  /// The confidence interval; `nil` if the sample is too small or too uniform for an interval.
  package var interval: ConfidenceInterval?

  package init(value: Double, interval: ConfidenceInterval? = nil) {
    self.value = value
    self.interval = interval
  }
}
