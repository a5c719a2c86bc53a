public struct ConfidenceInterval: Codable, Sendable, Equatable {
  public var lower: Double
  public var upper: Double

  /// Confidence level: 0.95 for 95 %.
  public var confidence: Double

  public init(lower: Double, upper: Double, confidence: Double) {
    self.lower = lower
    self.upper = upper
    self.confidence = confidence
  }
}

/// An estimate with its confidence interval.
public struct Estimate: Codable, Sendable, Equatable {
  public var value: Double

  /// `nil` if the sample is too small or too uniform for an interval.
  public var interval: ConfidenceInterval?

  public init(value: Double, interval: ConfidenceInterval? = nil) {
    self.value = value
    self.interval = interval
  }
}
