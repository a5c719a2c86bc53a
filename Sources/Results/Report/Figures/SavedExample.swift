import Studies
import TrialResults

/// An example image that a trial has saved, with its origin.
package struct SavedExample: Sendable {
  let experiment: String
  let arm: String
  let trialID: String

  /// The name of an external test set; `nil` for the study's own test images.
  let testSet: String?

  let example: TrialExamples.Example

  static func all(in saved: TrialExamples?, of trial: Trial, testSet: String? = nil) -> [SavedExample] {
    (saved?.examples ?? []).map { example in
      SavedExample(
        experiment: trial.experiment.name, arm: trial.armName, trialID: trial.id, testSet: testSet, example: example)
    }
  }
}
