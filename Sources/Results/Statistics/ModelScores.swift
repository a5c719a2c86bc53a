/// The values of a metric for the models of an arm, and how the models were tested.
package struct ModelScores: Sendable {
  /// How much larger the variance of a cross-validation is than that of an independent test set.
  ///
  /// Each patient helps to train the models that test the others, which correlates their errors. No estimate of that
  /// from one cross-validation is unbiased (Bengio and Grandvalet, JMLR 5, 2004). The true factor is near 1 for models
  /// that have enough patients, and 2 for models that learn only noise. This one is from our simulations.
  package static let crossValidationFactor = 1.8

  /// The metric of each model by replicate, with an influence per patient if the patients are known.
  package var byReplicate: [Int: LinearizedMetric]

  /// The number of folds. In a cross-validation, replicate k is tested on fold k modulo this number; `nil` for a single
  /// split.
  package var foldCount: Int?

  /// The number of test images, or of patients for a metric per patient; 0 if it is unknown.
  package var observationCount: Int

  /// Whether all models that learn from the same images are identical, so that replicates add nothing.
  package var areDeterministic = false

  /// Whether the patients belong to an external test set, from whom no model has learned.
  package var isExternal = false

  /// The values that the metric can have.
  package var range = 0.0...1.0

  package init(byReplicate: [Int: LinearizedMetric], foldCount: Int?, observationCount: Int) {
    self.byReplicate = byReplicate
    self.foldCount = foldCount
    self.observationCount = observationCount
  }

  /// Creates the scores of models for which the influences of the patients are unknown.
  package init(values: [Int: Double], foldCount: Int?, observationCount: Int = 0) {
    self.init(
      byReplicate: values.mapValues { LinearizedMetric(value: $0) }, foldCount: foldCount,
      observationCount: observationCount)
  }

  /// Creates the score of a single model on independent observations.
  package init(_ metric: LinearizedMetric?) {
    self.init(byReplicate: [:], foldCount: nil, observationCount: metric?.weights.count { $0 > 0 } ?? 0)
    byReplicate[0] = metric
  }

  /// Creates the mean of several metrics of the same patients, such as the AUROC of several labels; `nil` if any of
  /// them has no model. A metric that lacks a fold or a seed takes part in it with its mean, so that all count equally.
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

  /// Whether each patient has helped to train the models that test the others.
  var isCrossValidated: Bool { foldCount != nil && !isExternal }

  /// The factor of the variance over the patients.
  var varianceFactor: Double { isCrossValidated ? Self.crossValidationFactor : 1 }

  /// The mean of each fold, so that repeating a fold does not make it count twice, or else the replicates.
  var units: [Int: LinearizedMetric] {
    let replicates = byReplicate.sorted { $0.key < $1.key }
    return Dictionary(grouping: replicates) { $0.key % (foldCount ?? .max) }
      .compactMapValues { LinearizedMetric.mean($0.map(\.value)) }
  }

  /// The number of equally weighted patients that would be as precise. If they are unknown, it is that of the images.
  package var effectiveCount: Double {
    let weight = LinearizedMetric.mean(units.valuesInKeyOrder)?.squaredWeightSum ?? 0
    return weight > 0 ? 1 / weight : Double(observationCount)
  }

  /// Returns the mean of the models, with its interval over the patients: what these models would reach on other
  /// patients like them. Returns `nil` without models.
  ///
  /// A fraction gets Wilson's interval for the effective number of patients (Korn and Graubard, Survey Methodology 24,
  /// 1998), and any other metric a t interval. If the patients are unknown, the observations count as independent.
  /// - Parameter testCount: the number of intervals that together have a confidence of 95 %, by Bonferroni's method.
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
    // If a few patients have most of the weight, the variance rests on these few (Satterthwaite, 1946).
    let dominantCount = weight * weight / mean.weights.reduce(0) { $0 + $1 * $1 * $1 * $1 }
    let degreesOfFreedom = Int(min(dominantCount, 1 / weight - 1).rounded())
    let tail = (1 - confidence) / 2
    let t = studentTQuantile(upperTail: tail, degreesOfFreedom: min(max(degreesOfFreedom, 1), maxDegreesOfFreedom))
    let variance = mean.variance / max(1 - weight, .ulpOfOne)
    guard range == 0...1 else {
      let halfWidth = t * (varianceFactor * variance).squareRoot()
      return Estimate(
        value: mean.value, interval: degreesOfFreedom > 0 ? interval(mean.value, halfWidth, confidence) : nil)
    }
    // The variance is largest if each patient is wholly right or wholly wrong. A sample with hardly any errors cannot
    // show how far it is below that. We therefore add a quarter of an error to both variances, which moves their ratio
    // to 1.
    let added = weight / Double(4 * max(observationCount, 1))
    let ratio = (variance + added) / (max(mean.value * (1 - mean.value), 0) * weight + added)
    let inflation = t / NormalDistribution.quantile(tail)
    return wilson(count: 1 / (varianceFactor * weight * min(ratio * inflation * inflation, 1)))
  }

  /// Returns whether the models are significantly better than chance: the interval of their mean lies above it.
  /// - Parameters:
  ///   - chance: the value of the metric for a model that guesses.
  ///   - testCount: the number of such tests, for Bonferroni's correction.
  package func isAboveChance(_ chance: Double, testCount: Int = 1) -> Bool {
    // The test is one-sided, so that two tests together can have the level of one interval.
    mean(testCount: (testCount + 1) / 2)?.interval?.lower ?? chance > chance
  }

  /// The 95 % t interval of the mean over the models, or over the folds of a cross-validation: what further models
  /// would reach on the same patients. It is `nil` unless at least two of them differ.
  package var intervalOverModels: ConfidenceInterval? {
    let values = units.valuesInKeyOrder.map(\.value)
    let squares = squaredDeviations(ofScaled: values)
    guard squares > 0 else { return nil }
    let count = values.count
    let t = studentTQuantile(upperTail: significanceLevel / 2, degreesOfFreedom: min(count - 1, maxDegreesOfFreedom))
    return interval(values.reduce(0, +) / Double(count), t * (squares / Double(count * (count - 1))).squareRoot(), 0.95)
  }

  private func interval(_ value: Double, _ halfWidth: Double, _ confidence: Double) -> ConfidenceInterval {
    // At the ends of the range, rounding could exclude the value.
    ConfidenceInterval(
      lower: min(max(value - halfWidth, range.lowerBound), value),
      upper: max(min(value + halfWidth, range.upperBound), value), confidence: confidence)
  }
}

extension Dictionary where Key: Comparable {
  /// The values in a reproducible order. That of a dictionary, and thus the rounding of a sum, changes from run to run.
  package var valuesInKeyOrder: [Value] { sorted { $0.key < $1.key }.map(\.value) }
}

/// The level of significance in all outputs of the program.
package let significanceLevel = 0.05

/// The limit of the degrees of freedom. With more, the t distribution hardly changes, and takes longer to compute.
let maxDegreesOfFreedom = 200
