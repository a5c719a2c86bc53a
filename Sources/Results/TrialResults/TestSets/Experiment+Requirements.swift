import Attribution
import Datasets
import Documents
import Images
import Mitigations
import Models
import Statistics
import Studies

extension Experiment {
  /// Returns a warning for each method and metric that cannot work as described on these images.
  /// - Parameter seed: the seed of the experiment's images.
  func requirementWarnings(folds: [ImageSets], seed: UInt64) -> (
    ofMethods: [DatasetWarning], ofMetrics: [DatasetWarning]
  ) {
    let used = folds.map(\.withoutUnselectedSlices)
    let counts = SampleCounts(used)
    let ofMethods = alternatives.flatMap(\.mitigations).filter { $0.ignored == nil }.map(\.type).uniqued().flatMap {
      kind in
      kind.sampleRequirements(hasMasks: !source.format.segments.isEmpty).map { ("`\(kind.name)`", $0) }
    }
    let ofMasks = used.flatMap { maskWarnings(on: $0, seed: seed) }.uniqued()
    let unreachable = DatasetWarning(
      "No number of patients can ensure `sensitivity: 1`. The sensitivity on new images will be lower.",
      canOverturnConclusion: true)
    return (
      ofMasks + ofMethods.compactMap { counts.warning(about: $1, of: $0) },
      requirementsOfEvaluation.compactMap { counts.warning(about: $1, of: $0) }
        + (evaluation.sensitivity == 1 ? [unreachable] : [])
    )
  }

  private var requirementsOfEvaluation: [(subject: String, SampleRequirement)] {
    // Last-layer retraining leaves only half of the validation patients for the score and the threshold.
    let factor = source.format.hasGroupColumn && alternatives.contains(where: \.retrainsLastLayer) ? 2 : 1
    let groupSize = Outcomes.minPatientsPerSubgroup
    let omission = "Smaller groups are left out, so that a model can fail on them unnoticed."
    var all = [
      ("The worst-group accuracy", SampleRequirement(groupSize, in: [.test], per: .subgroups, otherwise: omission))
    ]
    if isSearch || alternatives.contains(where: \.comparesEpochs) {
      let metric = SelectionMetric(of: self)
      var needs = [SampleRequirement(factor, in: [.validation], per: .classes, otherwise: "It ignores these classes.")]
      if metric == .score || metric == .worstGroupAccuracy {
        needs.append(SampleRequirement(factor * groupSize, in: [.validation], per: .subgroups, otherwise: omission))
      }
      if metric == .score, scoreIncludesRobustness {
        needs.append(
          SampleRequirement(factor, in: [.validation], per: .masksByClass, otherwise: "It may miss a shortcut."))
      }
      all += needs.map { ("The \(metric.title)", $0) }
    }
    if let sensitivity = evaluation.sensitivity, sensitivity < 1 {
      // With `refit`, every training image is held out in one inner fold, so training images also count toward the
      // positives that set the threshold.
      let hasInnerFolds = alternatives.allSatisfy(\.refit) && source.customDataset?.settings.folds != .sites
      let need = SampleRequirement(
        factor * OperatingPoint.minPositiveCount(forSensitivity: sensitivity),
        in: hasInnerFolds ? [.training, .validation] : [.validation],
        per: .positiveClass, otherwise: "The sensitivity on new images will be lower.")
      all.append(("`sensitivity: \(sensitivity)`", need))
    }
    if source.format.patients.isRequired {
      let consequence = "Patients are classified by the mean logits of their images instead."
      all.append(
        (
          "The classifier of patients",
          SampleRequirement(PatientFormat.minPatientCount, in: [.training], per: .all, otherwise: consequence)
        ))
    }
    return all
  }

  /// Returns a warning for each mitigation that would have no effect, given the masks of the training images.
  private func maskWarnings(on sets: ImageSets, seed: UInt64) -> [DatasetWarning] {
    guard sets.training.hasMask.contains(true) else { return [] }
    let cache = MitigationMasks.Cache()
    // The regions that a localizer predicts are unknown before it is trained.
    return namedAlternatives.filter { !$0.settings.usesPredictedRegion }.flatMap { arm, settings in
      settings.mitigations.filter { $0.type.addsLossTerm && $0.maskFraction > 0 && $0.ignored == nil }.compactMap {
        mitigation -> DatasetWarning? in
        guard let network = try? settings.backbone(for: source.format) else { return nil }
        let problem = mitigation.implementation.problem(in: network) {
          MitigationMasks(
            mitigation.mask, ofTrainingImagesIn: sets, fraction: mitigation.maskFraction,
            negatives: mitigation.type.negativeMask,
            predicted: nil, seed: seed, cache: cache)
        }
        return problem.map {
          DatasetWarning(
            "`\(mitigation.type.name)` has no effect in the arm \(arm.baseName): \($0).", canOverturnConclusion: true)
        }
      }
    }.uniqued()
  }
}
