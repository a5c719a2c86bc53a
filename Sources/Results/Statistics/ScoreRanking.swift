/// Positive and negative observations in descending order of a score that should be higher for positive ones.
package struct ScoreRanking {
  /// A group of observations that have the same score.
  private struct Tie {
    var positiveCount = 0.0
    var negativeCount = 0.0

    /// The numbers of positive and of negative observations whose score is higher than this group's score.
    var higherPositiveCount = 0.0

    var higherNegativeCount = 0.0
  }

  /// The groups of equal scores, the highest score first.
  private var ties: [Tie] = []

  /// For each observation, the index of its group in `ties`.
  private var tieIndices: [Int]

  private let isPositive: [Bool]
  private let positiveCount: Double
  private let negativeCount: Double

  /// Returns `nil` unless there are both positive and negative observations. The scores must be finite.
  package init?(scores: [Double], isPositive: [Bool]) {
    self.isPositive = isPositive
    positiveCount = Double(isPositive.count { $0 })
    negativeCount = Double(isPositive.count) - positiveCount
    tieIndices = [Int](repeating: 0, count: scores.count)
    guard positiveCount > 0, negativeCount > 0 else { return nil }
    var previousScore: Double?
    for index in scores.indices.sorted(by: { scores[$0] > scores[$1] }) {
      if scores[index] != previousScore {
        let last = ties.last ?? Tie()
        ties.append(
          Tie(
            higherPositiveCount: last.higherPositiveCount + last.positiveCount,
            higherNegativeCount: last.higherNegativeCount + last.negativeCount))
        previousScore = scores[index]
      }
      if isPositive[index] {
        ties[ties.count - 1].positiveCount += 1
      } else {
        ties[ties.count - 1].negativeCount += 1
      }
      tieIndices[index] = ties.count - 1
    }
  }

  /// The area under the receiver operating characteristic curve: the probability that a positive observation has a
  /// higher score than a negative one, ties counting one half.
  package var auroc: LinearizedMetric {
    /// The fraction of negative observations with a lower score, per tie.
    let lowerNegativeFractions = ties.map {
      (negativeCount - $0.higherNegativeCount - $0.negativeCount / 2) / negativeCount
    }
    /// The fraction of positive observations with a higher score, per tie.
    let higherPositiveFractions = ties.map { ($0.higherPositiveCount + $0.positiveCount / 2) / positiveCount }
    let value = zip(ties.map(\.positiveCount), lowerNegativeFractions).map(*).reduce(0, +) / positiveCount
    return metric(
      value, positive: lowerNegativeFractions.map { ($0 - value) / positiveCount },
      negative: higherPositiveFractions.map { ($0 - value) / negativeCount })
  }

  /// Returns the true positive rate of the ROC curve at each given false positive rate. The curve is interpolated
  /// linearly across tied scores.
  /// - Parameter falsePositiveRates: in ascending order, from 0 to 1.
  func truePositiveRates(at falsePositiveRates: [Double]) -> [Double] {
    var remaining = ties[...]
    return falsePositiveRates.map { rate in
      let negatives = rate * negativeCount
      remaining = remaining.drop { $0.higherNegativeCount + $0.negativeCount <= negatives }
      guard let tie = remaining.first else { return 1 }
      let fraction = (negatives - tie.higherNegativeCount) / tie.negativeCount
      return (tie.higherPositiveCount + fraction * tie.positiveCount) / positiveCount
    }
  }

  /// The mean precision over the positive observations, each at the threshold that just includes it.
  var averagePrecision: LinearizedMetric {
    let includedPositiveCounts = ties.map { $0.higherPositiveCount + $0.positiveCount }
    let includedCounts = zip(ties, includedPositiveCounts).map { $0.higherNegativeCount + $0.negativeCount + $1 }
    let precisions = zip(includedPositiveCounts, includedCounts).map { $0 / $1 }
    let value = zip(ties.map(\.positiveCount), precisions).map(*).reduce(0, +) / positiveCount
    // Each observation also influences the precision at every lower threshold, since it is predicted positive at those
    // thresholds too.
    var positiveInfluences = precisions.map { ($0 - value) / positiveCount }
    var negativeInfluences = [Double](repeating: 0, count: ties.count)
    var positiveEffect = 0.0
    var negativeEffect = 0.0
    for index in ties.indices.reversed() {
      let weight = ties[index].positiveCount / positiveCount / includedCounts[index]
      positiveEffect += weight * (1 - precisions[index])
      negativeEffect -= weight * precisions[index]
      positiveInfluences[index] += positiveEffect
      negativeInfluences[index] = negativeEffect
    }
    return metric(value, positive: positiveInfluences, negative: negativeInfluences)
  }

  /// Builds a metric from its value and its influences per tie. `positive[t]` is the influence of one positive
  /// observation in `ties[t]`, and `negative[t]` is the influence of one negative observation. Only positive
  /// observations get a weight, since AUROC and average precision are both means over the positive observations.
  private func metric(_ value: Double, positive: [Double], negative: [Double]) -> LinearizedMetric {
    LinearizedMetric(
      value: value,
      influences: zip(tieIndices, isPositive).map { tieIndex, isPositive in
        isPositive ? positive[tieIndex] : negative[tieIndex]
      }, weights: isPositive.map { $0 ? 1 / positiveCount : 0 })
  }
}
