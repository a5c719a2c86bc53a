import Foundation

/// The rule that turns class probabilities into a predicted class. Each class has a cutoff, and the class with the
/// largest `probability / cutoff` is predicted. For two classes, the positive class's cutoff is the usual decision
/// threshold.
package struct OperatingPoint: Codable, Sendable, Hashable {
  /// The cutoffs, one per class. They are positive and add up to 1.
  package let cutoffs: [Double]

  private init(cutoffs: [Double]) {
    self.cutoffs = cutoffs
  }

  /// Creates the rule that predicts the most probable class.
  package init(classCount: Int) {
    cutoffs = Array(repeating: 1 / Double(classCount), count: classCount)
  }

  /// Creates the two-class rule that predicts class 1 if its probability is above `threshold`.
  package init(threshold: Double) {
    let limited = min(max(threshold, 1e-12), 1 - 1e-12)
    cutoffs = [1 - limited, limited]
  }

  /// Creates the rule for an ensemble that averages logits. Its cutoffs are the normalized geometric means of the
  /// members' cutoffs.
  /// - Parameter points: at least one.
  package init(meanOf points: [OperatingPoint]) {
    guard points.count > 1 else {
      self = points[0]
      return
    }
    let logits = points[0].cutoffs.indices.map { index in
      points.reduce(0) { $0 + log($1.cutoffs[index]) } / Double(points.count)
    }
    cutoffs = logSoftmax(logits).map(exp)
  }

  /// Finds the rule with the best balanced accuracy.
  ///
  /// For calibrated probabilities, the best cutoffs are the prevalences of the classes, which are far more stable than
  /// cutoffs optimized on a small sample. For two classes, we therefore consider all thresholds whose balanced accuracy
  /// is within one standard error of the best (Breiman et al., 1984), and take the threshold nearest to the prevalence.
  /// - Parameter probabilities: the calibrated probabilities, held-out observations x classes.
  package init(balancing probabilities: [[Float]], classes: [Int]) {
    let prevalences = probabilities[0].indices.map { index in
      max(probabilities.reduce(0) { $0 + Double($1[index]) } / Double(probabilities.count), 1e-12)
    }
    guard prevalences.count <= 2 else {
      // The cutoffs have a lower limit. A class without observations has an estimated prevalence near 0, and such a
      // small cutoff would make the class be predicted too often.
      let cutoffs = prevalences.map { max($0, 1 / Double(classes.count)) }
      let total = cutoffs.reduce(0, +)
      self.init(cutoffs: cutoffs.map { $0 / total })
      return
    }
    guard Set(classes).count == 2 else {
      self.init(cutoffs: prevalences)
      return
    }
    let scores = probabilities.map { Double($0[1]) }
    self.init(threshold: Self.balancedThreshold(scores, classes: classes, prevalence: prevalences[1]))
  }

  /// Creates the rule whose cutoffs are the frequencies of the classes. For calibrated probabilities, this rule
  /// maximizes the expected balanced accuracy.
  init(prevalencesOf classes: [Int], classCount: Int) {
    // A class without observations needs a positive cutoff too.
    let counts = (0..<classCount).map { classIndex in max(Double(classes.count { $0 == classIndex }), 0.5) }
    let total = counts.reduce(0, +)
    self.init(cutoffs: counts.map { $0 / total })
  }

  /// Finds the highest threshold at which a new positive observation is detected with a probability of at least
  /// `sensitivity`, as in conformal prediction (Vovk et al., 2005). If there are too few positives to ensure that, the
  /// threshold is set just below the lowest value in `positives`.
  /// - Parameter positives: the probability of class 1 for each held-out observation of class 1; at least one.
  package init(sensitivity: Double, positives: [Float]) {
    let sorted = positives.sorted()
    // Adding 1e-9 keeps a product that should be an integer, such as 0.1 x 30, from being rounded down to the next
    // lower integer.
    let missedCount = Int((1 - sensitivity) * Double(sorted.count + 1) + 1e-9)
    let lowest = Double(sorted[min(max(missedCount, 1), sorted.count) - 1])
    self.init(threshold: lowest * (1 - 1e-6))
  }

  /// Returns the number of held-out positives that are needed to ensure a sensitivity, capped at a million. For
  /// example, a sensitivity of 0.95 needs 19 positives, since a new positive scores below all n held-out positives with
  /// probability 1 / (n + 1).
  package static func minPositiveCount(forSensitivity sensitivity: Double) -> Int {
    Int(min(sensitivity / (1 - sensitivity) - 1e-6, 1e6).rounded(.up))
  }

  /// Returns a warning for the user if `count` held-out positives are too few to ensure the sensitivity; otherwise
  /// `nil`.
  package static func warning(aboutSensitivity sensitivity: Double, positiveCount count: Int) -> String? {
    let needed = minPositiveCount(forSensitivity: sensitivity)
    guard count < needed else { return nil }
    return """
      A sensitivity of \(String(format: "%g", 100 * sensitivity)) % takes \
      \(sensitivity < 1 ? "\(needed)" : "countless") positive validation cases; with \(count), expect \
      \(100 * count / (count + 1)) %.
      """
  }

  /// Returns the probability above which the given class is predicted; `nil` if there are more than two classes.
  package func threshold(ofClass classIndex: Int) -> Double? {
    cutoffs.count == 2 ? cutoffs[classIndex] : nil
  }

  /// The same rule for the classes in the opposite order.
  var reversed: OperatingPoint { OperatingPoint(cutoffs: cutoffs.reversed()) }

  /// Returns `log(probability / cutoff)` for each class. The predicted class has the largest score.
  func scores(logits: [Float]) -> [Float] {
    zip(logSoftmax(logits.map(Double.init)), cutoffs).map { Float($0 - log($1)) }
  }

  /// Whether the cutoffs, which may come from a file, are numbers from 0 to 1, one per class.
  package func isValid(classCount: Int) -> Bool {
    cutoffs.count == classCount && cutoffs.allSatisfy { $0 > 0 && $0 <= 1 }
  }

  private static func balancedThreshold(_ scores: [Double], classes: [Int], prevalence: Double) -> Double {
    let sorted = zip(scores, classes).sorted { $0.0 < $1.0 }
    let positiveCount = Double(classes.count { $0 == 1 })
    let negativeCount = Double(classes.count) - positiveCount
    // Each element is the interval between two consecutive scores, with the sensitivity and specificity that any
    // threshold in that interval gives.
    var gaps = [(low: 0.0, high: sorted[0].0, sensitivity: 1.0, specificity: 0.0)]
    var missed = 0.0
    for (index, (score, trueClass)) in sorted.enumerated() {
      missed += Double(trueClass)
      let next = index + 1 < sorted.count ? sorted[index + 1].0 : 1
      guard next > score else { continue }
      gaps.append((score, next, 1 - missed / positiveCount, (Double(index + 1) - missed) / negativeCount))
    }
    guard let best = gaps.max(by: { $0.sensitivity + $0.specificity < $1.sensitivity + $1.specificity }) else {
      return prevalence
    }
    let variance =
      best.sensitivity * (1 - best.sensitivity) / positiveCount
      + best.specificity * (1 - best.specificity) / negativeCount
    let minSum = best.sensitivity + best.specificity - variance.squareRoot() - 1e-9
    let thresholds = gaps.filter { $0.sensitivity + $0.specificity >= minSum }.map { gap in
      gap.low <= prevalence && prevalence <= gap.high ? prevalence : (gap.low + gap.high) / 2
    }
    return thresholds.min { abs($0 - prevalence) < abs($1 - prevalence) } ?? prevalence
  }
}
