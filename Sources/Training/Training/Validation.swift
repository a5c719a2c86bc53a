import Statistics
import TrialResults

/// A model's decisions on the validation images. They are calibrated, like those on test images. The rule is usually
/// fitted to these images, which makes the accuracy a little optimistic if they are few.
struct Validation {
  let rule: DecisionRule
  let decisions: [Decision]
  let accuracy: Double

  /// The mean accuracy over the classes; `nil` if it equals `accuracy`.
  let balancedAccuracy: Double?

  init(of heldOut: LabeledLogits, by rule: DecisionRule) {
    self.rule = rule
    decisions = heldOut.logits.map { rule($0) }
    let isCorrect = zip(decisions, heldOut.classes).map { $0.classIndex == $1 }
    accuracy = Double(isCorrect.count { $0 }) / Double(isCorrect.count)
    let balanced = TrialResults.balancedAccuracy(isCorrect, classes: heldOut.classes)
    balancedAccuracy = balanced == accuracy ? nil : balanced
  }
}
