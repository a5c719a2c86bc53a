import Foundation

/// The fall of an accuracy from some images to others, such as from the original images to edited ones, or from the
/// study's own test images to those of another hospital.
package struct Drop: Codable, Sendable, Equatable {
  /// The size up to which a drop is usual. The seams of an edit, or another sample of patients, cost some points even
  /// if there is no shortcut.
  package static let tolerance = 0.1

  package let before: Double
  package let after: Double

  /// The confidence interval of `size`; `nil` unless both accuracies have one.
  package let interval: ConfidenceInterval?

  /// Combines the intervals of two accuracies by Newcombe's method (Statistics in Medicine 17, 1998). It treats them as
  /// independent, which is conservative if they are about the same patients. Fails if either is `nil`.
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
