/// The scores on which most metrics rest, each with the influence of every row. A score is `nil` if it is undefined.
/// Classes without rows are left out of means over classes.
extension Outcomes {
  /// The number of patients that a subgroup, which is a combination of class and group, needs to count as the worst.
  /// The accuracy of fewer is mostly noise.
  package static let minPatientsPerSubgroup = 3

  /// 1 for each row that is classified correctly, and 0 for the others.
  private var hits: [Double?] { zip(trueClasses, predictedClasses).map { $0 == $1 ? 1 : 0 } }

  package var accuracy: LinearizedMetric? { LinearizedMetric(meanOf: hits) }

  /// The mean accuracy over at least two classes, so that a rare class counts as much as a frequent one.
  package var balancedAccuracy: LinearizedMetric? {
    testedClassCount > 1 ? meanClassAccuracy : nil
  }

  /// The same for any number of classes.
  package var meanClassAccuracy: LinearizedMetric? {
    LinearizedMetric(meanOf: hits, strata: trueClasses)
  }

  /// The fraction of the rows of the positive class in which it is predicted.
  package var sensitivity: LinearizedMetric? { agreement(whereIsPositive: true) }

  /// The fraction of the rows of all other classes that are not mistaken for the positive class.
  package var specificity: LinearizedMetric? { agreement(whereIsPositive: false) }

  private func agreement(whereIsPositive isPositive: Bool) -> LinearizedMetric? {
    guard let positiveClass else { return nil }
    return LinearizedMetric(
      meanOf: zip(trueClasses, predictedClasses).map { trueClass, predicted in
        (trueClass == positiveClass) != isPositive ? nil : (predicted == positiveClass) == isPositive ? 1 : 0
      })
  }

  package var worstClassAccuracy: LinearizedMetric? { lowestAccuracy(among: rowsByClass.filter { !$0.isEmpty }) }

  package var worstGroupAccuracy: LinearizedMetric? {
    let subgroups = rowsByClass.flatMap { rows in
      Dictionary(grouping: rows.filter { !groups.isEmpty && !groups[$0].isEmpty }) { groups[$0] }.valuesInKeyOrder
    }
    let minCount = arePatientsKnown ? Self.minPatientsPerSubgroup : 1
    return lowestAccuracy(among: subgroups.filter { Set($0.map { patients[$0] }).count >= minCount })
  }

  private func lowestAccuracy(among cells: [[Int]]) -> LinearizedMetric? {
    let hits = hits
    let accuracies = cells.map { rows in rows.reduce(0) { $0 + (hits[$1] ?? 0) } / Double(rows.count) }
    guard let worst = cells.indices.min(by: { accuracies[$0] < accuracies[$1] }) else { return nil }
    let rows = Set(cells[worst])
    return LinearizedMetric(meanOf: hits.indices.map { rows.contains($0) ? hits[$0] : nil })
  }

  /// The mean of the `values` over the rows.
  package var meanValue: LinearizedMetric? { LinearizedMetric(meanOf: definedValues) }

  /// The mean of the `values` within each class, and then over the classes.
  package var balancedMeanValue: LinearizedMetric? { LinearizedMetric(meanOf: definedValues, strata: trueClasses) }

  private var definedValues: [Double?] { values.map { $0.isNaN ? nil : Double($0) } }

  /// The mean cross-entropy of the probabilities.
  package var logLoss: LinearizedMetric? {
    guard !logits.isEmpty else { return nil }
    return LinearizedMetric(meanOf: (0..<count).map { -logSoftmax(logits(of: $0).map(Double.init))[trueClasses[$0]] })
  }

  // MARK: Rankings

  /// The ranking for the positive class or, if there is none, for each class against the others. The rows are ranked by
  /// their log-odds, which rounded probabilities would tie.
  private var rankings: [ScoreRanking] {
    let odds = odds
    guard !odds.isEmpty else { return [] }
    return (positiveClass.map { [$0] } ?? Array(0..<classCount)).compactMap { classIndex in
      ScoreRanking(scores: odds.map { $0[classIndex] }, isPositive: trueClasses.map { $0 == classIndex })
    }
  }

