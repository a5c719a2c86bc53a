import Foundation
import PixelProcessing

extension DatasetChecks {
  func checkProperties() {
    let chance = summary.propertyChance
    // With masks of objects, properties are measured inside the object, where classes may rightly differ.
    let hasObjectMasks =
      !settings.maskValues.marksIrrelevantRegion && samples.allSatisfy { $0.maskPosition != nil }
    // The limits are well above what datasets without a shortcut reach, and higher for properties in which objects can
    // differ.
    let revealing = summary.properties.filter { result in
      let lower = result.interval?.lower ?? result.accuracy
      let canBelongToObject = ImageProperty(rawValue: result.property)?.canBelongToObject == true
      if canBelongToObject, hasObjectMasks { return false }
      let limit = canBelongToObject ? 0.5 : 0.35
      return (lower - chance) / (1 - chance) > limit
    }
    guard let best = revealing.first else { return }

    func percent(_ fraction: Double) -> String {
      String(format: "%.0f %%", 100 * fraction)
    }

    let others = revealing.dropFirst().prefix(3).map { "\($0.property) \(percent($0.accuracy))" }
    let name = best.property.prefix(1).uppercased() + best.property.dropFirst()
    var advice = ""
    if revealing.contains(where: { $0.property == ImageProperty.sharpness.rawValue }) {
      advice =
        "To blur all images to the same sharpness, set `resolution`, for example to half of the longer side of "
        + "`size`. "
    }
    warn(
      isSerious: true,
      "\(name) alone predicts the class in \(percent(best.accuracy)) of the images "
        + "(\((others + ["chance: \(percent(chance))"]).joined(separator: "; "))). Unless \(best.property) is what "
        + "distinguishes the classes, it is a shortcut, and accuracy on images from elsewhere may be far lower. "
        + "\(advice)Test the models on such images: heatsweep test STUDY FOLDER",
      testSetBias: "\(best.property) alone reveals the class")
  }
}
