import Images
import Models
import Statistics
import Studies
import TrialResults

/// The results of testing a single model file on a test set, and the findings that follow from those results.
package struct Audit: Sendable {
  /// Something that the audit has found out about the model.
  package enum Finding: Sendable, Equatable {
    /// The model is clearly better under other inference settings than the assumed ones.
    case inference(InferenceSettingsCheck.Finding)

    /// The balanced accuracy is not clearly above chance.
    case guessing(accuracy: Estimate, chance: Double)

    case missedClasses([MissedClass])

    /// The result of the swap test.
    case background(Drop)

    /// The accuracy of a model that has no `guessing` finding. `obstacle` is the reason why the swap test has no
    /// result, or `nil` if it has a result.
    case accuracy(Estimate, obstacle: SwapResult.Obstacle?)
  }

  package let format: ImageFormat
  package let region: RegionSource

  /// The predictions for the images, and the swap test if it was tried.
  package let result: TrialResult

  package let byImage: ClassifierPredictions

  /// One prediction per patient; `nil` unless `ImageDataset.hasPatients`.
  package let byPatient: ClassifierPredictions?

  /// The `ImageDataset.patientIndices` of the `counted` predictions; empty if they are independent.
  private let patients: [Int]

  package let examples: TrialExamples
  private let inference: InferenceSettingsCheck.Finding?

  package init(
    format: ImageFormat, region: RegionSource, result: TrialResult, byImage: ClassifierPredictions,
    byPatient: ClassifierPredictions?, patients: [Int] = [],
    examples: TrialExamples, inference: InferenceSettingsCheck.Finding?
  ) {
    self.format = format
    self.region = region
    self.result = result
    self.byImage = byImage
    self.byPatient = byPatient
    self.patients = byPatient == nil ? patients : []
    self.examples = examples
    self.inference = inference
  }

  /// The predictions from which the metrics are computed: per patient if available, and otherwise per image.
  package var counted: ClassifierPredictions { byPatient ?? byImage }

  package var metrics: PredictionMetrics.Estimates {
    PredictionMetrics(counted, format: format, patients: patients).overall
  }

  /// The number of classes that the test set has.
  package var testedClassCount: Int { Set(counted.trueClasses).count }

  /// The balanced accuracy or, if all images are of one class, the accuracy.
  package var accuracy: Estimate {
    let metrics = metrics
    // There is at least one prediction.
    return metrics[.balancedAccuracy] ?? metrics[.testAccuracy] ?? Estimate(value: .nan, interval: nil)
  }

  /// The swap test's accuracy with backgrounds from the object's own class, minus its accuracy with backgrounds from
  /// another class; `nil` without a swap test.
  package var backgroundGap: Drop? {
    guard case .tested(let control, let swapped) = result.swap else { return nil }
    return Drop(from: ModelScores(control.accuracy).mean(), to: ModelScores(swapped.accuracy).mean())
  }

  /// See `Drop.isFromSpreadEvidence`.
  package var hasSpreadEvidence: Bool {
    let swapped = ModelScores(result.swap?[.swapAccuracy]?.accuracy).mean()
    return backgroundGap?.isFromSpreadEvidence(in: [result], swapped: swapped, chance: 1 / Double(testedClassCount))
      == true
  }

  /// The findings, the most important first. There is at least one.
  package var findings: [Finding] {
    let accuracy = accuracy
    let chance = 1 / Double(testedClassCount)
    let start = [inference.map(Finding.inference)].compactMap(\.self)
    let missed = MissedClass.all(in: MeanConfusion(counted.confusion), classes: format.classes)
    let failures = missed.isEmpty ? [] : [Finding.missedClasses(missed)]
    let balanced = counted.accuracy(strata: counted.trueClasses)
    let scores = ModelScores(patients.isEmpty ? balanced : balanced?.clustered(by: patients))
    // The swap test says nothing about a model that cannot classify the original images.
    guard testedClassCount == 1 || scores.isAboveChance(chance) else {
      return start + [.guessing(accuracy: accuracy, chance: chance)] + failures
    }
    guard let gap = backgroundGap else {
      return start + failures + [.accuracy(accuracy, obstacle: result.swap?.obstacle ?? .notRun)]
    }
    let both: [Finding] = [.background(gap), .accuracy(accuracy, obstacle: nil)]
    return start + failures + (gap.size > Drop.tolerance && !hasSpreadEvidence ? both : both.reversed())
  }
}
