import Statistics
import Studies

/// The test of whether an arm relies on a region of the images: how far its accuracy falls if that region is edited to
/// indicate a wrong class.
package struct Reliance: Encodable, Sendable, Equatable {
  /// The metric that measures the accuracy on the images whose region indicates a wrong class.
  package let metric: Metric

  /// The accuracy on comparable images that do not mislead, minus the accuracy on the misleading images. A large drop
  /// means that the arm relies on the region.
  package let drop: Drop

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
    guard let drop = Drop(from: control, to: arm.scores(of: metric).mean(testCount: testCount)) else { return nil }
    self.metric = metric
    self.drop = drop
  }
}
