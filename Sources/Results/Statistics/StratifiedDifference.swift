/// The difference of a rate between exposed and other observations within strata, pooled with the weights of Mantel and
/// Haenszel (Journal of the National Cancer Institute 22, 1959). Observations of a cluster may be correlated.
///
/// The p-value is twice the smaller one of two tests (Bonferroni's correction). The first is exact, and counts each
/// cluster as one observation. It finds a difference that only a few patients show, such as 166 of 167 against 1 of 6.
///
/// The second is a t test, which gains from many images per patient. Its variance is the larger of two, since each is
/// too small in some cases:
///
/// - that of the jackknife over the clusters (Bell and McCaffrey, Survey Methodology 28, 2002), which is too small if
///   the few exposed clusters agree by chance;
/// - that of a model in which all observations of a cluster and stratum have the same correlation, which is too small
///   if the exposed observations of a cluster are more alike than its others.
///
/// The degrees of freedom follow from the effective number of clusters, so that a few large ones count as few.
package struct StratifiedDifference: Sendable {
  /// The rate of the exposed observations minus that of the others, from -1 to 1.
  package let value: Double

  /// The two-sided p-value.
  package let p: Double

  private static let minEffectiveClusterCount = 3.0

  /// The sums over some observations, of the deviations of exposure and outcome from the means of their strata.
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
    // The addition keeps a number of equal clusters from being rounded down.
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

  /// Returns a table for each stratum. The exposed observations of a cluster together count as one, and so do its
  /// others.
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

  /// Returns the variance of the sum of all products if the exposure has no effect.
  /// - Parameter cells: the sums over the observations of each cluster in each stratum.
  private static func varianceOfProducts(strata: [Sums], cells: [(stratum: Int, sums: Sums)]) -> Double {
    // If no outcome of a stratum differs from the others, that of a further observation still may.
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
