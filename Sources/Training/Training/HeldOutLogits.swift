import Statistics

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
