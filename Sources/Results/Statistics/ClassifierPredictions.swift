/// The predictions of a classifier for observations of known classes, and the metrics of its probabilities.
///
/// Ranking metrics, such as the AUROC, are computed from the logits and not from rounded probabilities. Classes without
/// observations are left out of means over classes. All intervals have a confidence level of 95 %.
package struct ClassifierPredictions: Sendable {
  package struct RankingMetric: Sendable, Equatable {
    /// The metric over all classes. With two classes, it is the metric of the positive class.
    /// With more, it is the mean over the classes. It is `nil` unless at least two classes have observations.
    package let overall: Estimate?

    /// The metric of each class against all others; `nil` for classes without observations, and if all observations are
    /// of one class.
    package let byClass: [Estimate?]
  }

  package let classCount: Int
  package let trueClasses: [Int]
  package let predictedClasses: [Int]

  /// The calibrated logits, observations x classes.
  package let logits: [Float]

  /// The softmax of the logits, observations x classes.
  package let probabilities: [Float]

  /// The class that average precision and the ROC curve refer to if there are two classes.
  package private(set) var positiveClass = 1

  let indicesByClass: [[Int]]

  /// Returns `nil` if there are no observations, or if a logit is NaN or infinite. Classes are numbered from 0.
  package init?(classCount: Int, trueClasses: [Int], predictedClasses: [Int], logits: [Float]) {
    precondition(
      predictedClasses.count == trueClasses.count && logits.count == trueClasses.count * classCount,
      "expected a prediction and \(classCount) logits per observation")
    guard !trueClasses.isEmpty, logits.allSatisfy(\.isFinite) else { return nil }
    self.classCount = classCount
    self.trueClasses = trueClasses
    self.predictedClasses = predictedClasses
    self.logits = logits
    probabilities = trueClasses.indices.flatMap { index in
      Statistics.probabilities(logits: logits[index * classCount..<(index + 1) * classCount])
    }
    var indicesByClass = [[Int]](repeating: [], count: classCount)
    for (index, trueClass) in trueClasses.enumerated() {
      indicesByClass[trueClass].append(index)
    }
    self.indicesByClass = indicesByClass
  }

  /// Returns a copy of these two-class predictions in which `classIndex` is the positive class.
  package func withPositiveClass(_ classIndex: Int) -> ClassifierPredictions {
    var predictions = self
    predictions.positiveClass = classIndex
    return predictions
  }

  /// Returns the logits of an observation.
  package func logits(of index: Int) -> ArraySlice<Float> {
    logits[index * classCount..<(index + 1) * classCount]
  }

  package var confusion: ConfusionMatrix {
    ConfusionMatrix(classCount: classCount, trueClasses: trueClasses, predictedClasses: predictedClasses)
  }

  /// The area under the ROC curve. With two classes, the interval follows DeLong et al. (Biometrics 44, 1988).
  package var auroc: RankingMetric { rankingMetric(\.auroc) }

  package var averagePrecision: RankingMetric { rankingMetric(\.averagePrecision) }

  /// Returns the AUROC with its influences; `nil` if all observations are of one class.
  ///
  /// With two classes, the AUROC is the same whichever class is regarded as positive. Its precision is limited by the
  /// class with fewer patients (Birnbaum and Klose, Annals of Mathematical Statistics 28, 1957), so the result's
  /// `weights` are placed on the observations of that class.
  /// - Parameter patients: the patient number of each observation.
  package func linearizedAUROC(patients: [Int]) -> LinearizedMetric? {
    let byClass = rankings(of: 0..<classCount).compactMap { $0?.auroc }
    guard classCount == 2 else { return .mean(byClass) }
    return byClass.max { $0.clustered(by: patients).squaredWeightSum < $1.clustered(by: patients).squaredWeightSum }
  }

  /// The mean cross-entropy of the probabilities.
  package var linearizedLogLoss: LinearizedMetric? {
    LinearizedMetric(meanOf: trueClasses.indices.map { -logSoftmax(logits(of: $0).map(Double.init))[trueClasses[$0]] })
  }

  package var linearizedAveragePrecision: LinearizedMetric? {
    .mean(overallRankings.map(\.averagePrecision))
  }

  /// Returns the true positive rate of the ROC curve at each given false positive rate; `nil` if all observations are
  /// of one class. With more than two classes, the one-vs-rest curves of the classes are averaged.
  /// - Parameter falsePositiveRates: in ascending order, from 0 to 1.
  package func truePositiveRates(at falsePositiveRates: [Double]) -> [Double]? {
    let curves = overallRankings.map { $0.truePositiveRates(at: falsePositiveRates) }
    guard !curves.isEmpty else { return nil }
    return falsePositiveRates.indices.map { index in curves.reduce(0) { $0 + $1[index] } / Double(curves.count) }
  }

  /// Returns the predictions for some of the observations; `nil` if there are none.
  package func subset(_ indices: [Int]) -> ClassifierPredictions? {
    ClassifierPredictions(
      classCount: classCount, trueClasses: indices.map { trueClasses[$0] },
      predictedClasses: indices.map { predictedClasses[$0] }, logits: indices.flatMap(logits(of:))
    )?.withPositiveClass(positiveClass)
  }

  /// Returns the one-vs-rest ranking of the observations for each given class. An element is `nil` if no observation or
  /// every observation is of that class.
  private func rankings(of classIndices: Range<Int>) -> [ScoreRanking?] {
    let odds = trueClasses.indices.map { logOdds(logits: logits(of: $0)) }
    return classIndices.map { classIndex in
      ScoreRanking(scores: odds.map { $0[classIndex] }, isPositive: trueClasses.map { $0 == classIndex })
    }
  }

  /// The one-vs-rest rankings from which `RankingMetric.overall` is computed: only the positive class's ranking if
  /// there are two classes, and otherwise the ranking of each class.
  private var overallRankings: [ScoreRanking] {
    rankings(of: classCount == 2 ? positiveClass..<positiveClass + 1 : 0..<classCount).compactMap(\.self)
  }

  private func rankingMetric(_ metric: (ScoreRanking) -> LinearizedMetric) -> RankingMetric {
    let metrics = rankings(of: 0..<classCount).map { $0.map(metric) }

    func estimate(_ metric: LinearizedMetric) -> Estimate {
      metric.estimate(indicesByClass: indicesByClass, range: 0...1)
    }

    let overall = classCount == 2 ? metrics[positiveClass] : LinearizedMetric.mean(metrics.compactMap(\.self))
    return RankingMetric(overall: overall.map(estimate), byClass: metrics.map { $0.map(estimate) })
  }

  private static let calibrationBinCount = 15

  /// The expected calibration error (Guo et al., ICML 2017). The observations are sorted into 15 bins of equal width by
  /// their confidence, which is the probability of the predicted class. The error is the mean of
  /// `|accuracy - mean confidence|` over the bins, weighted by the number of observations in each bin. With few
  /// observations, the error is overestimated, since accuracy and confidence also differ by chance.
  package var calibrationError: Estimate {
    linearizedCalibrationError.estimate(indicesByClass: indicesByClass, range: 0...1)
  }

  package var linearizedCalibrationError: LinearizedMetric {
    /// The correctness of each observation's prediction (1 or 0) minus its confidence.
    var differences: [Double] = []
    var binIndices: [Int] = []
    var sums = [Double](repeating: 0, count: Self.calibrationBinCount)
    for (index, predictedClass) in predictedClasses.enumerated() {
      let confidence = Double(probabilities[index * classCount + predictedClass])
      // Each bin includes its upper end.
      let binIndex = Int((confidence * Double(Self.calibrationBinCount)).rounded(.up)) - 1
      binIndices.append(min(max(binIndex, 0), Self.calibrationBinCount - 1))
      differences.append((predictedClass == trueClasses[index] ? 1 : 0) - confidence)
      sums[binIndices[index]] += differences[index]
    }
    let count = Double(trueClasses.count)
    let value = sums.reduce(0) { $0 + abs($1) } / count
    let influences = zip(differences, binIndices).map { difference, binIndex in
      ((sums[binIndex] < 0 ? -difference : difference) - value) / count
    }
    return LinearizedMetric(value: value, influences: influences, weights: influences.map { _ in 1 / count })
  }

  /// The Brier score: the mean of `(probability - outcome)²`, where the outcome is 1 for the true class and 0 for other
  /// classes. With two classes, only one class is scored, which gives 0...1. With more classes, the scores of all
  /// classes are summed, which gives 0...2.
  package var brierScore: Estimate {
    linearizedBrierScore.estimate(indicesByClass: indicesByClass, range: 0...(classCount == 2 ? 1 : 2))
  }

  package var linearizedBrierScore: LinearizedMetric {
    let scoredClasses = classCount == 2 ? 1..<2 : 0..<classCount
    let scores: [Double] = trueClasses.indices.map { index in
      scoredClasses.reduce(0) { sum, classIndex in
        let outcome: Double = classIndex == trueClasses[index] ? 1 : 0
        let difference = Double(probabilities[index * classCount + classIndex]) - outcome
        return sum + difference * difference
      }
    }
    let count = Double(scores.count)
    let value = scores.reduce(0, +) / count
    return LinearizedMetric(
      value: value, influences: scores.map { ($0 - value) / count }, weights: scores.map { _ in 1 / count })
  }

  /// Returns `nil` if there are no decisions, or if a logit is NaN or infinite.
  package init?(_ decisions: [Decision], trueClasses: [Int]) {
    guard let first = decisions.first else { return nil }
    self.init(
      classCount: first.logits.count, trueClasses: trueClasses, predictedClasses: decisions.map(\.classIndex),
      logits: decisions.flatMap(\.logits))
  }

  /// Returns the accuracy on all observations, or only on the observations of `onlyClass`; `nil` if there are none.
  /// - Parameter strata: the stratum of each observation, to average the accuracies of the strata. Passing the true
  ///   classes gives the balanced accuracy.
  package func accuracy(ofClass onlyClass: Int? = nil, strata: [Int]? = nil) -> LinearizedMetric? {
    let outcomes = zip(trueClasses, predictedClasses).map { trueClass, predicted -> Double? in
      if let onlyClass, trueClass != onlyClass { return nil }
      return trueClass == predicted ? 1 : 0
    }
    return LinearizedMetric(meanOf: outcomes, strata: strata)
  }
}
