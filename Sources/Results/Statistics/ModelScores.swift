/// The results of an arm's models, and how the models were tested.
package struct ModelScores: Sendable {
  /// The metric of each model by replicate, with an influence per patient. Without influences, only the scatter of the
  /// models is known.
  package var byReplicate: [Int: LinearizedMetric]

  /// The number of folds. In a cross-validation, replicate k is tested on fold k modulo this number; `nil` for a single
  /// split.
  package var foldCount: Int?

  /// The number of independent patients, or images, on which any of the models was tested.
  package var patientCount: Int

  /// The number of patients in each class or group that counts equally in the metric, such as only the positives for a
  /// sensitivity; empty if every patient counts the same.
  package var strata: [Int] = []
  package var imagesPerPatient = 1.0

  /// The number of tasks, such as labels, whose mean the metric is.
  private var taskCount = 1

  /// Whether all models that learn from the same images are identical, so that replicates add nothing.
  package var areDeterministic = false

  /// Whether the metric hardly changes if a few training patients are replaced. That holds for a penalized convex fit
  /// to random folds, unless the metric depends on a threshold that is fitted too.
  package var areStable = false

  /// Whether the patients belong to an external test set, from whom no model has learned.
  package var isExternal = false

  /// The values that the metric can have.
  package var range = 0.0...1.0

  package init(byReplicate: [Int: LinearizedMetric], foldCount: Int?, patientCount: Int) {
    self.byReplicate = byReplicate
    self.foldCount = foldCount
    self.patientCount = patientCount
  }

  /// Creates the scores of models for which the influences of the patients are unknown.
  package init(values: [Int: Double], foldCount: Int?) {
    self.init(
      byReplicate: values.mapValues { LinearizedMetric(value: $0, influences: []) }, foldCount: foldCount,
      patientCount: 0)
  }

  package var sampleSize: SampleSize {
    SampleSize(patientCount: patientCount, strata: strata, imagesPerPatient: imagesPerPatient, taskCount: taskCount)
  }

  /// Whether each patient has helped to train the models that test the others.
  var isCrossValidated: Bool { foldCount != nil && !isExternal }

  /// The factor of the variance over the patients.
  var varianceFactor: Double { isCrossValidated ? PooledDifference.crossValidationFactor : 1 }

  /// The mean of each fold, so that repeating a fold does not make it count twice, or else the replicates.
  private var meansByFold: [Int: LinearizedMetric] {
    let replicates = byReplicate.sorted { $0.key < $1.key }
    return Dictionary(grouping: replicates) { $0.key % (foldCount ?? .max) }
      .compactMapValues { LinearizedMetric.mean($0.map(\.value)) }
  }

  /// The `meansByFold`, as collapsed strata if they were tested on different patients.
  var units: [Int: LinearizedMetric] {
    let means = meansByFold
    guard isCrossValidated else { return means }
    return Dictionary(
      uniqueKeysWithValues: zip(means.keys.sorted(), LinearizedMetric.collapsed(means.valuesInKeyOrder)))
  }

  /// Returns the mean of the models, with its 95 % interval over the patients: what these models would reach on other
  /// patients like them. The interval is Wilson's for the effective number of patients (Korn and Graubard, Survey
  /// Methodology 24, 1998), or a t interval unless the metric is a fraction. Returns `nil` without models.
  package func mean() -> Estimate? {
    guard let mean = LinearizedMetric.mean(units.valuesInKeyOrder) else { return nil }
    guard patientCount > 0, !mean.influences.isEmpty else { return Estimate(value: mean.value) }
    let value = mean.value
    let variance = varianceFactor * mean.variance(patientCount: patientCount)
    let t = studentTQuantile(
      upperTail: 0.025, degreesOfFreedom: min(max(sampleSize.effectiveCount - 1, 3), maxDegreesOfFreedom))
    var center = value
    var halfWidth = t * variance.squareRoot()
    if range == 0...1 {
      let binomialVariance = max(value * (1 - value), 0)
      let estimated =
        binomialVariance > 0 && variance > 0 && patientCount > 1
        ? binomialVariance / variance : Double(sampleSize.effectiveCount)
      // The count is tiny for a value that is almost 0, and the reciprocal of its square must be finite.
      let count = min(max(estimated, 1e-100), strata.isEmpty ? .infinity : sampleSize.maxIndependentCount)
      let shrinkage = 1 / (1 + t * t / count)
      center = (value + t * t / (2 * count)) * shrinkage
      halfWidth = t * (binomialVariance / count + t * t / (4 * count * count)).squareRoot() * shrinkage
    } else if patientCount == 1 {
      return Estimate(value: value)
    }
    // At the ends of the range, rounding could exclude the estimate.
    let lower = min(max(center - halfWidth, range.lowerBound), value)
    let upper = max(min(center + halfWidth, range.upperBound), value)
    return Estimate(value: value, interval: ConfidenceInterval(lower: lower, upper: upper, confidence: 0.95))
  }

  /// Returns the scores of the mean over several tasks, such as labels; `nil` without tasks.
  ///
  /// A patient's influences on all tasks are added before they are squared, which allows for errors that tasks have in
  /// common. A task that lacks a fold or a seed takes part in it with its mean, so that all tasks count equally.
  /// - Parameter patients: for each task, the number among all tasks of each of its patients.
  package static func averaging(_ tasks: [ModelScores], patients: [[Int]]) -> ModelScores? {
    guard var all = tasks.first, tasks.count > 1 else { return tasks.first }
    let unitsByTask = zip(tasks, patients).map { task, patients in task.units.mapValues { $0.clustered(by: patients) } }
    all.byReplicate = [:]
    for key in Set(unitsByTask.flatMap(\.keys)) {
      let mean = LinearizedMetric.mean(unitsByTask.compactMap { $0[key] ?? .mean($0.valuesInKeyOrder) })
      // Without weights, the folds are not collapsed a second time.
      all.byReplicate[key] = mean.map { LinearizedMetric(value: $0.value, influences: $0.influences) }
    }
    all.patientCount = tasks.map(\.patientCount).max() ?? 0
    // The rarer class of a task limits both. Its patients may be too few to show their variance.
    all.strata = tasks.compactMap { $0.strata.min() }.flatMap { [$0, $0] }
    all.taskCount = tasks.count
    all.areStable = tasks.allSatisfy(\.areStable)
    all.areDeterministic = tasks.allSatisfy(\.areDeterministic)
    return all
  }

  /// The 95 % t interval of the mean over the models, or over the folds of a cross-validation: what further models
  /// would reach on the same patients. It is `nil` unless at least two of them differ.
  package var intervalOverModels: ConfidenceInterval? {
    let metrics = units.valuesInKeyOrder
    let squares = squaredDeviations(ofScaled: metrics.map(\.value))
    guard squares > 0, let value = LinearizedMetric.mean(metrics)?.value else { return nil }
    let count = metrics.count
    let t = studentTQuantile(upperTail: 0.025, degreesOfFreedom: min(count - 1, maxDegreesOfFreedom))
    let halfWidth = t * (squares / Double(count * (count - 1))).squareRoot()
    return ConfidenceInterval(
      lower: min(max(value - halfWidth, range.lowerBound), value),
      upper: max(min(value + halfWidth, range.upperBound), value), confidence: 0.95)
  }
}

extension LinearizedMetric {
  /// The variance over samples of other patients, if there is an influence per patient.
  func variance(patientCount: Int) -> Double {
    influences.reduce(0) { $0 + $1 * $1 } * Double(patientCount) / Double(max(patientCount - 1, 1))
  }
}

extension Dictionary where Key: Comparable {
  /// The values in a reproducible order. That of a dictionary, and thus the rounding of a sum, changes from run to run.
  package var valuesInKeyOrder: [Value] { sorted { $0.key < $1.key }.map(\.value) }
}

/// The limit of the degrees of freedom. With more, the t distribution hardly changes, and takes longer to compute.
package let maxDegreesOfFreedom = 200
