import Foundation

/// The difference between the mean metrics of two arms. Its confidence interval and p-value account for two sources of
/// uncertainty: the sampling of test patients, and the variation between trained models.
///
/// The interval contains each difference δ for which
///
///     (observed difference - δ)² ≤ z² · patientVariance(δ) + t² · modelVariance
///
/// where z and t are quantiles of the normal and the t distribution (Banerjee, Sankhyā A 23, 1961).
///
/// - `patientVariance(δ)` is computed under the hypothesis that δ is the true difference, which makes this a score
///   test. For an accuracy and δ = 0, it is McNemar's test for clustered data (Eliasziw and Donner, Statistics in
///   Medicine 10, 1991). A few patients who happen to favor the same arm cannot make the difference significant,
///   however many images they have.
/// - `modelVariance` is the variance of the mean over seeds or folds, minus the part that `patientVariance` already
///   covers. For folds, it is corrected for the overlap of the training sets (Nadeau and Bengio, Machine Learning 52,
///   2003).
///
/// If the patients are unknown, this is a t test over the models.
package struct PooledDifference: Sendable {
  /// The sample size from which `modelVariance` is estimated. In a cross-validation, it is the number of folds. For a
  /// single split, it is the number of matched pairs or, without matching, the number of models in the smaller arm.
  /// Arms with deterministic training are ignored, and the count is 1 if both arms are deterministic.
  package let unitCount: Int

  /// The variance of the difference that is due to the variation between models. It is `nil` if training is random and
  /// `unitCount` is 1. The interval and the p-value then apply only to these particular models, and not to the arms'
  /// training methods.
  package let modelVariance: Double?

  /// The variance that is due to the patients, at the observed difference; `nil` if the patients are unknown.
  package let patientVariance: Double?

  /// The smaller `ModelScores.effectiveCount` of the two arms.
  package let effectiveCount: Double

  /// The arm's mean minus the reference's, with its 95 % interval unless there are too few models for one.
  package private(set) var difference: Estimate

  /// The two-sided p-value. It is below 0.05 if and only if the interval excludes 0.
  package private(set) var p = 1.0

  /// The coefficients that give the patients' variance at a hypothetical difference δ:
  /// `patientVariance + 2 * linear * x + quadratic * x²`, with x = difference - δ.
  private let growth: (linear: Double, quadratic: Double)

  /// - Parameter isMatched: whether the two arms' models with the same replicate number are compared in pairs. Models
  ///   without a partner are then left out.
  /// - Returns: `nil` if there is nothing to compare.
  package init?(_ arm: ModelScores, minus reference: ModelScores, isMatched: Bool) {
    let first = isMatched ? arm.matched(with: reference).units : arm.units
    let second = isMatched ? reference.matched(with: arm).units : reference.units
    // Models of the same fold have the same training and test images, even if they are not matched.
    let isPaired = arm.foldCount != nil || (isMatched && !arm.areDeterministic && !reference.areDeterministic)
    let armUnits = first.filter { !isPaired || second[$0.key] != nil }.valuesInKeyOrder
    let referenceUnits = second.filter { !isPaired || first[$0.key] != nil }.valuesInKeyOrder
    guard let armMean = LinearizedMetric.mean(armUnits), let referenceMean = LinearizedMetric.mean(referenceUnits)
    else {
      return nil
    }
    let samples =
      isPaired
      ? [zip(armUnits, referenceUnits).map { $0.subtracting($1) }]
      : (arm.areDeterministic ? [] : [armUnits]) + (reference.areDeterministic ? [] : [referenceUnits])
    let knowsPatients = !armMean.weights.isEmpty && !referenceMean.weights.isEmpty
    let factor = knowsPatients ? arm.varianceFactor : 0
    let metric = armMean.subtracting(referenceMean)
    let observationCount = Double(max(min(arm.observationCount, reference.observationCount), 1))
    let isRandom = !arm.areDeterministic || !reference.areDeterministic
    unitCount = samples.map(\.count).min() ?? 1
    modelVariance =
      unitCount > 1 || (samples.isEmpty && knowsPatients)
      ? samples.reduce(0) { $0 + arm.varianceOfMean(of: $1, patientFactor: factor, isRandom: isRandom) } : nil
    // One image in favor of each arm is added (Bonett and Price, Journal of Educational and Behavioral Statistics 37,
    // 2012), so that the interval has a width even if the arms agree on all images.
    patientVariance = knowsPatients ? factor * metric.variance + 2 / (observationCount * observationCount) : nil
    growth = (factor * zip(metric.influences, metric.weights).map(*).reduce(0, +), factor * metric.squaredWeightSum)
    effectiveCount = min(arm.effectiveCount, reference.effectiveCount)
    difference = Estimate(value: metric.value)
    guard knowsPatients || modelVariance != nil else { return }

    // The p-value is never smaller than an exact sign test allows. If the arms differ on only k patients, all k favor
    // the same arm by chance with probability 2 / 2^k. If the patients are unknown, the limit comes from the number of
    // models instead.
    let differing = zip(metric.influences, metric.weights).count { abs($0 + $1 * metric.value) > 1e-12 }
    let counts = knowsPatients ? (differing, differing) : (samples.first?.count ?? 0, samples.last?.count ?? 0)
    let minP = smallestPossibleP(counts, isMatched: knowsPatients || samples.count == 1) ?? 0
    p = min(max(smallestLevelExcludingZero, minP), 1)
    let limit = max(arm.range.upperBound - arm.range.lowerBound, abs(metric.value))
    let t = studentTQuantile(upperTail: significanceLevel / 2, degreesOfFreedom: degreesOfFreedom)
    var (lower, upper) = bounds(t: t)
    if minP >= significanceLevel { (lower, upper) = (min(lower, 0), max(upper, 0)) }
    guard knowsPatients || minP < significanceLevel, min(upper - lower, limit).isFinite else { return }
    difference.interval = ConfidenceInterval(lower: max(lower, -limit), upper: min(upper, limit), confidence: 0.95)
  }

  private var degreesOfFreedom: Int { min(max(unitCount - 1, 1), maxDegreesOfFreedom) }

  /// Returns the two-sided significance level whose critical value in the t distribution is `t`.
  private func level(t: Double) -> Double {
    max(1 - studentTCentralProbability(t, degreesOfFreedom: degreesOfFreedom), .ulpOfOne)
  }

  /// Returns the ends of the confidence interval at the significance level `level(t:)`. The ends are infinite if there
  /// are too few patients for that level.
  private func bounds(t: Double) -> (lower: Double, upper: Double) {
    let z = NormalDistribution.quantile(level(t: t) / 2)
    // The inequality in the type's documentation is rewritten as a · x² - 2 · b · x - c ≤ 0, with x = difference - δ.
    let a = 1 - z * z * growth.quadratic
    let b = z * z * growth.linear
    let c = z * z * (patientVariance ?? 0) + t * t * (modelVariance ?? 0)
    guard a > 0 else { return (-.infinity, .infinity) }
    let root = (b * b + a * c).squareRoot()
    return (difference.value - (b + root) / a, difference.value - (b - root) / a)
  }

  /// The p-value: the smallest significance level at which the interval excludes 0. It is found by bisection on log(t).
  private var smallestLevelExcludingZero: Double {
    var range = -40.0...40.0
    for _ in 0..<50 {
      let middle = (range.lowerBound + range.upperBound) / 2
      let (lower, upper) = bounds(t: exp(middle))
      range = lower > 0 || upper < 0 ? middle...range.upperBound : range.lowerBound...middle
    }
    return level(t: exp(range.lowerBound))
  }
}

