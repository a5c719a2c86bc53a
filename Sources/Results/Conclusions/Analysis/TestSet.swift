import Attribution
import Studies
import TrialResults

/// The arms of an experiment on one test set, and the metrics by which they are judged there.
package struct TestSet: Sendable {
  /// The name of an external test set; `nil` for the study's own test images.
  package var name: String? { arms[0].testSet }

  /// The arms; at least one.
  package let arms: [ArmAnalysis]

  /// The balanced accuracy or, if the images are all of one class, the accuracy. It counts patients if these have
  /// several images and one class.
  package let accuracy: Metric

  /// The metric that is compared with chance: the AUROC for the user's own images of two classes, or else `accuracy`.
  package let overall: Metric

  /// The metric in which each arm gets a verdict.
  package let metric: Metric

  /// - Parameter preferred: the metrics for the verdict, of which the first with any value is taken. Without one, that
  ///   is `overall`.
  init(_ arms: [ArmAnalysis], preferred: [Metric] = []) {
    let source = arms[0].source
    let images: Metric.Scope = arms[0].testSet == nil ? [] : .external
    // A label may differ between the images of a patient, and the mean over labels needs the same unit for all.
    let scopes = source.label == nil ? [images.union(.patients), images] : [images]
    let candidates = [Quantity.balancedAccuracy, .testAccuracy].flatMap { quantity in
      scopes.map { Metric(quantity, scope: $0) }
    }
    self.arms = arms
    accuracy = candidates.first(where: arms.haveValues) ?? Metric(.testAccuracy, scope: images)
    let auroc = Metric(.auroc, scope: accuracy.scope)
    let prefersAUROC =
      source.format.classes.count == 2 && source.countsPatients(in: auroc) && source.stampedClass == nil
    overall = prefersAUROC && arms.haveValues(of: auroc) ? auroc : accuracy
    metric = preferred.first(where: arms.haveValues) ?? overall
  }

  /// The highest value of `overall` that guessing can reach, which depends on the classes that each fold tests. It is
  /// `nil` if the images are all of one class.
  package var chance: Double? {
    guard overall.quantity != .auroc else { return 0.5 }
    guard let arm = arms.max(by: { $0.included.count < $1.included.count }) else { return nil }
    return arm.included.mean { record in
      let count = arm.tested(record).map { Set($0.predictions.trueClasses).count } ?? arm.source.format.classes.count
      return count > 1 ? 1 / Double(count) : nil
    }
  }
}
