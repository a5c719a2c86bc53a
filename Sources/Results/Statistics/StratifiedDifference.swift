/// The difference of a rate between exposed and other observations within strata, pooled with the weights of Mantel and
/// Haenszel (Journal of the National Cancer Institute 22, 1959). Observations of a cluster may be correlated.
///
/// Two tests are run, and the p-value is twice the smaller of their p-values (Bonferroni's correction). The first test
/// is exact, and counts each cluster as one observation. It can detect a difference even if one group has only a few
/// patients, such as events in 166 of 167 patients against 1 of 6.
///
/// The second test is a t test, which has more power if patients have many images. It uses the larger of two variance
/// estimates, since each estimate is too small in some cases:
///
/// - The jackknife estimate over the clusters (Bell and McCaffrey, Survey Methodology 28, 2002) is too small if the few
///   exposed clusters happen to have similar outcomes.
/// - The model-based estimate assumes the same correlation between any two observations of a cluster and stratum. It is
///   too small if a cluster's exposed observations are more strongly correlated than its unexposed observations.
///
/// The degrees of freedom are based on the effective number of clusters, which is small if a few large clusters
/// dominate.
package struct StratifiedDifference: Sendable {
  /// The rate among the exposed observations minus the rate among the unexposed observations, from -1 to 1.
  package let value: Double

  /// The two-sided p-value.
  package let p: Double

  private static let minEffectiveClusterCount = 3.0

  /// Sums of exposure and outcome, of their squares and of their product, over a set of observations. Except when the
  /// means of the strata are computed, both variables are first centered on the mean of their stratum.
  private struct Sums {
    var count = 0.0
    var exposure = 0.0
    var outcome = 0.0
    var squaredExposure = 0.0
    var squaredOutcome = 0.0
    var product = 0.0

    mutating func add(exposure: Double, outcome: Double) {
      count += 1
      self.exposure += exposure
      self.outcome += outcome
      squaredExposure += exposure * exposure
      squaredOutcome += outcome * outcome
      product += exposure * outcome
    }
  }

  /// All arguments have an element per observation. Strata and clusters are numbered from 0.
  /// - Parameter outcomes: from 0 to 1.
  /// - Returns: `nil` if no stratum has both exposed and other observations.
  package init?(outcomes: [Double], isExposed: [Bool], strata: [Int], clusters: [Int]) {
    let stratumCount = (strata.max() ?? 0) + 1
    var totals = [Sums](repeating: Sums(), count: stratumCount)
    for index in outcomes.indices {
      totals[strata[index]].add(exposure: isExposed[index] ? 1 : 0, outcome: outcomes[index])
    }
    var byStratum = [Sums](repeating: Sums(), count: stratumCount)
    var byCluster: [Int: Sums] = [:]
    var byCell: [Int: Sums] = [:]
    for index in outcomes.indices {
      let total = totals[strata[index]]
      let exposure = (isExposed[index] ? 1 : 0) - total.exposure / total.count
      let outcome = outcomes[index] - total.outcome / total.count
      byStratum[strata[index]].add(exposure: exposure, outcome: outcome)
      byCluster[clusters[index], default: Sums()].add(exposure: exposure, outcome: outcome)
      byCell[clusters[index] * stratumCount + strata[index], default: Sums()].add(exposure: exposure, outcome: outcome)
    }
    let weight = byStratum.reduce(0) { $0 + $1.squaredExposure }
    guard weight > 0 else { return nil }
    let clusterSums = byCluster.valuesInKeyOrder
    let cells = byCell.sorted { $0.key < $1.key }.map { (stratum: $0.key % stratumCount, sums: $0.value) }
    // Adding 1e-9 keeps the effective count of n equal clusters from being rounded down to n - 1.
    let effectiveCount = weight * weight / clusterSums.reduce(0) { $0 + $1.squaredExposure * $1.squaredExposure } + 1e-9
    let difference = byStratum.reduce(0) { $0 + $1.product } / weight
    let jackknifeVariance = clusterSums.reduce(0.0) { sum, cluster in
      let change = (cluster.product - difference * cluster.squaredExposure) / (weight - cluster.squaredExposure)
      return sum + change * change
    }
    let modelVariance = Self.varianceOfProducts(strata: byStratum, cells: cells) / (weight * weight)
    let standardError = max(jackknifeVariance, modelVariance).squareRoot()
    let degreesOfFreedom = min(Int(effectiveCount) - 1, maxDegreesOfFreedom)
    let t = min(abs(difference) / max(standardError, .leastNormalMagnitude), 1e9)
    let allowsTTest = effectiveCount >= Self.minEffectiveClusterCount
    let approximate = allowsTTest ? 1 - studentTCentralProbability(t, degreesOfFreedom: degreesOfFreedom) : 1
    let exact = FourfoldTable.exactP(of: Self.tables(outcomes, isExposed, strata: strata, clusters: clusters))
    value = difference
    p = min(max(2 * min(exact, approximate), .ulpOfOne), 1)
  }

  /// Returns a 2 x 2 table for each stratum. All exposed observations of a cluster together count as one observation,
  /// and so do all unexposed observations of a cluster.
  private static func tables(_ outcomes: [Double], _ isExposed: [Bool], strata: [Int], clusters: [Int])
    -> [FourfoldTable]
  {
    let parts = zip(clusters, isExposed).map { 2 * $0 + ($1 ? 1 : 0) }
    let sizes = Dictionary(parts.map { ($0, 1.0) }, uniquingKeysWith: +)
    func counts(of members: [Int]) -> (events: Int, total: Int) {
      let total = members.reduce(0) { $0 + 1 / sizes[parts[$1], default: 1] }
      let events = members.reduce(0) { $0 + outcomes[$1] / sizes[parts[$1], default: 1] }
      return total > 0 ? (Int((events / total * total.rounded()).rounded()), Int(total.rounded())) : (0, 0)
    }
    return Dictionary(grouping: strata.indices) { strata[$0] }.valuesInKeyOrder.map { members in
      FourfoldTable(
        exposed: counts(of: members.filter { isExposed[$0] }), others: counts(of: members.filter { !isExposed[$0] }))
    }
  }

  /// Returns the variance of the sum of `exposure * outcome` (both centered) over all observations, under the null
  /// hypothesis that the exposure has no effect.
  /// - Parameter cells: the sums over the observations of each cluster in each stratum.
  private static func varianceOfProducts(strata: [Sums], cells: [(stratum: Int, sums: Sums)]) -> Double {
    // The variance has a lower limit, since a further observation could differ even if all observed outcomes of a
    // stratum are equal.
    let variances = strata.map { max($0.squaredOutcome / max($0.count, 1), 1 / ($0.count + 4)) }
    var covariance = 0.0
    var maxCovariance = 0.0
    var ifIndependent = 0.0
    var ifIdentical = 0.0
    for (stratum, sums) in cells {
      covariance += sums.outcome * sums.outcome - sums.squaredOutcome
      maxCovariance += sums.count * (sums.count - 1) * variances[stratum]
      ifIndependent += sums.squaredExposure * variances[stratum]
      ifIdentical += sums.exposure * sums.exposure * variances[stratum]
    }
    let correlation = maxCovariance > 0 ? min(max(covariance / maxCovariance, 0), 1) : 0
    return (1 - correlation) * ifIndependent + correlation * ifIdentical
  }
}
