/// The values of a metric for the models of an arm, and how the models were tested.
package struct ModelScores: Sendable {
  /// The factor by which the variance of a cross-validated metric is assumed to exceed the variance on an independent
  /// test set of the same size.
  ///
  /// In a cross-validation, each patient is in the training set of the models that test the other folds, which
  /// correlates the errors of the folds. This correlation cannot be estimated without bias from a single
  /// cross-validation (Bengio and Grandvalet, JMLR 5, 2004). The true factor is near 1 for models that are trained on
  /// enough patients, and 2 for models that learn only noise. The value 1.8 comes from our simulations.
  package static let crossValidationFactor = 1.8

  /// The metric of each model, keyed by the model's replicate number. It has an influence per patient if the patients
  /// are known.
  package var byReplicate: [Int: LinearizedMetric]

  /// The number of folds of the cross-validation; `nil` for a single split. Replicate `k` is tested on fold
  /// `k % foldCount`.
  package var foldCount: Int?

  /// The number of test images, or of patients for a metric per patient; 0 if it is unknown.
  package var observationCount: Int

  /// Whether training is deterministic, so that models trained on the same images are identical and further seeds add
  /// no information.
  package var areDeterministic = false

  /// Whether the test patients belong to an external test set, on which none of the models was trained.
  package var isExternal = false

  /// The values that the metric can have.
  package var range = 0.0...1.0

  package init(byReplicate: [Int: LinearizedMetric], foldCount: Int?, observationCount: Int) {
    self.byReplicate = byReplicate
    self.foldCount = foldCount
    self.observationCount = observationCount
  }

  /// Creates the scores of models for which the influences of the patients are unknown.
  package init(values: [Int: Double], foldCount: Int?) {
    self.init(byReplicate: values.mapValues { LinearizedMetric(value: $0) }, foldCount: foldCount, observationCount: 0)
  }

  /// Creates the score of a single model on independent observations.
  package init(_ metric: LinearizedMetric?) {
    self.init(byReplicate: [:], foldCount: nil, observationCount: metric?.weights.count { $0 > 0 } ?? 0)
    byReplicate[0] = metric
  }

  /// Averages several metrics that were measured on the same patients, such as the AUROCs of several labels. Returns
  /// `nil` if any metric has no model. If a metric lacks a fold or a seed, the metric's own mean fills the gap, so that
  /// all metrics keep equal weight.
  package init?(meanOf all: [ModelScores]) {
    guard let first = all.first, all.allSatisfy({ !$0.byReplicate.isEmpty }) else { return nil }
    self = first
    let unitsByMetric = all.map(\.units)
    byReplicate = [:]
    for key in Set(unitsByMetric.flatMap(\.keys)) {
      byReplicate[key] = .mean(unitsByMetric.compactMap { $0[key] ?? .mean($0.valuesInKeyOrder) })
    }
    observationCount = all.map(\.observationCount).max() ?? 0
    areDeterministic = all.allSatisfy(\.areDeterministic)
  }

  /// Whether the test results come from a cross-validation, in which the test patients of one fold are training
  /// patients of the other folds.
  var isCrossValidated: Bool { foldCount != nil && !isExternal }

  /// The factor by which the variance due to the sampling of patients is multiplied.
  var varianceFactor: Double { isCrossValidated ? Self.crossValidationFactor : 1 }

  /// The units over which the metric is averaged. In a cross-validation, there is one unit per fold, which is the mean
  /// of the fold's models, so that a repeated fold does not count twice. Otherwise, each replicate is a unit.
  var units: [Int: LinearizedMetric] {
    let replicates = byReplicate.sorted { $0.key < $1.key }
    return Dictionary(grouping: replicates) { $0.key % (foldCount ?? .max) }
      .compactMapValues { LinearizedMetric.mean($0.map(\.value)) }
  }

  /// The effective sample size: the number of equally weighted patients that would give the same precision. If the
  /// patients are unknown, it is `observationCount`.
  package var effectiveCount: Double {
    let weight = LinearizedMetric.mean(units.valuesInKeyOrder)?.squaredWeightSum ?? 0
    return weight > 0 ? 1 / weight : Double(observationCount)
  }

  /// Returns the metric's mean over the models; `nil` without models. The confidence interval reflects the sampling of
  /// patients: it covers the value that these same models would reach on the whole population of similar patients.
  ///
  /// A fraction gets Wilson's interval for the effective number of patients (Korn and Graubard, Survey Methodology 24,
  /// 1998), and any other metric a t interval. If the patients are unknown, the observations count as independent.
  /// - Parameter testCount: the number of intervals that must hold simultaneously with 95 % confidence. Each interval
  ///   is widened by Bonferroni's method.
  package func mean(testCount: Int = 1) -> Estimate? {
    guard let mean = LinearizedMetric.mean(units.valuesInKeyOrder) else { return nil }
    let confidence = 1 - significanceLevel / Double(max(testCount, 1))
    func wilson(count: Double) -> Estimate {
      let rate = min(max(mean.value, 0), 1)
      return Estimate(value: mean.value, interval: wilsonInterval(rate, observations: count, confidence: confidence))
    }
    let weight = mean.squaredWeightSum
    guard weight > 0 else {
      return range == 0...1 && observationCount > 0
        ? wilson(count: Double(observationCount)) : Estimate(value: mean.value)
    }
    // If a few patients have most of the weight, the variance is estimated mostly from them, and so it has few degrees
    // of freedom (Satterthwaite, 1946).
    let dominantCount = weight * weight / mean.weights.reduce(0) { $0 + $1 * $1 * $1 * $1 }
    let degreesOfFreedom = Int(min(dominantCount, 1 / weight - 1).rounded())
    let tail = (1 - confidence) / 2
    let t = studentTQuantile(upperTail: tail, degreesOfFreedom: min(max(degreesOfFreedom, 1), maxDegreesOfFreedom))
    let variance = mean.variance / max(1 - weight, .ulpOfOne)
    guard range == 0...1 else {
      let halfWidth = t * (varianceFactor * variance).squareRoot()
      // A test set without errors has no variance, but does not prove that the models make none.
      let isKnown = degreesOfFreedom > 0 && variance > 0
      return Estimate(value: mean.value, interval: isKnown ? interval(mean.value, halfWidth, confidence) : nil)
    }
    // `ratio` is the observed variance divided by the binomial variance. The binomial variance is the maximum, which is
    // reached if each patient's images are either all right or all wrong. With hardly any errors, the ratio cannot be
    // estimated. We therefore add a quarter of an error to both variances, which moves the ratio toward the
    // conservative value 1.
    let added = weight / Double(4 * max(observationCount, 1))
    let ratio = (variance + added) / (max(mean.value * (1 - mean.value), 0) * weight + added)
    let inflation = t / NormalDistribution.quantile(tail)
    return wilson(count: 1 / (varianceFactor * weight * min(ratio * inflation * inflation, 1)))
  }

  /// Returns whether the models are significantly better than chance, which means that the lower end of the confidence
  /// interval of their mean is above `chance`.
  /// - Parameters:
  ///   - chance: the value of the metric for a model that guesses.
  ///   - testCount: the number of such tests, for Bonferroni's correction.
  package func isAboveChance(_ chance: Double, testCount: Int = 1) -> Bool {
    // The test is one-sided, and uses only half of a two-sided interval's error rate. Bonferroni's correction therefore
    // needs only half of `testCount`.
    mean(testCount: (testCount + 1) / 2)?.interval?.lower ?? chance > chance
  }

  /// The 95 % t interval of the mean over the models, or over the folds of a cross-validation. It covers the mean that
  /// further models would reach on the same patients. It is `nil` unless at least two models or folds have different
  /// values.
  package var intervalOverModels: ConfidenceInterval? {
    let values = units.valuesInKeyOrder.map(\.value)
    let squares = squaredDeviations(ofScaled: values)
    guard squares > 0 else { return nil }
    let count = values.count
    let t = studentTQuantile(upperTail: significanceLevel / 2, degreesOfFreedom: min(count - 1, maxDegreesOfFreedom))
    return interval(values.reduce(0, +) / Double(count), t * (squares / Double(count * (count - 1))).squareRoot(), 0.95)
  }

  private func interval(_ value: Double, _ halfWidth: Double, _ confidence: Double) -> ConfidenceInterval {
    // The interval is clipped to `range`, but always contains `value`, which rounding may have put slightly outside the
    // range.
    ConfidenceInterval(
      lower: min(max(value - halfWidth, range.lowerBound), value),
      upper: max(min(value + halfWidth, range.upperBound), value), confidence: confidence)
  }
}

extension Dictionary where Key: Comparable {
  /// The values, sorted by their keys. A dictionary's own order changes from run to run, which would change the
  /// rounding of sums.
  package var valuesInKeyOrder: [Value] { sorted { $0.key < $1.key }.map(\.value) }
}

/// The level of significance in all outputs of the program.
package let significanceLevel = 0.05

/// The cap on the degrees of freedom of all t distributions. Beyond it, the distribution hardly changes, but takes
/// longer to compute.
let maxDegreesOfFreedom = 200
