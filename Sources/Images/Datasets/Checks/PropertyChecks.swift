import Foundation
import PixelProcessing
import Statistics

extension DatasetChecks {
  /// The fraction of its lead over chance that a property must keep in the test images to count as present in them.
  private static let minRetainedLead = 0.35

  /// Warns of the property that reveals the classes best, or else a single class.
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
      bias: "reveals the class", testFailure: failure.map { "an accuracy of \(percent($0))" },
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

  /// Returns a metric of the test images if it is clearly below that of the training images, and at most near chance.
  private static func failure(_ test: Estimate?, after training: Double, chance: Double) -> Double? {
    guard let test, test.interval?.upper ?? test.value < training else { return nil }
    return test.value - chance < minRetainedLead * (training - chance) ? test.value : nil
  }

  /// - Parameter testFailure: the result on the test images if they lack the shortcut; otherwise `nil`.
  private func warn(_ result: PropertyAccuracy, finding: String, bias: String, testFailure: String?, isBlurred: Bool) {
    let name = result.property
    let blurring =
      "To blur all images to the same sharpness, set `max_resolution`, such as half of the longer side of `size`. "
    let absence = testFailure.map {
      "The shortcut is absent from the test images, where the same rule has \($0): models that learn it fail there."
    }
    let scope = absence == nil ? "" : " in the training images, but not in the test images"
    var warning = DatasetWarning(
      """
      \(name.prefix(1).uppercased() + name.dropFirst()) alone \(finding). Unless \(name) is what distinguishes the \
      classes, it is a shortcut, and accuracy on images from elsewhere may be far lower. \(isBlurred ? blurring : "")\
      \(absence ?? "Test the models on such images: heatsweep test DIRECTORY FOLDER")
      """, canOverturnConclusion: true, testSetBias: "\(name) alone \(bias)\(scope)")
    warning.property = result
    warning.column = name
    warn(warning)
  }

  private func percent(_ fraction: Double) -> String {
    String(format: "%.0f %%", 100 * fraction)
  }
}
