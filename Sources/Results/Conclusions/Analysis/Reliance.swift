import Statistics
import Studies
import TrialResults

/// The test of whether an arm relies on a region of the images: how far its accuracy falls if that region is edited to
/// indicate a wrong class.
package struct Reliance: Encodable, Sendable, Equatable {
  /// The metric that measures the accuracy on the images whose region indicates a wrong class.
  package let metric: Metric

  /// The accuracy on comparable images that do not mislead, minus the accuracy on the misleading images. A large drop
  /// means that the arm relies on the region.
  package let drop: Drop

  /// See `Drop.isFromSpreadEvidence`.
  package let isFromSpreadEvidence: Bool

  private enum CodingKeys: CodingKey {
    case metric, drop
  }

  /// Whether the arm is shown to rely on something that only the region has.
  package var isShown: Bool { drop.isLarge && !isFromSpreadEvidence }

  /// Returns `nil` if the arm has no results on misleading images, or none on images to compare them with.
  package init?(of arm: ArmAnalysis) {
    let source = arm.source
    let variants = source.misleadingVariants.map { Metric(.accuracy(on: $0)) }
    let edited = [.swapAccuracy, .robustAccuracy].first { arm.mean(of: $0) != nil } ?? arm.lowest(of: variants)
    guard let metric = source.hasMisleadingTestImages ? arm.scoreMetrics.accuracy : edited else { return nil }
    let testCount = source.labelCount
    let control =
      if metric == .swapAccuracy {
        // The control images are pasted together like the swapped images, so both have the same editing artifacts. The
        // difference of their accuracies is the background gap of Xiao et al. (2021).
        arm.scores(of: .swapControlAccuracy).mean(testCount: testCount)
      } else if source.hasMisleadingTestImages {
        arm.validationAccuracy(testCount: testCount)
      } else {
        arm.testSets.scoresWithAgreeingRegions(of: arm.included).mean(testCount: testCount)
          ?? arm.scores(of: arm.scoreMetrics.accuracy).mean(testCount: testCount)
      }
    let misled = arm.scores(of: metric).mean(testCount: testCount)
    guard let drop = Drop(from: control, to: misled) else { return nil }
    self.metric = metric
    self.drop = drop
    let results = metric == .swapAccuracy ? arm.included.compactMap(\.result) : []
    isFromSpreadEvidence = drop.isFromSpreadEvidence(in: results, swapped: misled, chance: source.chanceAccuracy)
  }
}

extension Drop {
  /// Returns whether this gap of a swap test comes from evidence that is spread over the whole image, such as a
  /// texture. Another class's center then misleads at least half as much as its border, and the border, which is the
  /// smaller part, does not overrule the center.
  func isFromSpreadEvidence(in results: [TrialResult], swapped: Estimate?, chance: Double) -> Bool {
    let gaps = results.compactMap { result -> Double? in
      guard case .tested(let control, let swapped) = result.mirroredSwap else { return nil }
      return (control.accuracy?.value ?? 0) - (swapped.accuracy?.value ?? 0)
    }
    return size > Self.tolerance && !gaps.isEmpty && gaps.reduce(0, +) / Double(gaps.count) >= size / 2
      && swapped?.interval?.upper ?? 0 >= chance
  }
}
