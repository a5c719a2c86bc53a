/// The value of a metric, and its derivative with respect to the weight of each observation, called its influence.
///
/// The influences determine the variance of the metric (Taylor linearization; Deville, Survey Methodology 25, 1999).
/// For the AUROC of two classes, this is the variance of DeLong et al. (Biometrics 44, 1988).
package struct LinearizedMetric: Sendable {
  package var value: Double

  /// The influences on the value, one per observation. Missing ones at the end are 0.
  package var influences: [Double]

  /// The weight of each observation in the value, such as 1 / 12 for one of 12 ill patients in a sensitivity, and 0 if
  /// it does not count. The weights add up to 1. The list is empty if the observations are unknown.
  package private(set) var weights: [Double]

  package init(value: Double, influences: [Double] = [], weights: [Double] = []) {
    self.value = value
    self.influences = influences
    self.weights = weights
  }

  /// Creates the mean of the observations or, with strata such as classes, the mean of their means. The strata are
  /// collapsed, as in `collapsed(_:)`.
  /// - Parameters:
  ///   - observations: `nil` for those that do not count.
  ///   - strata: for each observation, the number of its stratum, from 0.
  /// - Returns: `nil` if no observation counts.
  package init?(meanOf observations: [Double?], strata: [Int]? = nil) {
    var totals = [(sum: Double, count: Double)](repeating: (0, 0), count: (strata?.max() ?? 0) + 1)
    for (index, observation) in observations.enumerated() {
      guard let observation else { continue }
      let stratum = strata?[index] ?? 0
      totals[stratum].sum += observation
      totals[stratum].count += 1
    }
    let means = totals.filter { $0.count > 0 }.map { $0.sum / $0.count }
    guard !means.isEmpty else { return nil }
    let stratumCount = Double(means.count)
    let mean = means.reduce(0, +) / stratumCount
    let weights: [Double] = observations.indices.map { [totals] index in
      observations[index] == nil ? 0 : 1 / (totals[strata?[index] ?? 0].count * stratumCount)
    }
    self.init(value: mean, influences: zip(observations, weights).map { (($0 ?? mean) - mean) * $1 }, weights: weights)
  }

  /// Returns the metric with an influence per cluster, such as a patient, instead of per observation.
  /// - Parameter clusters: for each observation, the number of its cluster, from 0.
  package func clustered(by clusters: [Int]) -> LinearizedMetric {
    func sums(of values: [Double]) -> [Double] {
      var sums = [Double](repeating: 0, count: (clusters.max() ?? -1) + 1)
      for (cluster, value) in zip(clusters, values) {
        sums[cluster] += value
      }
      return sums
    }

    return LinearizedMetric(value: value, influences: sums(of: influences), weights: sums(of: weights))
  }

  /// Returns the metrics of some strata, such as classes or folds, with influences that are deviations from the mean of
  /// all strata, instead of from their own.
  ///
  /// The only patient of a stratum does not deviate from its mean, and would seem to add no uncertainty. This is the
  /// method of collapsed strata (Wolter, Introduction to Variance Estimation, 2007). It overestimates the variance by
  /// as much as the strata truly differ.
  static func collapsed(_ strata: [LinearizedMetric]) -> [LinearizedMetric] {
    let mean = strata.reduce(0) { $0 + $1.value } / Double(strata.count)
    return strata.map { stratum in
      var centered = stratum
      centered.influences.add(stratum.weights, times: stratum.value - mean)
      return centered
    }
  }

  /// Returns the difference from a metric of the same observations. Its weights are the mean of both metrics' weights.
  func subtracting(_ other: LinearizedMetric) -> LinearizedMetric {
    var difference = self
    difference.value -= other.value
    difference.influences.add(other.influences, times: -1)
    difference.weights = weights.map { $0 / 2 }
    difference.weights.add(other.weights, times: 0.5)
    return difference
  }

  /// The sum of the squared weights, which is 1 / n for n observations of equal weight. Its reciprocal is the effective
  /// sample size (Kish, Survey Sampling, 1965).
  var squaredWeightSum: Double { weights.reduce(0) { $0 + $1 * $1 } }

  /// The variance of the value over samples of other observations.
  var variance: Double { influences.reduce(0) { $0 + $1 * $1 } }

  /// Returns the mean of some metrics, such as those of several models, folds or labels, as `collapsed(_:)` strata;
  /// `nil` if there are none. The same index must stand for the same observation in all of them.
  package static func mean(_ metrics: [LinearizedMetric]) -> LinearizedMetric? {
    guard !metrics.isEmpty else { return nil }
    let count = Double(metrics.count)
    var mean = LinearizedMetric(value: metrics.reduce(0) { $0 + $1.value } / count)
    guard metrics.allSatisfy({ !$0.weights.isEmpty }) else { return mean }
    for metric in collapsed(metrics) {
      mean.influences.add(metric.influences, times: 1 / count)
      mean.weights.add(metric.weights, times: 1 / count)
    }
    return mean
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

extension [Double] {
  /// Adds a multiple of other numbers. Missing ones at the end are 0.
  fileprivate mutating func add(_ others: [Double], times factor: Double) {
    self += repeatElement(0, count: Swift.max(others.count - count, 0))
    for (index, other) in others.enumerated() {
      self[index] += factor * other
    }
  }
}
