/// The difference between the means of two arms, whose uncertainty comes from the patients and from the models.
///
/// The two variances are added, as in the multi-bootstrap (Sellam et al., ICLR 2022), but computed without resampling:
///
/// - The patients' variance is the sum of their squared influences on the difference. Arms are paired by patient.
/// - The models' variance is the variance of the differences between matched models, without the part that the sampling
///   of patients explains, divided by their number. In a cross-validation, the units are the folds. Since their
///   training sets overlap, the variance divided by folds - 1 is added (Nadeau and Bengio, Machine Learning 52, 2003).
///
/// If the tested patients are those of a cross-validation, both are multiplied by `crossValidationFactor`. If both arms
/// are also stable (`ModelScores.areStable`), the scatter of their folds is only the sampling of patients again, and
/// the models' variance is 0. That is our inference from Bayle et al. (NeurIPS 2020).
///
/// It is a t-test with Satterthwaite's degrees of freedom. Their upper limit and `SampleSize` are our additions.
package struct PooledDifference: Sendable {
  /// The mean of the reference's models that are compared.
  package let reference: Double

  /// The mean of the arm's models that are compared.
  package let arm: Double

  /// The number of patients; 0 if the influences of the patients are unknown.
  package let patientCount: Int

  /// See `SampleSize.effectiveCount`; 0 if the patients are unknown.
  package let effectivePatientCount: Int

  package let patientVariance: Double

  /// The number of folds or, for a single split, of pairs or of the models in the smaller arm. Identical models count
  /// once.
  package let unitCount: Int

  /// The variance that is due to the models. It is `nil` for a single unit, unless the training has no randomness: the
  /// interval and p-value then describe these models, and not their arms.
  package let modelVariance: Double?

  /// Whether the models add no variance, since both arms are stable in a cross-validation.
  package let areStable: Bool

  /// The 95 % confidence interval of `arm - reference`; `nil` if neither variance is known.
  package let interval: ConfidenceInterval?

  /// The two-sided p-value.
  package let p: Double

  /// How much larger the variance of a cross-validation is than that of independent tests.
  ///
  /// Each patient helps to train the models that test the others, which correlates their errors. No estimate of that
  /// from one cross-validation is unbiased (Bengio and Grandvalet, JMLR 5, 2004). The true factor is near 1 for models
  /// that have enough patients, and 2 for models that learn only noise. This one keeps the rate of false differences
  /// below 7 % for both in `FittedHeadsTests`.
  package static let crossValidationFactor = 1.8

  /// The value of `arm - reference`, with its interval.
  package var difference: Estimate { Estimate(value: arm - reference, interval: interval) }

  package var variance: Double { patientVariance + (modelVariance ?? 0) }

  /// - Parameter isMatched: whether models of the same replicate are pairs. Those without a partner are then left out.
  /// - Returns: `nil` if there is nothing to compare.
  package init?(_ arm: ModelScores, minus reference: ModelScores, isMatched: Bool) {
    guard let units = ComparedUnits(arm, reference, isMatched: isMatched) else { return nil }
    self.arm = units.armMean.value
    self.reference = units.referenceMean.value
    unitCount = units.count

    let patients = units.patientVariance
    patientCount = patients?.count ?? 0
    effectivePatientCount = patients?.effectiveCount ?? 0

    let models = units.modelVariance
    areStable = models == .stable
    modelVariance =
      switch models {
      case .unknown: nil
      case .deterministic, .stable: 0
      case .estimated(let variance): variance
      }

    let test = Self.degreesOfFreedom(patients, models, unitCount: units.count).map(TTest.init)
    patientVariance = max(patients?.value ?? 0, test?.variance(halfWidth: patients?.minHalfWidth ?? 0) ?? 0)
    let variance = patientVariance + (modelVariance ?? 0)
    interval = test?.interval(of: self.arm - self.reference, variance: variance, range: arm.range)
    p = test?.p(of: self.arm - self.reference, variance: variance) ?? 1
  }

  /// Returns Satterthwaite's degrees of freedom; `nil` if neither variance is known.
  private static func degreesOfFreedom(
    _ patients: ComparedUnits.PatientVariance?, _ models: ComparedUnits.ModelVariance, unitCount: Int
  ) -> Int? {
    guard case .estimated(let ofModels) = models else { return patients.map { $0.effectiveCount - 1 } }
    guard let patients else { return unitCount - 1 }
    let ofPatients = max(patients.value, patients.minHalfWidth * patients.minHalfWidth / 4)
    let total = ofPatients + ofModels
    let spread =
      ofPatients * ofPatients / Double(patients.effectiveCount - 1) + ofModels * ofModels / Double(unitCount - 1)
    // Two or three models often agree by chance, and Satterthwaite's formula then trusts their small variance. The
    // limit keeps the rate of false differences near 5 % in `PooledDifferenceTests`.
    return Int(min(total * total / spread, Double((unitCount - 1) * (unitCount - 1))).rounded())
  }
}
