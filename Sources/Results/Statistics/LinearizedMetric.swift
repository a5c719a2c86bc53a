/// The value of a metric, and its derivative with respect to the weight of each observation, called its influence.
///
/// The influences determine the variance of the metric (Taylor linearization; Deville, Survey Methodology 25, 1999).
/// For the AUROC of two classes, this is the variance of DeLong et al. (Biometrics 44, 1988).
package struct LinearizedMetric: Sendable {
  package var value: Double

  /// The influences on the value, one per observation. Missing ones at the end are 0.
  package var influences: [Double]

  package init(value: Double, influences: [Double]) {
    self.value = value
    self.influences = influences
  }

  /// Creates the mean of the observations or, with strata such as classes, the mean of their means.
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
    value = means.reduce(0, +) / stratumCount
    influences = observations.enumerated().map { [totals] index, observation in
      guard let observation else { return 0 }
      let total = totals[strata?[index] ?? 0]
      return (observation - total.sum / total.count) / total.count / stratumCount
    }
  }

  /// Returns the metric with an influence per cluster, such as a patient, instead of per observation.
  /// - Parameter clusters: for each observation, the number of its cluster, from 0.
  package func clustered(by clusters: [Int]) -> LinearizedMetric {
    var sums = [Double](repeating: 0, count: (clusters.max() ?? -1) + 1)
    for (cluster, influence) in zip(clusters, influences) {
      sums[cluster] += influence
    }
    return LinearizedMetric(value: value, influences: sums)
  }

  /// Adds a multiple of a metric of the same observations.
  mutating func add(_ other: LinearizedMetric, times factor: Double = 1) {
    value += factor * other.value
    influences += repeatElement(0, count: max(other.influences.count - influences.count, 0))
    for (index, influence) in other.influences.enumerated() {
      influences[index] += factor * influence
    }
  }

  /// The mean of some metrics of the same observations; `nil` if there are none.
  package static func mean(_ metrics: [LinearizedMetric]) -> LinearizedMetric? {
    guard var sum = metrics.first else { return nil }
    for metric in metrics.dropFirst() {
      sum.add(metric)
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
