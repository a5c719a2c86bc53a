import Attribution
import Studies
import TrialResults

/// The arms of an experiment on one test set, and the metrics by which they are judged there.
package struct TestSet: Sendable {
  /// The name of an external test set; `nil` for the study's own test images.
  package var name: String? { arms[0].testSet }

  /// The arms; at least one.
  package let arms: [ArmAnalysis]

  /// The balanced accuracy or, if all images are of one class, the plain accuracy. It is computed per patient instead
  /// of per image if patients have predictions and all images of a patient have the same class.
  package let accuracy: Metric

  /// The metric by which arms are compared with chance. It is the AUROC if the user's own dataset has two classes, and
  /// `accuracy` otherwise.
  package let overall: Metric

  /// The metric by which each arm is compared with its reference to give the arm's verdict.
  package let metric: Metric

  /// - Parameter preferred: the candidates for `metric`. The first candidate for which any arm has a value is used, or
  ///   `overall` if there is no such candidate.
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

  /// The value of the `overall` metric that a guessing model can reach: 0.5 for the AUROC, and otherwise
  /// `1 / (number of classes among a fold's test images)`, averaged over the folds. It is `nil` if all images are of
  /// one class.
  package var chance: Double? {
    guard overall.quantity != .auroc else { return 0.5 }
    guard let arm = arms.max(by: { $0.included.count < $1.included.count }) else { return nil }
    return arm.included.mean { record in
      let count = arm.tested(record).map { $0.outcomes.testedClassCount } ?? arm.source.format.classes.count
      return count > 1 ? 1 / Double(count) : nil
    }
  }
}
