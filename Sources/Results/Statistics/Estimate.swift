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

/// The value of a metric, and its derivative with respect to the weight of each observation, called its influence.
///
/// The influences determine the variance of the metric (Taylor linearization; Deville, Survey Methodology 25, 1999).
/// For the AUROC of two classes, this is the variance of DeLong et al. (Biometrics 44, 1988).
struct LinearizedMetric {
  var value: Double

  /// One per observation.
  var influences: [Double]

  /// The mean of some metrics of the same observations; `nil` if there are none.
  static func mean(_ metrics: [LinearizedMetric]) -> LinearizedMetric? {
    guard var sum = metrics.first else { return nil }
    for metric in metrics.dropFirst() {
      sum.value += metric.value
      for index in sum.influences.indices {
        sum.influences[index] += metric.influences[index]
      }
    }
    let count = Double(metrics.count)
    return LinearizedMetric(value: sum.value / count, influences: sum.influences.map { $0 / count })
  }

  /// The metric with its 95 % interval by the normal approximation, clipped to `range`.
  ///
  /// There is no interval if a class has only one observation, or if the variance is 0. A perfect score, for example,
  /// has no variance, but doesn't prove that the classifier makes no errors.
  /// - Parameter indicesByClass: the observations of each class. The sizes of the classes are regarded as fixed.
  func estimate(indicesByClass: [[Int]], range: ClosedRange<Double>) -> Estimate {
    var variance = 0.0
    for indices in indicesByClass where !indices.isEmpty {
      guard indices.count > 1 else { return Estimate(value: value) }
      let count = Double(indices.count)
      variance += squaredDeviations(ofScaled: indices.map { influences[$0] }) * count / (count - 1)
    }
    guard variance > 0 else { return Estimate(value: value) }
    let halfWidth = -NormalDistribution.quantile((1 - 0.95) / 2) * variance.squareRoot()
    return Estimate(
      value: value,
      interval: ConfidenceInterval(
        lower: max(value - halfWidth, range.lowerBound), upper: min(value + halfWidth, range.upperBound),
        confidence: 0.95))
  }
}
