import Foundation
import PixelProcessing
import Statistics

extension DatasetChecks {
  /// A property still counts as predictive in the test images if `(test - chance) / (training - chance)` is at least
  /// this value, where `test` and `training` are its accuracies or AUROCs.
  private static let minRetainedLead = 0.35

  /// Warns about the image property that predicts the classes best. If no property predicts all classes, warns about a
  /// property that separates one class from the rest.
  func checkProperties() {
    switch RevealingProperties(in: summary, of: samples, settings) {
    case .ofAllClasses(let best, let others): warn(ofAllClasses: best, others: others)
    case .ofOneClass(let property): warn(ofOneClass: property)
    case nil: break
    }
  }

  private func warn(ofAllClasses best: PropertyAccuracy, others: [PropertyAccuracy]) {
    let figures = others.prefix(3).map { "\($0.property) \(percent($0.accuracy))" }
    let context = (figures + ["chance: \(percent(summary.propertyChance))"]).joined(separator: "; ")
    let images = best.testAccuracy == nil ? "images" : "training images"
    let failure = Self.failure(best.testAccuracy, after: best.accuracy, chance: summary.propertyChance)
    warn(
      best, finding: "predicts the class in \(percent(best.accuracy)) of the \(images) (\(context))",
      bias: "predicts the class", testFailure: failure.map { "an accuracy of \(percent($0))" },
      isBlurred: ([best] + others).contains { $0.kind == .sharpness })
  }

  private func warn(ofOneClass result: PropertyAccuracy) {
    let others = summary.classes.count > 2 ? "the other classes" : "the other class"
    let bias = "tells “\(summary.classes[result.separation.classIndex])” from \(others)"
    let auroc = String(format: "%.2f", result.separation.auroc)
    let failure = Self.failure(result.testAUROC, after: result.separation.auroc, chance: 0.5)
    warn(
      result, finding: "\(bias), with an AUROC of \(auroc)", bias: bias,
      testFailure: failure.map { String(format: "an AUROC of %.2f", $0) }, isBlurred: result.kind == .sharpness)
  }

  /// Returns a property's accuracy or AUROC on the test images if it is significantly below the value on the training
  /// images and has lost most of its lead over chance (see `minRetainedLead`). Otherwise returns `nil`.
  private static func failure(_ test: Estimate?, after training: Double, chance: Double) -> Double? {
    guard let test, test.interval?.upper ?? test.value < training else { return nil }
    return test.value - chance < minRetainedLead * (training - chance) ? test.value : nil
  }

  /// Adds the warning that a property predicts the class.
  /// - Parameter testFailure: the property's result on the test images, such as `an AUROC of 0.52`, if the shortcut is
  ///   absent from them; otherwise `nil`.
  private func warn(_ result: PropertyAccuracy, finding: String, bias: String, testFailure: String?, isBlurred: Bool) {
    let name = result.property
    let blurring =
      "To blur all images to the same sharpness, set `max_resolution`, such as half of the longer side of `size`. "
    let absence = testFailure.map {
      """
      The shortcut is absent from the test images, where the same rule has \($0): models that learn the shortcut fail \
      on the test images.
      """
    }
    var warning = DatasetWarning(
      """
      \(name.prefix(1).uppercased() + name.dropFirst()) alone \(finding). Unless \(name) is what distinguishes the \
      classes, it is a shortcut, and accuracy on an external test set may be far lower. \(isBlurred ? blurring : "")\
      \(absence ?? "Only a test on images from another source can show that.")
      """, canOverturnConclusion: true, testSetBias: absence == nil ? "\(name) alone \(bias)" : nil)
    warning.property = result
    warning.column = name
    warn(warning)
  }

  private func percent(_ fraction: Double) -> String {
    String(format: "%.0f %%", 100 * fraction)
  }
}
