/// The predictions of a classifier for observations of known classes, and the metrics of its probabilities.
///
/// Classes without observations are left out of means over classes. All intervals have a confidence level of 95 %.
public struct ClassifierPredictions: Sendable {
  public struct RankingMetric: Sendable, Equatable {
    /// With two classes, the metric of the second one, which is called positive. With more, the mean over the classes.
    /// `nil` unless at least two classes have observations.
    public let overall: Estimate?

    /// Each class against all others; `nil` for classes without observations, and if all observations are of one class.
    public let byClass: [Estimate?]
  }

  private let classCount: Int
  private let trueClasses: [Int]
  private let predictedClasses: [Int]
  private let probabilities: [Float]
  private let indicesByClass: [[Int]]

  /// Returns `nil` if there are no observations, or if a probability is NaN or infinite. Classes are numbered from 0.
  public init?(classCount: Int, trueClasses: [Int], predictedClasses: [Int], probabilities: [Float]) {
    precondition(
      predictedClasses.count == trueClasses.count && probabilities.count == trueClasses.count * classCount,
      "expected a prediction and \(classCount) probabilities per observation")
    guard !trueClasses.isEmpty, probabilities.allSatisfy(\.isFinite) else { return nil }
    self.classCount = classCount
    self.trueClasses = trueClasses
    self.predictedClasses = predictedClasses
    self.probabilities = probabilities
    var indicesByClass = [[Int]](repeating: [], count: classCount)
    for (index, trueClass) in trueClasses.enumerated() {
      indicesByClass[trueClass].append(index)
    }
    self.indicesByClass = indicesByClass
  }

  public var confusion: ConfusionMatrix {
    ConfusionMatrix(classCount: classCount, trueClasses: trueClasses, predictedClasses: predictedClasses)
  }

  /// With two classes, the interval is that of DeLong et al. (Biometrics 44, 1988).
  public var auroc: RankingMetric { rankingMetric(\.auroc) }

  public var averagePrecision: RankingMetric { rankingMetric(\.averagePrecision) }

  private func rankingMetric(_ metric: (ScoreRanking) -> LinearizedMetric) -> RankingMetric {
    let metrics = (0..<classCount).map { classIndex in
      ScoreRanking(
        scores: trueClasses.indices.map { probabilities[$0 * classCount + classIndex] },
        isPositive: trueClasses.map { $0 == classIndex }
      ).map(metric)
    }

    func estimate(_ metric: LinearizedMetric) -> Estimate {
      metric.estimate(indicesByClass: indicesByClass, range: 0...1)
    }

    let overall = classCount == 2 ? metrics[1] : LinearizedMetric.mean(metrics.compactMap(\.self))
    return RankingMetric(overall: overall.map(estimate), byClass: metrics.map { $0.map(estimate) })
  }

  private static let calibrationBinCount = 15

  /// The expected calibration error (Guo et al., ICML 2017): the mean absolute difference between accuracy and mean
  /// confidence, the probability of the predicted class, over 15 bins of equal width, weighted by their numbers of
  /// observations. With few observations, it is overestimated, since accuracy and confidence also differ by chance.
  public var calibrationError: Estimate {
    /// For each observation, 1 if the prediction is correct or else 0, minus the confidence.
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
    return LinearizedMetric(value: value, influences: influences).estimate(indicesByClass: indicesByClass, range: 0...1)
  }

  /// The mean squared difference between the probability of a class and the outcome, 1 for the true class and 0 for
  /// others. With two classes, this is the score of the second class, 0...1. With more, it is their sum, 0...2.
  public var brierScore: Estimate {
    let scoredClasses = classCount == 2 ? 1..<2 : 0..<classCount
    let scores: [Double] = trueClasses.indices.map { index in
      var sum = 0.0
      for classIndex in scoredClasses {
        let outcome: Double = classIndex == trueClasses[index] ? 1 : 0
        let difference = Double(probabilities[index * classCount + classIndex]) - outcome
        sum += difference * difference
      }
      return sum
    }
    let count = Double(scores.count)
    let value = scores.reduce(0, +) / count
    return LinearizedMetric(value: value, influences: scores.map { ($0 - value) / count })
      .estimate(indicesByClass: indicesByClass, range: 0...(classCount == 2 ? 1 : 2))
  }
}
