/// The result of the two-sided Mann-Whitney U test.
package struct MannWhitney: Codable, Sendable, Equatable {
  /// Number of pairs in which the first sample's value is higher, ties counting one half.
  package var u: Double

  /// Probability of a U at least this far from its mean if both samples have the same distribution.
  package var p: Double
}

/// Mann-Whitney U test, two-sided: whether one of two independent samples tends to be higher, without assumptions about
/// their distributions (Mann and Whitney, Annals of Mathematical Statistics 18, 1947).
///
/// By SciPy's rule, the p-value is exact if the smaller sample has at most 8 values and there are no ties. Otherwise,
/// it comes from the normal approximation with tie and continuity correction.
package func mannWhitney(_ a: [Double], _ b: [Double]) throws -> MannWhitney {
  try requireNumbers(a, called: SampleName.first)
  try requireNumbers(b, called: SampleName.second)
  let pooled = Midranks(a + b)
  let u = pooled.ranks.prefix(a.count).reduce(0, +) - Double(a.count * (a.count + 1)) / 2
  let sizes = (smaller: min(a.count, b.count), larger: max(a.count, b.count))
  let pairs = Double(sizes.smaller) * Double(sizes.larger)
  // The U statistics of the two samples add up to the number of pairs, and give the same two-sided p-value.
  let smallerU = min(u, pairs - u)
  if sizes.smaller <= 8, pooled.tieTerm == 0 {
    let tail = mannWhitneyLowerTail(upTo: Int(smallerU), smaller: sizes.smaller, larger: sizes.larger)
    return MannWhitney(u: u, p: min(2 * tail, 1))
  }
  let count = Double(sizes.smaller + sizes.larger)
  let variance = pairs / 12 * (count + 1 - pooled.tieTerm / (count * (count - 1)))
  // The 0.5 is the continuity correction.
  let distance = pairs / 2 - smallerU - 0.5
  let p = distance > 0 ? min(2 * NormalDistribution.upperTail(distance / variance.squareRoot()), 1) : 1
  return MannWhitney(u: u, p: p)
}

/// Returns the p-value of the two-sided Wilcoxon signed-rank test: whether differences of matched pairs are centered at
/// 0 (Wilcoxon, Biometrics Bulletin 1, 1945).
///
/// Zeros are dropped, as Wilcoxon did. By SciPy's rule, the p-value is exact for up to 50 differences without zeros and
/// ties, and for up to 13 differences otherwise. If all differences are 0, it is 1. Infinite differences have the
/// highest ranks.
/// - Parameter differences: see `pairedDifferences(_:)`.
package func wilcoxonSignedRank(_ differences: [Double]) throws -> Double {
  try requireNumbers(differences, called: SampleName.differences)
  let nonzero = differences.filter { $0 != 0 }
  guard !nonzero.isEmpty else { return 1 }
  let midranks = Midranks(nonzero.map(abs))
  let positiveRankSum = zip(nonzero, midranks.ranks).filter { $0.0 > 0 }.map(\.1).reduce(0, +)
  let n = Double(nonzero.count)
  let totalRankSum = n * (n + 1) / 2
  let statistic = min(positiveRankSum, totalRankSum - positiveRankSum)

  let hasNoZerosOrTies = nonzero.count == differences.count && midranks.tieTerm == 0
  if differences.count <= (hasNoZerosOrTies ? 50 : 13) {
    let doubledRanks = midranks.ranks.map { Int(2 * $0) }
    return min(2 * signedRankLowerTail(upTo: Int(2 * statistic), doubledRanks: doubledRanks), 1)
  }
  // The normal approximation corrects for ties and, like SciPy's default, has no continuity correction.
  let variance = (n * (n + 1) * (2 * n + 1) - midranks.tieTerm / 2) / 24
  return min(2 * NormalDistribution.upperTail((totalRankSum / 2 - statistic) / variance.squareRoot()), 1)
}