extension ModelScores {
  /// Returns only the models whose replicate number also occurs in `other`. If either arm is deterministic, all models
  /// are kept, since a deterministic model can be paired with any seed.
  package func matched(with other: ModelScores) -> ModelScores {
    guard !areDeterministic, !other.areDeterministic else { return self }
    var matched = self
    matched.byReplicate = byReplicate.filter { other.byReplicate[$0.key] != nil }
    return matched
  }

  /// Returns the variance of the mean over several seeds or folds, minus the part of that variance which the sampling
  /// of patients explains.
  /// - Parameter patientFactor: the `varianceFactor` that is applied to the patients' variance; 0 if the patients are
  ///   unknown.
  fileprivate func varianceOfMean(of units: [LinearizedMetric], patientFactor: Double, isRandom: Bool) -> Double {
    guard let mean = LinearizedMetric.mean(units) else { return 0 }
    let deviations = (isCrossValidated ? LinearizedMetric.collapsed(units) : units).map { $0.subtracting(mean) }
    // If training is random, the cross-validation factor also inflates the variation between the models. If training is
    // deterministic, nearly all variation between folds comes from the patients, whose variance already includes that
    // factor.
    let modelFactor = isRandom ? max(patientFactor, 1) : 1
    let squares = deviations.reduce(0) { $0 + modelFactor * $1.value * $1.value - patientFactor * $1.variance }
    let overlap = foldCount.map { 1 / Double($0 - 1) } ?? 0
    return max(squares, 0) / Double(units.count - 1) * (1 / Double(units.count) + overlap)
  }
}
