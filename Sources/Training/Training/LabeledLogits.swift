import Statistics

/// The logits of images or patients, and their true classes.
struct LabeledLogits {
  var logits: [[Float]] = []
  var classes: [Int] = []

  /// The patient of each image; empty for patients.
  var patients: [Int] = []

  /// The mitigations' offsets to the logits; empty if there are none.
  var offsets: [[Float]] = []

  /// The calibration and the threshold, for which the model must not have learned from the observations; `nil` without
  /// any, and unless all logits are finite.
  var rule: DecisionRule? {
    guard !logits.isEmpty, logits.joined().allSatisfy(\.isFinite) else { return nil }
    return DecisionRule(logits: logits, classes: classes, offsets: offsets)
  }
}
