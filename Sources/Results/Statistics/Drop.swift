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
  package init?(from before: Estimate?, to after: Estimate?) {
    guard let before, let after else { return nil }
    self.before = before.value
    self.after = after.value
    guard let first = before.interval, let second = after.interval else {
      interval = nil
      return
    }

    let size = before.value - after.value
    interval = ConfidenceInterval(
      lower: size - hypot(before.value - first.lower, second.upper - after.value),
      upper: size + hypot(first.upper - before.value, after.value - second.lower), confidence: second.confidence)
  }

  package var size: Double { before - after }

  /// Whether the drop is significantly larger than the `tolerance`.
  package var isLarge: Bool { interval?.lower ?? 0 > Self.tolerance }

  /// Whether the drop is larger than the `tolerance`, but not significantly.
  package var isUndecided: Bool { size > Self.tolerance && !isLarge }
}
