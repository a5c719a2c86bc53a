import Foundation

/// The rule by which probabilities become a class: the predicted class is the one whose probability exceeds its cutoff
/// by the largest factor. For two classes, the cutoff of the positive one is the usual threshold.
package struct OperatingPoint: Codable, Sendable, Hashable {
  /// The cutoffs, one per class: positive, and 1 in total.
  package let cutoffs: [Double]

  private init(cutoffs: [Double]) {
    self.cutoffs = cutoffs
  }

  /// Creates the rule that predicts the most probable class.
  package init(classCount: Int) {
    cutoffs = Array(repeating: 1 / Double(classCount), count: classCount)
  }

  /// Creates the rule that predicts the second of two classes above a probability.
  package init(threshold: Double) {
    let limited = min(max(threshold, 1e-12), 1 - 1e-12)
    cutoffs = [1 - limited, limited]
  }

  /// Creates the rule for the mean of several classifiers' logits.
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
  /// For calibrated probabilities, the best cutoffs are the prevalences of the classes, and these are far more stable
  /// than the optimum of a small sample. For two classes, the threshold therefore is the one nearest to the prevalence
  /// among those that are within one standard error of the optimum (Breiman et al., 1984).
  /// - Parameter probabilities: a calibrated row per held-out observation.
  package init(balancing probabilities: [[Float]], classes: [Int]) {
    let prevalences = probabilities[0].indices.map { index in
      max(probabilities.reduce(0) { $0 + Double($1[index]) } / Double(probabilities.count), 1e-12)
    }
    guard prevalences.count <= 2 else {
      // A class without observations gets hardly any probability, and such a cutoff would make it win too often.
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

  /// Creates the rule whose cutoffs are the frequencies of the classes. If probabilities are calibrated, it has the
  /// best balanced accuracy.
  init(prevalencesOf classes: [Int], classCount: Int) {
    // A class without observations needs a positive cutoff too.
    let counts = (0..<classCount).map { classIndex in max(Double(classes.count { $0 == classIndex }), 0.5) }
    let total = counts.reduce(0, +)
    self.init(cutoffs: counts.map { $0 / total })
  }

  /// Finds the highest threshold at which a new positive is found with at least the given probability, as in conformal
  /// prediction (Vovk et al., 2005). With too few positives for that, it is just below the lowest of them.
  /// - Parameter positives: the probability of the second class for held-out observations of that class; at least one.
  package init(sensitivity: Double, positives: [Float]) {
    let sorted = positives.sorted()
    // The addition keeps a product such as 0.1 x 30 from being rounded down.
    let missedCount = Int((1 - sensitivity) * Double(sorted.count + 1) + 1e-9)
    let lowest = Double(sorted[min(max(missedCount, 1), sorted.count) - 1])
    self.init(threshold: lowest * (1 - 1e-6))
  }

  /// Returns the number of held-out positives that a sensitivity takes, at most a million. The lowest of n positives is
  /// above a new one with the probability 1 / (n + 1).
  package static func minPositiveCount(forSensitivity sensitivity: Double) -> Int {
    Int(min(sensitivity / (1 - sensitivity) - 1e-6, 1e6).rounded(.up))
  }

  /// Returns a sentence if the held-out positives are too few for a sensitivity; otherwise `nil`.
  package static func warning(aboutSensitivity sensitivity: Double, positiveCount count: Int) -> String? {
    let needed = minPositiveCount(forSensitivity: sensitivity)
    guard count < needed else { return nil }
    return """
      A sensitivity of \(String(format: "%g", 100 * sensitivity)) % takes \
      \(sensitivity < 1 ? "\(needed)" : "countless") positive validation cases; with \(count), expect \
      \(100 * count / (count + 1)) %.
      """
  }

  /// Returns the probability of one of two classes above which it is predicted; `nil` for more classes.
  package func threshold(ofClass classIndex: Int) -> Double? {
    cutoffs.count == 2 ? cutoffs[classIndex] : nil
  }

  /// The same rule for the classes in the opposite order.
  var reversed: OperatingPoint { OperatingPoint(cutoffs: cutoffs.reversed()) }

  /// Returns the logarithm of each probability relative to its cutoff. The predicted class has the largest score.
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
    // Each gap between two scores, with the sensitivity and specificity of the thresholds in it.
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
