import Attribution

/// The edits that move regions between images, and their metrics.
extension Edit {
  /// Exchanges, removes and adds the regions that masks mark as irrelevant.
  package static let exchange = Edit(
    name: "exchange",
    quantities: [.robustAccuracy, .robustControlAccuracy, .accuracyRegionRemoved, .accuracyRegionAdded]
  ) { context in
    guard let donors = context.donors,
      let test = try RobustnessTest(context.classifier, on: context.images, donors: donors, seed: context.seed)
    else { return EditResult() }
    context.willEvaluate("test images with changed regions")
    return try test.run()
  }

  /// Pastes the objects into other backgrounds.
  package static let swap = Edit(name: "swap", quantities: [.swapAccuracy, .swapControlAccuracy]) { context in
    try context.swapTest()?.run(context.classifier, predictedClasses: context.predictedClasses) ?? EditResult()
  }
}

extension Quantity {
  package static let robustAccuracy = exchange(
    "robust_accuracy", "exchange", title: "Robust accuracy",
    "accuracy after replacing the irrelevant region with that of an image from the most misleading class")

  package static let robustControlAccuracy = exchange(
    "robust_control_accuracy", "exchange control", title: "Robust control accuracy",
    "accuracy after replacing the irrelevant region with that of an image from the same class")

  package static let accuracyRegionRemoved = exchange(
    "accuracy_region_removed", "removal", title: "Accuracy with the shortcut removed",
    "accuracy after removing the irrelevant region from all test images")

  package static let accuracyRegionAdded = exchange(
    "accuracy_region_added", "addition", title: "Accuracy with the shortcut on all images",
    "accuracy after adding an artifact to all test images without one")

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
      """, requirement: .objects, version: "swap", score: \.accuracy)

  package static let swapControlAccuracy = swap(
    "swap_control_accuracy", "swap control", title: "Swap control accuracy",
    "accuracy on the objects of the swap test in the background of a training image of their own class")

  /// The two accuracies of the swap test with borders that mirror the centers of the same training images. They tell a
  /// shortcut in the border from evidence that is everywhere.
  package static let mirrorAccuracies = [
    swap("mirror_control_accuracy", "mirror control", title: "", ""), swap("mirror_accuracy", "mirror", title: "", ""),
  ]

  private static func exchange(_ name: String, _ version: String, title: String, _ definition: String) -> Quantity {
    Quantity(
      name, title: title, definition: definition, requirement: .irrelevantRegions, version: version,
      score: \.balancedAccuracy)
  }

  private static func swap(_ name: String, _ version: String, title: String, _ definition: String) -> Quantity {
    Quantity(name, title: title, definition: definition, requirement: .objects, version: version, score: \.accuracy)
  }
}

extension EditResult {
  /// Adds the version that a quantity is measured on.
  mutating func add(_ quantity: Quantity, images: [Int], classes: some Sequence<Int>) {
    versions[quantity.version ?? ""] = EditedPredictions(images: images, classes: Array(classes))
  }
}
