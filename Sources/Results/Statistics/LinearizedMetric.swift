/// The value of a metric, and its derivative with respect to the weight of each observation, called its influence.
///
/// The influences determine the variance of the metric (Taylor linearization; Deville, Survey Methodology 25, 1999).
/// For the AUROC of two classes, this is the variance of DeLong et al. (Biometrics 44, 1988).
package struct LinearizedMetric: Sendable {
  package var value: Double

  /// Each observation's influence on the value. If the array is shorter than the number of observations, the missing
  /// influences are 0.
  package var influences: [Double]

  /// The weight that each observation has in the value. For example, in a sensitivity with 12 ill patients, each ill
  /// patient has the weight 1 / 12 and each healthy patient 0. The weights add up to 1. The array is empty if the
  /// individual observations are unknown.
  package private(set) var weights: [Double]

  package init(value: Double, influences: [Double] = [], weights: [Double] = []) {
    self.value = value
    self.influences = influences
    self.weights = weights
  }

  /// Creates the mean of the observations. With strata, such as classes, it is the unweighted mean of the strata's
  /// means. Influences are deviations from the overall mean, and not from a stratum's mean; see `collapsed(_:)`.
  /// - Parameters:
  ///   - observations: the value of each observation, or `nil` to leave the observation out.
  ///   - strata: the stratum index of each observation, from 0.
  /// - Returns: `nil` if no observation counts.
  package init?(meanOf observations: [Double?], strata: [Int]? = nil) {
    var totals = [(sum: Double, count: Double)](repeating: (0, 0), count: (strata?.max() ?? 0) + 1)
    for (index, observation) in observations.enumerated() {
      guard let observation else { continue }
      let stratum = strata?[index] ?? 0
      totals[stratum].sum += observation
      totals[stratum].count += 1
    }
    let used = totals.filter { $0.count > 0 }
    guard let size = used.first?.count else { return nil }
    let stratumCount = Double(used.count)
    // Strata of equal size give exactly the plain mean, so that rounding breaks no tie between two models.
    let mean =
      used.allSatisfy { $0.count == size }
      ? used.reduce(0) { $0 + $1.sum } / (size * stratumCount)
      : used.reduce(0) { $0 + $1.sum / $1.count } / stratumCount
    let weights: [Double] = observations.indices.map { [totals] index in
      observations[index] == nil ? 0 : 1 / (totals[strata?[index] ?? 0].count * stratumCount)
    }
    self.init(value: mean, influences: zip(observations, weights).map { (($0 ?? mean) - mean) * $1 }, weights: weights)
  }

  /// Returns the metric with its influences and weights summed within each cluster, such as a patient. The result has
  /// one influence and one weight per cluster instead of per observation.
  /// - Parameter clusters: the cluster index of each observation, from 0.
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

  /// Takes one metric per stratum, such as a class or a fold, and returns the same metrics with recentered influences.
  /// The new influences measure deviations from the mean of all strata, instead of from the stratum's own mean.
  ///
  /// Without this, a stratum with a single patient would seem to add no uncertainty, since that patient never deviates
  /// from the stratum's mean. This is the method of collapsed strata (Wolter, Introduction to Variance Estimation,
  /// 2007). It overestimates the variance to the extent that the strata's true means differ.
  static func collapsed(_ strata: [LinearizedMetric]) -> [LinearizedMetric] {
    let mean = strata.reduce(0) { $0 + $1.value } / Double(strata.count)
    return strata.map { stratum in
      var centered = stratum
      centered.influences.add(stratum.weights, times: stratum.value - mean)
      return centered
    }
  }

  /// Returns this metric minus another metric of the same observations. The result's weights are the mean of both
  /// metrics' weights.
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

  /// The estimated sampling variance of the value: the sum of the squared influences.
  var variance: Double { influences.reduce(0) { $0 + $1 * $1 } }

  /// Returns the mean of several metrics, such as one per model, fold or label; `nil` if there are none. The metrics
  /// are treated as strata; see `collapsed(_:)`. Index `i` must refer to the same observation in all metrics.
  package static func mean(_ metrics: [LinearizedMetric]) -> LinearizedMetric? {
    guard metrics.count > 1 else { return metrics.first }
    let count = Double(metrics.count)
    var mean = LinearizedMetric(value: metrics.reduce(0) { $0 + $1.value } / count)
    guard metrics.allSatisfy({ !$0.weights.isEmpty }) else { return mean }
    for metric in collapsed(metrics) {
      mean.influences.add(metric.influences, times: 1 / count)
      mean.weights.add(metric.weights, times: 1 / count)
    }
    return mean
  }

  /// Returns the share of one fold in a mean over the pooled observations of all folds.
  ///
  /// Its value is `value + foldCount * sum(influences)`, with the sum over the fold. The mean of all shares is `value`,
  /// even if some folds have no observation with a weight.
  package func share(of observations: Range<Int>, foldCount: Int) -> LinearizedMetric {
    let own = influences[observations].map { $0 * Double(foldCount) }
    let ownWeights = weights[observations].map { $0 * Double(foldCount) }
    let shift = own.reduce(0, +)
    return LinearizedMetric(
      value: value + shift, influences: zip(own, ownWeights).map { $0 - $1 * shift }, weights: ownWeights)
  }
}

extension [Double] {
  /// Adds `factor * others[i]` to each element `i`. If this array is shorter than `others`, it is first padded with
  /// zeros.
  fileprivate mutating func add(_ others: [Double], times factor: Double) {
    self += repeatElement(0, count: Swift.max(others.count - count, 0))
    for (index, other) in others.enumerated() {
      self[index] += factor * other
    }
  }
}