  /// The area under the ROC curve.
  ///
  /// For one class against the others, its precision is limited by the side with fewer patients (Birnbaum and Klose,
  /// Annals of Mathematical Statistics 28, 1957), so the `weights` are placed on the rows of that side.
  package var auroc: LinearizedMetric? {
    guard let positiveClass else { return .mean(rankings.map(\.auroc)) }
    guard let own = rankings.first?.auroc else { return nil }
    let weight = 1 / Double(trueClasses.count { $0 != positiveClass })
    let others = LinearizedMetric(
      value: own.value, influences: own.influences, weights: trueClasses.map { $0 == positiveClass ? 0 : weight })
    return (positiveClass == 0 ? [own, others] : [others, own]).max {
      $0.clustered(by: patients).squaredWeightSum < $1.clustered(by: patients).squaredWeightSum
    }
  }

  package var averagePrecision: LinearizedMetric? { .mean(rankings.map(\.averagePrecision)) }

  /// Returns the true positive rate of the mean ROC curve at each given false positive rate.
  /// - Parameter falsePositiveRates: in ascending order, from 0 to 1.
  package func truePositiveRates(at falsePositiveRates: [Double]) -> [Double]? {
    rankings.map { $0.truePositiveRates(at: falsePositiveRates) }.meanCurve
  }

  // MARK: 95 % intervals for independent rows

  /// Returns Wilson's interval of a fraction of the rows that have a weight.
  package func wilsonInterval(of score: LinearizedMetric) -> ConfidenceInterval? {
    Statistics.wilsonInterval(score.value, observations: Double(score.weights.count { $0 > 0 }))
  }

  /// Returns the interval of the `balancedAccuracy`, which combines Wilson's intervals of the classes (Zou and Donner,
  /// Statistics in Medicine 27, 2008).
  package func combinedInterval(of score: LinearizedMetric) -> ConfidenceInterval? {
    let rates = rowsByClass.compactMap { rows in
      try? rateInterval(rows.count { trueClasses[$0] == predictedClasses[$0] }, of: rows.count)
    }

    func distance(to end: (ConfidenceInterval) -> Double) -> Double {
      rates.map { end($0.interval) - $0.rate }.reduce(0) { $0 + $1 * $1 }.squareRoot() / Double(rates.count)
    }

    return ConfidenceInterval(
      lower: max(score.value - distance(to: \.lower), 0), upper: min(score.value + distance(to: \.upper), 1),
      confidence: 0.95)
  }

  /// Returns the interval by the normal approximation, for classes of fixed sizes. For the AUROC of two classes, it is
  /// that of DeLong et al. (Biometrics 44, 1988).
  ///
  /// There is no interval if a class has only one row, or if the variance is 0. A perfect score, for example, has no
  /// variance, but doesn't prove that the classifier makes no errors.
  package func normalInterval(of score: LinearizedMetric, within range: ClosedRange<Double> = 0...1)
    -> ConfidenceInterval?
  {
    var variance = 0.0
    for rows in rowsByClass where !rows.isEmpty {
      guard rows.count > 1 else { return nil }
      let count = Double(rows.count)
      variance += squaredDeviations(ofScaled: rows.map { score.influences[$0] }) * count / (count - 1)
    }
    guard variance > 0 else { return nil }
    let halfWidth = -NormalDistribution.quantile((1 - 0.95) / 2) * variance.squareRoot()
    return ConfidenceInterval(
      lower: max(score.value - halfWidth, range.lowerBound), upper: min(score.value + halfWidth, range.upperBound),
      confidence: 0.95)
  }
}

extension [[Double]] {
  /// The mean of some curves at each of their points; `nil` without curves.
  package var meanCurve: [Double]? { first?.indices.map { index in reduce(0) { $0 + $1[index] } / Double(count) } }
}
