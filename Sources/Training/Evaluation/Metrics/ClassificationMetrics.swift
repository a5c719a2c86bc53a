import Attribution
import Images
import Statistics

/// Metrics of how often a classifier is right, and of how well it ranks.
extension Quantity {
  private static let classNote =
    "for the positive class or, with more classes, the mean over all classes, each against the others"

  package static let testAccuracy = Quantity(
    "test_accuracy", title: "Test accuracy", definition: "test accuracy", interval: { $0.wilsonInterval(of: $1) },
    score: \.accuracy)

  package static let auroc = Quantity(
    "auroc", title: "AUROC", axisTitle: "area under the curve",
    definition: "AUROC, the area under the receiver operating characteristic curve, \(classNote)", score: \.auroc)

  package static let averagePrecision = Quantity(
    "average_precision", title: "Average precision", axisTitle: "average precision",
    definition: "average precision, the area under the precision-recall curve, \(classNote)",
    score: \.averagePrecision)

  package static let balancedAccuracy = Quantity(
    "balanced_accuracy", title: "Balanced accuracy",
    definition: "balanced accuracy, the mean accuracy over the classes", interval: { $0.combinedInterval(of: $1) },
    score: \.balancedAccuracy)

  package static let sensitivity = Quantity(
    "sensitivity", title: "Sensitivity", axisTitle: "sensitivity",
    definition: "sensitivity, the accuracy on the positive class", requirement: .twoClasses,
    interval: { $0.wilsonInterval(of: $1) }, score: \.sensitivity)

  package static let specificity = Quantity(
    "specificity", title: "Specificity", axisTitle: "specificity",
    definition: "specificity, the accuracy on the negative class", requirement: .twoClasses,
    interval: { $0.wilsonInterval(of: $1) }, score: \.specificity)

  package static let worstClassAccuracy = Quantity(
    "worst_class_accuracy", title: "Worst-class accuracy",
    definition: "worst-class accuracy, the lowest of the accuracies on each class, pooled over any folds",
    score: \.worstClassAccuracy)

  package static let worstGroupAccuracy = Quantity(
    "worst_group_accuracy", title: "Worst-group accuracy",
    definition: """
      worst-group accuracy, the lowest accuracy on a subgroup of a class; for the groups of a dataset, pooled over the \
      folds and without subgroups of fewer than \(Outcomes.minPatientsPerSubgroup) patients
      """, score: \.worstGroupAccuracy)

  /// The score by which models are selected, which combines other metrics; see `SelectionMetric`.
  package static let selectionScore = Quantity(
    "score", title: "Score", definition: "(2 × balanced accuracy + worst-case accuracy) / 3")

  /// Returns the class whose recall is the sensitivity or the specificity; `nil` for other quantities.
  package func recalledClass(in format: ImageFormat) -> String? {
    guard format.classes.count == 2, self == .sensitivity || self == .specificity else { return nil }
    return format.classes[self == .sensitivity ? format.positiveClass : 1 - format.positiveClass]
  }
}
