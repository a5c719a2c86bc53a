import Foundation

/// The last steps of a classifier, from its logits to a decision: a calibration and an operating point.
package struct DecisionRule: Codable, Sendable, Equatable {
  package let calibration: Calibration
  package private(set) var operatingPoint: OperatingPoint

  /// `heldOut[c]` has the calibrated probabilities of class `c` for the held-out observations of class `c`, in
  /// ascending order. They are stored so that a threshold for another sensitivity can be chosen later. The array is
  /// empty if there are more than two classes.
  private var heldOut: [[Float]]

  /// The maximum number of probabilities that are stored per class. If a class has more observations, evenly spaced
  /// quantiles are stored instead.
  private static let maxHeldOutCount = 999

  /// Creates the rule that takes the logits as they are, and predicts the most probable class.
  package init(classCount: Int) {
    self.init(Calibration(classCount: classCount), OperatingPoint(classCount: classCount))
  }

  package init(_ calibration: Calibration, _ operatingPoint: OperatingPoint) {
    self.calibration = calibration
    self.operatingPoint = operatingPoint
    heldOut = []
  }

  /// Fits the calibration to held-out observations, and chooses the operating point that maximizes the balanced
  /// accuracy.
  /// - Parameters:
  ///   - logits: observations x classes, all finite, with at least one row.
  ///   - offsets: `offsets[i][c]` is `log P(group of observation i | class c)`; empty for no offsets. With offsets, the
  ///     rule is fitted for a population in which group and class are independent.
  package init(logits: [[Float]], classes: [Int], offsets: [[Float]] = []) {
    calibration = Calibration(logits: logits, classes: classes, offsets: offsets)
    let probabilities = logits.map(calibration.probabilities)
    // With offsets, the threshold is not optimized, since that would favor the frequent combinations of class and
    // group.
    operatingPoint =
      offsets.isEmpty
      ? OperatingPoint(balancing: probabilities, classes: classes)
      : OperatingPoint(prevalencesOf: classes, classCount: logits[0].count)
    heldOut = (logits[0].count == 2 ? [0, 1] : []).map { classIndex in
      let all = zip(probabilities, classes).filter { $1 == classIndex }.map { $0.0[classIndex] }.sorted()
      let count = min(all.count, Self.maxHeldOutCount)
      return (0..<count).map { all[$0 * all.count / count] }
    }
  }

  /// Returns a rule with the same calibration whose cutoffs are the class frequencies in `classes`. Unlike an optimized
  /// threshold, these cutoffs cannot overfit the observations.
  package func withPrevalences(of classes: [Int]) -> DecisionRule {
    DecisionRule(calibration, OperatingPoint(prevalencesOf: classes, classCount: calibration.intercepts.count))
  }

  /// Returns a copy of the rule whose threshold is set to reach a target sensitivity. Returns `nil` unless there are
  /// two classes and the rule was fitted on at least one positive observation.
  package func withSensitivity(_ sensitivity: Double, positiveClass: Int) -> DecisionRule? {
    guard heldOut.indices.contains(positiveClass), !heldOut[positiveClass].isEmpty else { return nil }
    var rule = self
    let point = OperatingPoint(sensitivity: sensitivity, positives: heldOut[positiveClass])
    rule.operatingPoint = positiveClass == 1 ? point : point.reversed
    return rule
  }

  /// The rule with the log-odds of `heldOut` rounded down to quarters, since an exact probability identifies its image.
  /// The threshold for a sensitivity can only fall by that.
  package var withRoundedObservations: DecisionRule {
    var rule = self
    rule.heldOut = heldOut.map { probabilities in
      probabilities.map { min($0, 1 / (1 + exp(-(4 * log($0 / (1 - $0))).rounded(.down) / 4))) }
    }
    return rule
  }

  /// Returns a warning if the rule was fitted on too few positive observations to ensure the sensitivity; otherwise
  /// `nil`.
  package func warning(aboutSensitivity sensitivity: Double, positiveClass: Int) -> String? {
    guard heldOut.indices.contains(positiveClass) else { return nil }
    return OperatingPoint.warning(aboutSensitivity: sensitivity, positiveCount: heldOut[positiveClass].count)
  }

  package func callAsFunction(_ logits: [Float]) -> Decision {
    Decision(logits: calibration.calibrated(logits), operatingPoint: operatingPoint)
  }

  /// Whether the rule, which may come from a file, can be applied to logits of this many classes.
  package func isValid(classCount: Int) -> Bool {
    calibration.slope > 0 && calibration.intercepts.count == classCount
      && operatingPoint.isValid(classCount: classCount)
      && (heldOut.isEmpty || (heldOut.count == 2 && classCount == 2))
      && heldOut.joined().allSatisfy { $0 >= 0 && $0 <= 1 }
  }
}
