import Studies
import TrialResults

/// A test image with the region that a model has predicted.
package struct RegionExample: Sendable, Equatable {
  let experiment: String
  let arm: String
  let trialID: String

  /// The name of an external test set; `nil` for the study's own test images.
  let testSet: String?

  /// The example, whose role is `.region`.
  let example: TrialExamples.Example

  static func all(in saved: TrialExamples?, of trial: Trial, testSet: String?) -> [RegionExample] {
    (saved?.examples ?? []).filter { $0.role == .region }.map { example in
      RegionExample(
        experiment: trial.experiment.name, arm: trial.arm.name, trialID: trial.id, testSet: testSet, example: example)
    }
  }
}
