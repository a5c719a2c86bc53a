import Evaluation
import Statistics
import Studies
import TrialResults

/// The test of whether an arm relies on a region of the images: how far its accuracy falls if that region is edited to
/// indicate a wrong class.
package struct RegionTest: Encodable, Sendable, Equatable {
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
        arm.controlOfRobustAccuracy.mean(testCount: testCount)
          ?? arm.scores(of: arm.scoreMetrics.accuracy).mean(testCount: testCount)
      }
    let misled = arm.scores(of: metric).mean(testCount: testCount)
    guard let drop = Drop(from: control, to: misled) else { return nil }
    self.metric = metric
    self.drop = drop
    let tests = metric == .swapAccuracy ? arm.included.compactMap { arm.test(of: $0) } : []
    isFromSpreadEvidence = drop.isFromSpreadEvidence(in: tests, swapped: misled, chance: source.chanceAccuracy)
  }
}

extension ArmAnalysis {
  /// The accuracy on the images of the robust accuracy with regions of their own class. Results of heatsweep 3.0 and of
  /// demos lack that control. The same images then serve unedited, although they may mislead already.
  fileprivate var controlOfRobustAccuracy: ModelScores {
    let control = Metric(.robustControlAccuracy)
    guard mean(of: control) == nil else { return scores(of: control) }
    return table.scores(of: included, by: Metric(.balancedAccuracy)) {
      $0.subset($0.outcomes(for: .robustAccuracy)?.images ?? [])
    }
  }
}

extension Drop {
  /// Returns whether this gap of a swap test comes from evidence that is spread over the whole image, such as a
  /// texture. Another class's center then misleads at least half as much as its border, and the border, which is the
  /// smaller part, does not overrule the center.
  func isFromSpreadEvidence(in tests: [ModelTest], swapped: Estimate?, chance: Double) -> Bool {
    let gaps = tests.compactMap { test -> Double? in
      let accuracies = Metric.Quantity.mirrorAccuracies.compactMap { test.score(of: Metric($0))?.value }
      return accuracies.count == 2 ? accuracies[0] - accuracies[1] : nil
    }
    return size > Self.tolerance && gaps.mean ?? 0 >= size / 2 && swapped?.interval?.upper ?? 0 >= chance
  }
}
