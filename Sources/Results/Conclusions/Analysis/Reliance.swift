import Statistics
import Studies

/// The test of whether an arm relies on a region of the images: how far its accuracy falls if that region is edited to
/// indicate a wrong class.
package struct Reliance: Encodable, Sendable, Equatable {
  /// The accuracy on the misleading images.
  package let metric: Metric

  /// The drop from the accuracy on comparable images that do not mislead. The arm relies on the region if it is large.
  package let drop: Drop

  /// Fails if the arm has no such test.
  package init?(of arm: ArmAnalysis) {
    let source = arm.source
    let variants = source.misleadingVariants.map { Metric(.accuracy(on: $0)) }
    let edited = [.swapAccuracy, .robustAccuracy].first { arm.mean(of: $0) != nil } ?? arm.lowest(of: variants)
    guard let metric = source.stampedClass == nil ? edited : arm.scoreMetrics.accuracy else { return nil }
    let testCount = source.labelCount
    let control =
      if metric == .swapAccuracy {
        // Both kinds of images have the same seams. This is the background gap of Xiao et al. (2021).
        arm.scores(of: .swapControlAccuracy).mean(testCount: testCount)
      } else if source.hasMisleadingTestImages {
        arm.validationAccuracy(testCount: testCount)
      } else {
        arm.testSets.scoresBeforeExchange(of: arm.included).mean(testCount: testCount)
          ?? arm.scores(of: arm.scoreMetrics.accuracy).mean(testCount: testCount)
      }
    guard let drop = Drop(from: control, to: arm.scores(of: metric).mean(testCount: testCount)) else { return nil }
    self.metric = metric
    self.drop = drop
  }
}
