import Statistics
import Studies

/// The logits of images or patients that a model has not learned from, and their true classes.
struct HeldOutLogits {
  var logits: [[Float]] = []
  var classes: [Int] = []

  /// The mitigations' offsets to the logits; empty if there are none.
  var offsets: [[Float]] = []

  /// The calibration and the threshold; `nil` without observations, and unless all logits are finite.
  var rule: DecisionRule? {
    guard !logits.isEmpty, logits.joined().allSatisfy(\.isFinite) else { return nil }
    return DecisionRule(logits: logits, classes: classes, offsets: offsets)
  }
}

/// A model's decisions on the validation images. They are calibrated, like those on test images.
struct Validation {
  let rule: DecisionRule
  let decisions: [Decision]
  let accuracy: Double

  /// The mean accuracy over the classes; `nil` if it equals `accuracy`.
  let balancedAccuracy: Double?

  init(of heldOut: HeldOutLogits, by rule: DecisionRule) {
    self.rule = rule
    decisions = heldOut.logits.map { rule($0) }
    let isCorrect = zip(decisions, heldOut.classes).map { $0.classIndex == $1 }
    accuracy = Double(isCorrect.count { $0 }) / Double(isCorrect.count)
    let balanced = Studies.balancedAccuracy(isCorrect, classes: heldOut.classes)
    balancedAccuracy = balanced == accuracy ? nil : balanced
  }
}
