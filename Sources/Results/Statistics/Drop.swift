import Foundation

/// The decrease in accuracy from one set of images to another, such as from original images to edited images, or from
/// the study's own test images to the images of another hospital.
package struct Drop: Codable, Sendable, Equatable {
  /// The largest drop that is regarded as normal: 10 percentage points. Editing artifacts, or a different sample of
  /// patients, lower the accuracy by a few points even if the model uses no shortcut.
  package static let tolerance = 0.1

  package let before: Double
  package let after: Double

  /// The confidence interval of `size`; `nil` unless both accuracies have one.
  package let interval: ConfidenceInterval?

  /// Creates the drop between two accuracies, and combines their intervals by Newcombe's method (Statistics in Medicine
  /// 17, 1998). Returns `nil` if either accuracy is `nil`.
  /// - Parameter correlation: that of the two estimates. 0 is conservative if they were measured on the same patients.
  package init?(from before: Estimate?, to after: Estimate?, correlation: Double = 0) {
    guard let before, let after else { return nil }
    self.before = before.value
    self.after = after.value
    guard let first = before.interval, let second = after.interval else {
      interval = nil
      return
    }

    func combined(_ a: Double, _ b: Double) -> Double {
      max(a * a + b * b - 2 * correlation * a * b, 0).squareRoot()
    }

    let size = before.value - after.value
    interval = ConfidenceInterval(
      lower: size - combined(before.value - first.lower, second.upper - after.value),
      upper: size + combined(first.upper - before.value, after.value - second.lower), confidence: second.confidence)
  }

  /// Creates the drop between two accuracies of the same patients, such as with a control and with an edit.
  /// - Parameter testCount: see `ModelScores.mean`.
  package init?(pairing before: ModelScores, with after: ModelScores, testCount: Int = 1) {
    let means = [before, after].compactMap { LinearizedMetric.mean($0.units.valuesInKeyOrder) }
    guard means.count == 2 else { return nil }
    let covariance = zip(means[0].influences, means[1].influences).reduce(0) { $0 + $1.0 * $1.1 }
    // Newcombe's correction for continuity, without which a few patients who all agree would seem to be certain.
    let correction = means[0].squaredWeightSum * means[1].squaredWeightSum / 2
    let corrected = covariance < 0 ? covariance : max(covariance - correction, 0)
    self.init(
      from: before.mean(testCount: testCount), to: after.mean(testCount: testCount),
      correlation: corrected == 0 ? 0 : corrected / (means[0].variance * means[1].variance).squareRoot())
  }

  package var size: Double { before - after }

  /// Whether the drop is significantly larger than the `tolerance`.
  package var isLarge: Bool { interval?.lower ?? 0 > Self.tolerance }

  /// Whether the drop is larger than the `tolerance`, but not significantly.
  package var isUndecided: Bool { size > Self.tolerance && !isLarge }
}
