/// The units of two arms that a `PooledDifference` compares, which are folds or models, and their two variances.
struct ComparedUnits {
  /// The uncertainty from the sampling of the patients.
  struct PatientVariance {
    let value: Double
    let count: Int
    let effectiveCount: Int

    /// See `SampleSize.minHalfWidth(of:)`.
    let minHalfWidth: Double
  }

  /// The uncertainty from the training.
  enum ModelVariance: Equatable {
    /// One model says nothing about others.
    case unknown

    /// The training has no randomness, and there is one training set.
    case deterministic

    /// See `ModelScores.areStable`.
    case stable
    case estimated(Double)
  }

  private let arm: ModelScores
  private let reference: ModelScores
  private let armUnits: [LinearizedMetric]
  private let referenceUnits: [LinearizedMetric]

  /// The independent samples whose scatter is due to the training: the differences of pairs, or each random arm.
  private let samples: [[LinearizedMetric]]

  let armMean: LinearizedMetric
  let referenceMean: LinearizedMetric

  /// Fails if there is nothing to compare.
  init?(_ arm: ModelScores, _ reference: ModelScores, isMatched: Bool) {
    self.arm = arm
    self.reference = reference
    let first = isMatched ? arm.matched(with: reference).units : arm.units
    let second = isMatched ? reference.matched(with: arm).units : reference.units
    // Models of the same fold have the same training and test images, even if they are not matched.
    let isPaired = arm.foldCount != nil || (isMatched && !arm.areDeterministic && !reference.areDeterministic)
    armUnits = first.filter { !isPaired || second[$0.key] != nil }.valuesInKeyOrder
    referenceUnits = second.filter { !isPaired || first[$0.key] != nil }.valuesInKeyOrder
    samples =
      isPaired
      ? [zip(armUnits, referenceUnits).map { $0.subtracting($1) }]
      : (arm.areDeterministic ? [] : [armUnits]) + (reference.areDeterministic ? [] : [referenceUnits])
    guard let armMean = LinearizedMetric.mean(armUnits), let referenceMean = LinearizedMetric.mean(referenceUnits)
    else { return nil }
    self.armMean = armMean
    self.referenceMean = referenceMean
  }

  /// The number of units in the smallest sample. Identical models count once.
  var count: Int { samples.map(\.count).min() ?? 1 }

  /// The sum of the squared influences of the patients on the difference; `nil` if these are unknown.
  var patientVariance: PatientVariance? {
    guard knowsPatients else { return nil }
    let difference = armMean.subtracting(referenceMean)
    let count = min(arm.patientCount, reference.patientCount)
    return PatientVariance(
      value: arm.varianceFactor * difference.variance(patientCount: count), count: count,
      effectiveCount: max(min(arm.sampleSize.effectiveCount, reference.sampleSize.effectiveCount), 2),
      minHalfWidth: max(arm.sampleSize.minHalfWidth(of: difference), reference.sampleSize.minHalfWidth(of: difference)))
  }

  /// The variance of the samples' means, with Nadeau and Bengio's term for the overlap of the training sets of folds.
  var modelVariance: ModelVariance {
    guard count > 1 else { return samples.isEmpty && knowsPatients ? .deterministic : .unknown }
    if knowsPatients, arm.isCrossValidated, arm.areStable, reference.areStable { return .stable }
    let overlap = arm.foldCount.map { 1 / Double($0 - 1) } ?? 0
    let variance = samples.reduce(0) { $0 + scatter(of: $1) * (1 / Double($1.count) + overlap) }
    return .estimated(knowsPatients ? arm.varianceFactor * variance : variance)
  }

  private var knowsPatients: Bool {
    min(arm.patientCount, reference.patientCount) > 0
      && (armUnits + referenceUnits).allSatisfy { !$0.influences.isEmpty }
  }

  /// Returns the sample variance of some units, minus what the sampling of their patients contributes to it.
  private func scatter(of units: [LinearizedMetric]) -> Double {
    guard let mean = LinearizedMetric.mean(units) else { return 0 }
    let deviations = units.map { $0.subtracting(mean) }
    let ofPatients = knowsPatients ? deviations.flatMap(\.influences).reduce(0) { $0 + $1 * $1 } : 0
    return max(deviations.reduce(0) { $0 + $1.value * $1.value } - ofPatients, 0) / Double(units.count - 1)
  }
}

extension ModelScores {
  /// Returns the models that have a partner. A model without randomness is the partner of every seed.
  fileprivate func matched(with other: ModelScores) -> ModelScores {
    guard !areDeterministic, !other.areDeterministic else { return self }
    var matched = self
    matched.byReplicate = byReplicate.filter { other.byReplicate[$0.key] != nil }
    return matched
  }
}
