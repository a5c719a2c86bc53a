/// The results of an arm's models, and how the models were tested.
package struct ModelScores: Sendable {
  /// By replicate, with an influence per patient. Without influences, only the scatter of the models is known.
  package var byReplicate: [Int: LinearizedMetric]

  /// In a cross-validation, replicate k is tested on fold k modulo this number; `nil` for a single split.
  package var foldCount: Int?

  /// The number of independent patients, or images, on which any of the models was tested.
  package var patientCount: Int

  /// The most independent observations that the metric can be worth, such as the number of positives for a
  /// sensitivity; `nil` if every patient counts.
  package var maxEffectiveCount: Int?

  /// Whether all models that learn from the same images are identical, so that replicates add nothing.
  package var areDeterministic = false

  package init(byReplicate: [Int: LinearizedMetric], foldCount: Int?, patientCount: Int) {
    self.byReplicate = byReplicate
    self.foldCount = foldCount
    self.patientCount = patientCount
  }

  /// The mean of each fold, so that repeating a fold does not make it count twice, or else the replicates.
  fileprivate var units: [Int: LinearizedMetric] {
    let replicates = byReplicate.sorted { $0.key < $1.key }
    return Dictionary(grouping: replicates) { $0.key % (foldCount ?? .max) }
      .compactMapValues { LinearizedMetric.mean($0.map(\.value)) }
  }

  /// Returns the mean of the models, with its 95 % interval over the patients: what these models would reach on other
  /// patients like them. The interval is Wilson's for the effective number of patients (Korn and Graubard, Survey
  /// Methodology 24, 1998), or a t interval unless the metric `isFraction`. Returns `nil` without models.
  package func mean(isFraction: Bool) -> Estimate? {
    guard let mean = LinearizedMetric.mean(units.sortedValues) else { return nil }
    guard patientCount > 1, !mean.influences.isEmpty else { return Estimate(value: mean.value) }
    let value = mean.value
    let variance = mean.variance(patientCount: patientCount)
    let t = studentTQuantile(upperTail: 0.025, degreesOfFreedom: min(patientCount - 1, maxDegreesOfFreedom))
    var center = value
    var halfWidth = t * variance.squareRoot()
    if isFraction {
      let binomialVariance = max(value * (1 - value), 0)
      let count = binomialVariance > 0 && variance > 0 ? binomialVariance / variance : Double(patientCount)
      let shrinkage = 1 / (1 + t * t / count)
      center = (value + t * t / (2 * count)) * shrinkage
      halfWidth = t * (binomialVariance / count + t * t / (4 * count * count)).squareRoot() * shrinkage
    }
    let lower = max(center - halfWidth, 0)
    let upper = isFraction ? min(center + halfWidth, 1) : center + halfWidth
    return Estimate(value: value, interval: ConfidenceInterval(lower: lower, upper: upper, confidence: 0.95))
  }
}

