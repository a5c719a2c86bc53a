/// Estimates the center of paired differences: the pseudomedian, which is the median of the Walsh averages
/// (d_i + d_j) / 2, i <= j (Hodges and Lehmann, Annals of Mathematical Statistics 34, 1963).
///
/// The interval runs from the k-th smallest to the k-th largest Walsh average, where k is the largest rank with P(W <=
/// k - 1) <= (1 - confidence) / 2 and W is the signed-rank statistic (Tukey, 1949; Hollander and Wolfe, Nonparametric
/// Statistical Methods, chapter 3). The distribution of W is exact for up to 50 differences without zeros and ties, and
/// normal otherwise. The variance of the normal distribution ignores ties, which can only widen the interval.
/// - Parameter differences: see `pairedDifferences(_:)`.
package func hodgesLehmannPaired(_ differences: [Double], confidence: Double = 0.95) throws -> Estimate {
  try requireFiniteNumbers(differences, called: SampleName.differences)
  try requireFraction(confidence, called: "confidence")
  let sorted = equalizingTies(differences).sorted()
  let count = sorted.count
  let averageCount = count * (count + 1) / 2
  let rank: Int
  if count <= 50, !sorted.contains(0), Set(sorted.map(abs)).count == count {
    let doubledRanks = (1...count).map { 2 * $0 }
    rank = criticalRank(of: averageCount, confidence: confidence) {
      signedRankLowerTail(upTo: 2 * $0, doubledRanks: doubledRanks)
    }
  } else {
    let variance = Double(averageCount) * Double(2 * count + 1) / 12
    rank = criticalRank(of: averageCount, confidence: confidence, variance: variance)
  }
  return medianEstimate(count: averageCount, rank: rank, confidence: confidence) { bound in
    // As the first value of a pair increases, fewer second values keep the pair's average at or below `bound`.
    var end = count
    return sorted.indices.reduce(0) { total, firstIndex in
      while end > firstIndex, sorted[firstIndex] / 2 + sorted[end - 1] / 2 > bound {
        end -= 1
      }
      return total + max(end - firstIndex, 0)
    }
  }
}

/// Estimates the shift between two independent samples: the median of all differences between a value of `a` and a
/// value of `b` (Hodges and Lehmann, Annals of Mathematical Statistics 34, 1963).
///
/// The interval runs from the k-th smallest to the k-th largest difference, where k is the largest rank with P(U <= k -
/// 1) <= (1 - confidence) / 2 (Moses, in Walker and Lev, Statistical Inference, 1953). The distribution of U is exact
/// for up to 50 values per sample without ties, and normal otherwise. The variance of the normal distribution ignores
/// ties, which can only widen the interval (Noether, Journal of the American Statistical Association 62, 1967).
package func hodgesLehmannShift(_ a: [Double], _ b: [Double], confidence: Double = 0.95) throws -> Estimate {
  try requireFiniteNumbers(a, called: SampleName.first)
  try requireFiniteNumbers(b, called: SampleName.second)
  try requireFraction(confidence, called: "confidence")
  let values = equalizingTies(a + b)
  let a = values.prefix(a.count).sorted()
  let b = values.dropFirst(a.count).sorted()
  guard (a[a.count - 1] - b[0]).isFinite, (a[0] - b[b.count - 1]).isFinite else {
    throw StatisticsError(SampleName.both, .unexpected(expected: "finite differences", found: "an infinite one"))
  }
  let pairCount = a.count * b.count
  let rank: Int
  if max(a.count, b.count) <= 50, Set(a + b).count == a.count + b.count {
    rank = criticalRank(of: pairCount, confidence: confidence) {
      mannWhitneyLowerTail(upTo: $0, smaller: min(a.count, b.count), larger: max(a.count, b.count))
    }
  } else {
    let variance = Double(pairCount) * Double(a.count + b.count + 1) / 12
    rank = criticalRank(of: pairCount, confidence: confidence, variance: variance)
  }
  return medianEstimate(count: pairCount, rank: rank, confidence: confidence) { bound in
    // Both samples are sorted, so the index of the first value of `b` whose difference is at most `bound` never
    // decreases.
    var partnerIndex = 0
    return a.reduce(0) { count, value in
      while partnerIndex < b.count, value - b[partnerIndex] > bound {
        partnerIndex += 1
      }
      return count + b.count - partnerIndex
    }
  }
}

/// The critical rank: the largest rank k, or 0, with `lowerTail`(k - 1) <= (1 - confidence) / 2.
private func criticalRank(of count: Int, confidence: Double, lowerTail: (Int) -> Double) -> Int {
  // A tail equal to the limit may exceed it by rounding.
  let limit = (1 - confidence) / 2 * (1 + 1e-12)
  var low = 0
  var high = count / 2
  while low < high {
    let middle = (low + high + 1) / 2
    if lowerTail(middle - 1) <= limit {
      low = middle
    } else {
      high = middle - 1
    }
  }
  return low
}

/// The critical rank by the normal approximation, with mean `count` / 2 and continuity correction.
private func criticalRank(of count: Int, confidence: Double, variance: Double) -> Int {
  let distance = -NormalDistribution.quantile((1 - confidence) / 2) * variance.squareRoot()
  return max(Int((Double(count) / 2 + 0.5 - distance).rounded(.down)), 0)
}

/// Returns the median of `count` numbers, with its interval. The numbers (pairwise differences or Walsh averages) are
/// too many to store, and are accessed only through `countNotAbove`.
/// - Parameters:
///   - rank: the interval runs from the `rank`-th smallest to the `rank`-th largest number; 0 if there is no interval.
///   - countNotAbove: returns how many of the numbers are at most a given value.
private func medianEstimate(count: Int, rank: Int, confidence: Double, countNotAbove: (Double) -> Int) -> Estimate {
  let lower = orderStatistic((count + 1) / 2, countNotAbove: countNotAbove)
  let median = count % 2 == 1 ? lower : lower / 2 + orderStatistic(count / 2 + 1, countNotAbove: countNotAbove) / 2
  guard rank > 0 else { return Estimate(value: median) }
  let ends = [rank, count + 1 - rank].map { orderStatistic($0, countNotAbove: countNotAbove) }
  return Estimate(value: median, interval: ConfidenceInterval(lower: ends[0], upper: ends[1], confidence: confidence))
}

/// The `rank`-th smallest of numbers that aren't stored, counted from 1: the smallest value for which `countNotAbove`
/// returns at least `rank`. Bisects the range of finite doubles, which takes at most 64 counts.
private func orderStatistic(_ rank: Int, countNotAbove: (Double) -> Int) -> Double {
  var low = orderedInteger(-.greatestFiniteMagnitude)
  var high = orderedInteger(.greatestFiniteMagnitude)
  while low < high {
    // This is the midpoint, rounded down, in a form that cannot overflow.
    let middle = (low & high) + ((low ^ high) >> 1)
    if countNotAbove(double(middle)) >= rank {
      high = middle
    } else {
      low = middle + 1
    }
  }
  return double(low)
}

/// Integer with the same order as the double; both zeros map to 0.
private func orderedInteger(_ value: Double) -> Int64 {
  let bits = Int64(bitPattern: value.bitPattern)
  return bits < 0 ? Int64.min &- bits : bits
}

private func double(_ ordered: Int64) -> Double {
  Double(bitPattern: UInt64(bitPattern: ordered < 0 ? Int64.min &- ordered : ordered))
}
