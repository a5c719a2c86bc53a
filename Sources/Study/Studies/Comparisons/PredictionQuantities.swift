import Attribution
import Images

/// The definitions of the quantities (kinds of metrics) that are computed from predictions, and not from heatmaps.
extension Quantity {
  private static let classNote =
    "for the positive class or, with more classes, the mean over all classes, each against the others"

  package static let testAccuracy = Quantity("test_accuracy", title: "Test accuracy", definition: "test accuracy")

  package static let auroc = Quantity(
    "auroc", title: "AUROC", axisTitle: "area under the curve",
    definition: "AUROC, the area under the receiver operating characteristic curve, \(classNote)")

  package static let averagePrecision = Quantity(
    "average_precision", title: "Average precision", axisTitle: "average precision",
    definition: "average precision, the area under the precision-recall curve, \(classNote)")

  package static let balancedAccuracy = Quantity(
    "balanced_accuracy", title: "Balanced accuracy", definition: "balanced accuracy, the mean accuracy over the classes"
  )

  package static let sensitivity = Quantity(
    "sensitivity", title: "Sensitivity", axisTitle: "sensitivity",
    definition: "sensitivity, the accuracy on the positive class")

  package static let specificity = Quantity(
    "specificity", title: "Specificity", axisTitle: "specificity",
    definition: "specificity, the accuracy on the negative class")

  package static let calibrationError = Quantity(
    "ece", title: "Calibration error", axisTitle: "calibration error",
    definition: "the expected calibration error, the mean difference between confidence and accuracy in 15 bins",
    reference: """
      Guo, C., Pleiss, G., Sun, Y., Weinberger, K. Q. (2017). On calibration of modern neural networks. ICML, \
      1321–1330.
      """, higherIsBetter: false)

  package static let brierScore = Quantity(
    "brier_score", title: "Brier score", axisTitle: "Brier score",
    definition: "the Brier score, the mean squared error of the predicted probabilities", range: 0...2,
    isPercentage: false, higherIsBetter: false)

  package static let quadraticKappa = Quantity(
    "quadratic_kappa", title: "Quadratic weighted kappa", axisTitle: "kappa",
    definition: "the quadratic weighted kappa of `ordered` classes: 1 without errors, and 0 for guessing",
    reference: """
      Cohen, J. (1968). Weighted kappa: Nominal scale agreement with provision for scaled disagreement or partial \
      credit. Psychological Bulletin 70, 213–220.
      """, range: -1...1, isPercentage: false)

  package static let meanAbsoluteError = Quantity(
    "mean_absolute_error", title: "Mean absolute error", axisTitle: "classes",
    definition: "the mean absolute error of `ordered` classes, of which neighbors have the distance 1",
    range: 0...Double.infinity, isPercentage: false, higherIsBetter: false)

  /// The score by which models are selected; see `SelectionMetric`.
  package static let score = Quantity(
    "score", title: "Score", definition: "(2 × balanced accuracy + worst-case accuracy) / 3")

  package static let logLoss = Quantity(
    "log_loss", title: "Log loss", definition: "the mean cross-entropy of the calibrated probabilities",
    range: 0...Double.infinity, isPercentage: false, higherIsBetter: false)

  /// The accuracy under a misleading shortcut. The irrelevant region of each image, such as a ruler or the background,
  /// is replaced with the region from an image of a donor class, and the minimum is taken over the donor classes.
  package static let robustAccuracy = Quantity(
    "robust_accuracy", title: "Robust accuracy",
    definition: "accuracy after replacing the irrelevant region with that of an image from the most misleading class")

  package static let swapAccuracy = Quantity(
    "swap_accuracy", title: "Swap accuracy",
    definition: """
      accuracy on a sample of the test images whose objects are pasted into the background of a training image of \
      another class, from which its own object is removed
      """,
    reference: """
      Xiao, K., Engstrom, L., Ilyas, A., Madry, A. (2021). Noise or signal: The role of image backgrounds in object \
      recognition. ICLR.
      """,
    origin: """
      The swap test follows the backgrounds challenge (Xiao et al., 2021), which takes the background of a random \
      class instead of another class.
      """)

  package static let swapControlAccuracy = Quantity(
    "swap_control_accuracy", title: "Swap control accuracy",
    definition: "accuracy on the objects of the swap test in the background of a training image of their own class")

  package static let accuracyRegionRemoved = Quantity(
    "accuracy_region_removed", title: "Accuracy with the shortcut removed",
    definition: "accuracy after removing the irrelevant region from all test images")

  package static let accuracyRegionAdded = Quantity(
    "accuracy_region_added", title: "Accuracy with the shortcut on all images",
    definition: "accuracy after adding an artifact to all test images without one")

  package static let worstClassAccuracy = Quantity(
    "worst_class_accuracy", title: "Worst-class accuracy",
    definition: "worst-class accuracy, the lowest of the accuracies on each class, pooled over any folds")

  /// The minimum number of patients in a subgroup, which is a combination of a class and a value of a metadata column.
  /// Smaller subgroups are not considered for the worst group, since their accuracy is mostly noise.
  package static let minPatientsPerSubgroup = 3

  package static let worstGroupAccuracy = Quantity(
    "worst_group_accuracy", title: "Worst-group accuracy",
    definition: """
      worst-group accuracy, the lowest accuracy on a subgroup of a class; for the groups of a dataset, pooled over the \
      folds and without subgroups of fewer than \(minPatientsPerSubgroup) patients
      """)

  /// Returns the accuracy on a variant: a counterfactual version of the test images, such as without the marker.
  package static func accuracy(on variant: ImageVariant) -> Quantity {
    Quantity(
      "accuracy_\(variant.name)", title: "Accuracy \(variant.title)", definition: "accuracy after \(variant.action)")
  }

  package static func flipRate(on variant: ImageVariant) -> Quantity {
    Quantity(
      "flip_rate_\(variant.name)", title: "Flip rate \(variant.title)", axisTitle: "fraction of the predictions",
      definition: "the flip rate, the fraction of predictions that change after \(variant.action)",
      higherIsBetter: false)
  }
}

extension Quantity {
  /// Returns the class whose recall is the sensitivity or the specificity; `nil` for other quantities.
  package func recalledClass(in format: ImageFormat) -> String? {
    guard format.classes.count == 2, self == .sensitivity || self == .specificity else { return nil }
    return format.classes[self == .sensitivity ? format.positiveClass : 1 - format.positiveClass]
  }
}
