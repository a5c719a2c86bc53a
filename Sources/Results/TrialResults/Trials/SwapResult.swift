import Statistics
import Studies

/// The result of a model in the swap test, which pastes the objects of some test images into other backgrounds.
package enum SwapResult: Codable, Sendable, Equatable {
  /// The reason why a swap would say nothing.
  package enum Obstacle: String, Codable, Sendable {
    /// The background is the patient's body.
    case body

    /// Most regions are nearly empty, nearly the whole image, or scattered over it.
    case noObjects

    case fewImages

    /// The test is switched off, or has no way to find the objects. No trial stores this.
    case notRun
  }

  /// The outcomes for the same objects, in backgrounds of their own class and of another one.
  case tested(control: ImageOutcomes, swapped: ImageOutcomes)

  case skipped(because: Obstacle)

  package var obstacle: Obstacle? { if case .skipped(let obstacle) = self { obstacle } else { nil } }

  /// The outcomes of one of the two accuracies; `nil` if the test was skipped.
  package subscript(quantity: Metric.Quantity) -> ImageOutcomes? {
    guard case .tested(let control, let swapped) = self else { return nil }
    return quantity == .swapAccuracy ? swapped : control
  }

  /// Returns whether a result from another machine has both outcomes for some of the test images.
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