/// The difference between the means of two arms, whose uncertainty comes from the patients and from the models.
///
/// The two variances are added, as in the multi-bootstrap (Sellam et al., ICLR 2022), but computed without resampling:
///
/// - That of the patients is the sum of their squared influences on the difference. Arms are paired by patient.
/// - That of the models is the variance of the differences between matched models, divided by their number. In a
///   cross-validation, the units are the folds, and the factor 1 / n becomes 1 / n + 1 / (folds - 1), since the
///   training sets overlap (Nadeau and Bengio, Machine Learning 52, 2003).
///
/// Both contain the chance errors of single models on single patients, so that the test is somewhat conservative. It is
/// a t-test with Satterthwaite's degrees of freedom.
package struct PooledDifference: Sendable {
  /// The mean of the reference's models that are compared.
  package let reference: Double

  /// The mean of the arm's models that are compared.
  package let arm: Double

  /// 0 if the influences of the patients are unknown.
  package let patientCount: Int

  package let patientVariance: Double

  /// The number of folds or, for a single split, of pairs or of the models in the smaller arm.
  package let unitCount: Int

  /// `nil` for a single unit: the interval and p-value then describe these models, and not their arms.
  package let modelVariance: Double?

  /// The 95 % confidence interval of `arm - reference`; `nil` if neither variance is known.
  package let interval: ConfidenceInterval?

  /// Two-sided.
  package let p: Double

  package var variance: Double { patientVariance + (modelVariance ?? 0) }

  /// - Parameter isMatched: whether models of the same replicate are pairs. Those without a partner are then left out.
  /// - Returns: `nil` if there is nothing to compare.
  package init?(_ arm: ModelScores, minus reference: ModelScores, isMatched: Bool) {
    var arm = arm
    var reference = reference
    if isMatched {
      arm.byReplicate = arm.byReplicate.filter { reference.byReplicate[$0.key] != nil }
      reference.byReplicate = reference.byReplicate.filter { arm.byReplicate[$0.key] != nil }
    }
    // Models of the same fold have the same training and test images, even if they are not matched.
    let isPaired = isMatched || arm.foldCount != nil
    let allArmUnits = arm.units
    let allReferenceUnits = reference.units
    let armUnits = allArmUnits.filter { !isPaired || allReferenceUnits[$0.key] != nil }.sortedValues
    let referenceUnits = allReferenceUnits.filter { !isPaired || allArmUnits[$0.key] != nil }.sortedValues
    guard let armMean = LinearizedMetric.mean(armUnits), let referenceMean = LinearizedMetric.mean(referenceUnits)
    else { return nil }
    self.arm = armMean.value
    self.reference = referenceMean.value
    var difference = armMean
    difference.add(referenceMean, times: -1)

    let count = min(arm.patientCount, reference.patientCount)
    let knowsPatients = count > 1 && (armUnits + referenceUnits).allSatisfy { !$0.influences.isEmpty }
    patientCount = knowsPatients ? count : 0
    // If no patient tells the arms apart, up to 3 in n still may (the rule of three), which is two standard errors.
    let minStandardError = 1.5 / Double(max(count, 1))
    patientVariance =
      knowsPatients ? max(difference.variance(patientCount: count), minStandardError * minStandardError) : 0

    let unitCount = min(armUnits.count, referenceUnits.count)
    self.unitCount = unitCount
    let samples: [[Double]]
    if isPaired {
      samples = [zip(armUnits, referenceUnits).map { $0.value - $1.value }]
    } else {
      samples = [armUnits.map(\.value), referenceUnits.map(\.value)]
    }
    let overlap = arm.foldCount.map { 1 / Double($0 - 1) } ?? 0
    let modelVariance =
      unitCount < 2 ? nil : samples.reduce(0) { $0 + sampleVariance($1) * (1 / Double($1.count) + overlap) }
    self.modelVariance = modelVariance

    guard knowsPatients || modelVariance != nil else {
      interval = nil
      p = 1
      return
    }
    let degreesOfFreedom = Self.degreesOfFreedom(
      patients: (patientVariance, patientCount), models: modelVariance.map { ($0, unitCount) })
    let standardError = (patientVariance + (modelVariance ?? 0)).squareRoot()
    let halfWidth = standardError * studentTQuantile(upperTail: 0.025, degreesOfFreedom: degreesOfFreedom)
    interval = ConfidenceInterval(
      lower: difference.value - halfWidth, upper: difference.value + halfWidth, confidence: 0.95)
    // The limit keeps t finite if all models agree exactly.
    let t = min(abs(difference.value) / max(standardError, .leastNormalMagnitude), 1e9)
    p = max(1 - studentTCentralProbability(t, degreesOfFreedom: degreesOfFreedom), .ulpOfOne)
  }

  private static func degreesOfFreedom(
    patients: (variance: Double, count: Int), models: (variance: Double, count: Int)?
  ) -> Int {
    guard let models else { return min(patients.count - 1, maxDegreesOfFreedom) }
    let modelDegrees = models.count - 1
    guard patients.count > 1 else { return modelDegrees }
    let total = patients.variance + models.variance
    let spread =
      patients.variance * patients.variance / Double(patients.count - 1)
      + models.variance * models.variance / Double(modelDegrees)
    // Two or three models often agree by chance, and Satterthwaite's formula then trusts their small variance. The
    // limit keeps the rate of false differences near 5 % in `PooledDifferenceTests`.
    let limit = min(modelDegrees * modelDegrees, maxDegreesOfFreedom)
    return max(Int(min(total * total / spread, Double(limit)).rounded()), 1)
  }
}

/// With more, the t distribution hardly changes, and takes longer to compute.
private let maxDegreesOfFreedom = 200

private func sampleVariance(_ values: [Double]) -> Double {
  let mean = values.reduce(0, +) / Double(values.count)
  return values.reduce(0) { $0 + ($1 - mean) * ($1 - mean) } / Double(values.count - 1)
}

extension LinearizedMetric {
  /// The variance over samples of other patients, if there is an influence per patient.
  fileprivate func variance(patientCount: Int) -> Double {
    influences.reduce(0) { $0 + $1 * $1 } * Double(patientCount) / Double(patientCount - 1)
  }
}

extension [Int: LinearizedMetric] {
  fileprivate var sortedValues: [LinearizedMetric] { sorted { $0.key < $1.key }.map(\.value) }
}
