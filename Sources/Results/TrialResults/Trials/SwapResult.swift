import Statistics
import Studies

/// The result of a model in the swap test, which pastes the objects of some test images into other backgrounds.
package enum SwapResult: Codable, Sendable, Equatable {
  /// The reason why the swap test cannot give a meaningful result.
  package enum Obstacle: String, Codable, Sendable {
    /// Most of the regions that should mark objects are nearly empty, cover nearly the whole image, or are scattered
    /// across the image.
    case noObjects

    case fewImages

    /// The test is switched off, or there is no way to locate the objects. This case is never stored in a trial's
    /// result.
    case notRun
  }

  /// The outcomes for the same objects, pasted into backgrounds of their own class (`control`) and into backgrounds of
  /// another class (`swapped`).
  case tested(control: ImageOutcomes, swapped: ImageOutcomes)

  case skipped(because: Obstacle)

  package var obstacle: Obstacle? { if case .skipped(let obstacle) = self { obstacle } else { nil } }

  /// The `swapped` outcomes for `swapAccuracy`, and the `control` outcomes for any other quantity; `nil` if the test
  /// was skipped.
  package subscript(quantity: Metric.Quantity) -> ImageOutcomes? {
    guard case .tested(let control, let swapped) = self else { return nil }
    return quantity == .swapAccuracy ? swapped : control
  }

  /// Returns whether `control` and `swapped` each have one entry per test image, and have tested the same, non-empty
  /// subset of the images. This is checked for results from other machines.
  func isValid(imageCount: Int) -> Bool {
    guard case .tested(let control, let swapped) = self else { return true }
    return [control, swapped].allSatisfy { $0.rawValue.count == imageCount && $0.rawValue.utf8.count == imageCount }
      && !control.testedImages.isEmpty && control.testedImages == swapped.testedImages
  }
}

extension ImageOutcomes {
  package var testedImages: [Int] { values.enumerated().compactMap { $1 == nil ? nil : $0 } }

  /// The accuracy on the tested images, with the influence of each image; `nil` if there are none.
  package var accuracy: LinearizedMetric? { LinearizedMetric(meanOf: values) }
}
