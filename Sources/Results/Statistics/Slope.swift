import Foundation

/// The least-squares slope of y on x within strata, for observations that may be correlated within clusters.
package struct Slope: Sendable {
  package let value: Double
  private var standardError: Double
  let degreesOfFreedom: Int

  /// The effective number of clusters that a slope needs. A few clusters with a rare x count as about that many.
  private static let minClusterCount = 3.5

  /// Fits the slope. All arguments have an element per observation, and those whose x is not finite are left out.
  ///
  /// The variance is the largest of three, since each is too small in some cases: the cluster-robust one (Bell and
  /// McCaffrey, Survey Methodology 28, 2002), that of independent observations, and the change if one more cluster
  /// showed no slope.
  /// - Returns: `nil` if x varies in too few clusters.
  package init?(x: [Double], y: [Double], strata: [Int], clusters: [Int]) {
    var rows: [(x: Double, y: Double, cluster: Int, inflation: Double)] = []
    let groups = Dictionary(grouping: x.indices.filter { x[$0].isFinite }) { strata[$0] }.valuesInKeyOrder
      .filter { members in members.contains { x[$0] != x[members[0]] } }
    for members in groups {
      let means = [x, y].map { values in members.reduce(0) { $0 + values[$1] } / Double(members.count) }
      // The mean of a stratum takes up a part of each of its clusters.
      let count = Double(Set(members.map { clusters[$0] }).count)
      let inflation = count > 1 ? (count / (count - 1)).squareRoot() : 1
      rows += members.map { (x[$0] - means[0], y[$0] - means[1], clusters[$0], inflation) }
    }
    let squares = rows.reduce(0) { $0 + $1.x * $1.x }
    let slope = rows.reduce(0) { $0 + $1.x * $1.y } / squares
    var byCluster: [Int: (x: Double, leverage: Double, influence: Double)] = [:]
    var residuals = 0.0
    for row in rows {
      let residual = row.y - slope * row.x
      byCluster[row.cluster, default: (0, 0, 0)].x += row.x
      byCluster[row.cluster, default: (0, 0, 0)].leverage += row.x * row.x / squares
      byCluster[row.cluster, default: (0, 0, 0)].influence += row.x * residual * row.inflation / squares
      residuals += residual * residual
    }
    let sums = byCluster.valuesInKeyOrder
    // The observations of a large cluster may all err alike, so that it dominates the variance.
    let weights = sums.map { max($0.leverage, $0.x * $0.x / squares) }
    let count = pow(weights.reduce(0, +), 2) / weights.reduce(0) { $0 + $1 * $1 }
    let residualCount = rows.count - groups.count - 1
    guard slope.isFinite, count >= Self.minClusterCount, residualCount > 0 else { return nil }
    let robust = sums.reduce(0) { $0 + $1.influence * $1.influence / max(1 - $1.leverage, .ulpOfOne) }
    value = slope
    standardError = max(robust, residuals / Double(residualCount) / squares, pow(slope / count, 2)).squareRoot()
    degreesOfFreedom = min(Int(count.rounded()) - 1, residualCount, maxDegreesOfFreedom)
  }

  /// Creates a slope that is known as an estimate with a normal 95 % interval.
  package init(_ value: Double, halfWidth: Double) {
    self.value = value
    degreesOfFreedom = maxDegreesOfFreedom
    standardError = halfWidth / studentTQuantile(upperTail: significanceLevel / 2, degreesOfFreedom: degreesOfFreedom)
  }

  /// Returns this slope, but no more significant than another one that is at least as large.
  package func confirmed(by other: Slope) -> Slope {
    var slope = self
    if value > 0, other.t > 0 { slope.standardError = max(standardError, value / other.t) }
    return slope
  }

  /// The value in standard errors.
  package var t: Double { standardError > 0 ? value / standardError : 0 }

  /// The two-sided p-value.
  package var p: Double { max(1 - studentTCentralProbability(abs(t), degreesOfFreedom: degreesOfFreedom), 0) }

  /// The lower end of the 95 % interval.
  package var lowerBound: Double { value - halfWidth }

  /// The value that the slope will exceed with a probability of 5 % once its sample is three times as large.
  package var predictedUpperBound: Double {
    let quantile = studentTQuantile(upperTail: significanceLevel, degreesOfFreedom: degreesOfFreedom)
    return value + quantile * standardError * (2.0 / 3).squareRoot()
  }

  private var halfWidth: Double {
    standardError * studentTQuantile(upperTail: significanceLevel / 2, degreesOfFreedom: degreesOfFreedom)
  }

  /// Returns `factor * value / divisor.value` with Fieller's 95 % interval (Journal of the Royal Statistical Society B
  /// 16, 1954); `nil` unless the divisor is significantly above 0.
  package func times(_ factor: Double, over divisor: Slope) -> Estimate? {
    let (a, da) = (factor * value, factor * halfWidth)
    let (b, db) = (divisor.value, divisor.halfWidth)
    guard b > db else { return nil }
    let scale = b * b - db * db
    let root = (a * a * db * db + da * da * scale).squareRoot()
    let interval = ConfidenceInterval(
      lower: (a * b - root) / scale, upper: (a * b + root) / scale, confidence: 1 - significanceLevel)
    return root.isFinite ? Estimate(value: a / b, interval: interval) : nil
  }
}
