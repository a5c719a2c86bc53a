/// Probability that U is at most `u` for samples of these sizes from one distribution without ties.
///
/// The number of orderings with a given U is a coefficient of the Gaussian binomial, the product of (1 - q^(larger +
/// i)) / (1 - q^i) over i up to `smaller` (Andrews, The Theory of Partitions, chapter 3). Each factor takes two passes
/// over the coefficients, which are stored as probabilities so that no count overflows.
///
/// - Parameter u: at most half of `smaller` x `larger`. Coefficients increase up to there, so no pass loses digits.
func mannWhitneyLowerTail(upTo u: Int, smaller: Int, larger: Int) -> Double {
  var probabilities = [Double](repeating: 0, count: u + 1)
  probabilities[0] = 1
  for i in 1...smaller {
    // This loop divides the polynomial by 1 - q^i.
    for value in stride(from: i, through: u, by: 1) {
      probabilities[value] += probabilities[value - i]
    }
    // This loop multiplies it by 1 - q^(larger + i), in descending order so that each term is read before it changes.
    for value in stride(from: u, through: larger + i, by: -1) {
      probabilities[value] -= probabilities[value - larger - i]
    }
    // The counts are stored divided by the total number of orderings, which has just grown by `(larger + i) / i`.
    let factor = Double(i) / Double(larger + i)
    for value in 0...u {
      probabilities[value] *= factor
    }
  }
  return probabilities.reduce(0, +)
}

/// Null distribution of the Wilcoxon signed-rank statistic: probability that the ranks of the positive differences sum
/// to at most half of `doubledSum` if each sign is equally likely.
///
/// - Parameter doubledRanks: twice the rank of each difference, because mean ranks of ties may end in one half.
func signedRankLowerTail(upTo doubledSum: Int, doubledRanks: [Int]) -> Double {
  guard doubledSum >= 0 else { return 0 }
  var probabilities = [Double](repeating: 0, count: doubledSum + 1)
  probabilities[0] = 1
  for doubledRank in doubledRanks {
    // The loop descends, so that each term is read before it changes.
    for sum in stride(from: doubledSum, through: 0, by: -1) {
      let ifPositive = sum >= doubledRank ? probabilities[sum - doubledRank] : 0
      probabilities[sum] = (probabilities[sum] + ifPositive) / 2
    }
  }
  return probabilities.reduce(0, +)
}
