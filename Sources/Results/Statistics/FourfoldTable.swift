import Foundation

/// A 2 x 2 contingency table: the numbers of observations with and without an event, among the exposed observations and
/// among the unexposed observations.
package struct FourfoldTable: Sendable {
  private let exposed: (events: Int, total: Int)
  private let others: (events: Int, total: Int)

  package init(exposed: (events: Int, total: Int), others: (events: Int, total: Int)) {
    self.exposed = exposed
    self.others = others
  }

  /// Returns the two-sided p-value of the exact test that the exposure has no effect in any of several strata (Birch,
  /// Journal of the Royal Statistical Society B 26, 1964): twice the smaller tail. For one table, it is Fisher's test.
  package static func exactP(of strata: [FourfoldTable]) -> Double {
    // `distribution[k]` is the probability, under the null hypothesis, that the exposed observations of all strata have
    // `lowest + k` events in total.
    var distribution = [1.0]
    var lowest = 0
    for table in strata {
      let (first, probabilities) = table.nullDistribution
      var sums = [Double](repeating: 0, count: distribution.count + probabilities.count - 1)
      for (index, earlier) in distribution.enumerated() {
        for (offset, probability) in probabilities.enumerated() { sums[index + offset] += earlier * probability }
      }
      distribution = sums
      lowest += first
    }
    let observed = strata.reduce(0) { $0 + $1.exposed.events } - lowest
    let tails = [distribution.prefix(max(observed + 1, 0)), distribution.dropFirst(max(observed, 0))]
    return min(max(2 * (tails.map { $0.reduce(0, +) }.min() ?? 1), .ulpOfOne), 1)
  }

  /// The hypergeometric distribution of the number of events among the exposed observations: `probabilities[k]` is the
  /// probability of `first + k` events. Negligible tails are left out.
  private var nullDistribution: (first: Int, probabilities: [Double]) {
    let events = exposed.events + others.events
    let first = max(events - others.total, 0)
    var logarithms = [0.0]
    for count in first..<min(events, exposed.total) {
      let ratio =
        Double((exposed.total - count) * (events - count)) / Double((count + 1) * (others.total - events + count + 1))
      logarithms.append(logarithms[count - first] + log(ratio))
    }
    let likely = logSoftmax(logarithms).drop { $0 < -50 }.prefix { $0 >= -50 }
    return (first + likely.startIndex, likely.map(exp))
  }
}
