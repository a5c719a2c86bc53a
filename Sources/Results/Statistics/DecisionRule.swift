/// The last steps of a classifier, from its logits to a decision: a calibration and an operating point.
package struct DecisionRule: Codable, Sendable, Equatable {
  package let calibration: Calibration
  package private(set) var operatingPoint: OperatingPoint

  /// The calibrated probabilities of each of two classes for its held-out observations, in ascending order. They allow
  /// to choose a threshold for another sensitivity later. It is empty for more classes.
  private let heldOut: [[Float]]

  /// The maximum number of probabilities that are stored per class. Of more, evenly spaced quantiles are kept.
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

  /// Fits the rule to held-out observations, with the operating point of the best balanced accuracy.
  /// - Parameters:
  ///   - logits: a row of finite numbers per observation; at least one row.
  ///   - offsets: for each observation, the logarithms of the probabilities of its group in each class; empty for none.
  ///     With them, the rule is that for observations whose group says nothing about their class.
  package init(logits: [[Float]], classes: [Int], offsets: [[Float]] = []) {
    calibration = Calibration(logits: logits, classes: classes, offsets: offsets)
    let probabilities = logits.map(calibration.probabilities)
    // A search for the best threshold would favor the frequent combinations of class and group.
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

  /// Returns the rule whose cutoffs are the frequencies of the classes. Unlike a fitted threshold, they gain nothing
  /// from the noise of the observations.
  package func withPrevalences(of classes: [Int]) -> DecisionRule {
    DecisionRule(calibration, OperatingPoint(prevalencesOf: classes, classCount: calibration.intercepts.count))
  }

  /// Returns the rule with the threshold for a sensitivity; `nil` unless it was fitted to positives of two classes.
  package func withSensitivity(_ sensitivity: Double, positiveClass: Int) -> DecisionRule? {
    guard heldOut.indices.contains(positiveClass), !heldOut[positiveClass].isEmpty else { return nil }
    var rule = self
    let point = OperatingPoint(sensitivity: sensitivity, positives: heldOut[positiveClass])
    rule.operatingPoint = positiveClass == 1 ? point : point.reversed
    return rule
  }

  /// Returns `OperatingPoint.warning` for the observations to which the rule was fitted.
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
