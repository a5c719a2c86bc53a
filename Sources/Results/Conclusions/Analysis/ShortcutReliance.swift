import Studies
import TrialResults

/// Whether an arm's models rely on the irrelevant region: their accuracy on unchanged images, compared with that if the
/// region indicates a wrong class.
package struct ShortcutReliance: Codable, Sendable, Equatable {
  package enum Degree: Codable, Sendable, Equatable {
    /// At most half of the accuracy remains.
    case strong

    case partial

    /// This doesn't prove that there is no reliance.
    case notDetected

    /// The models are hardly better than chance. They may show no reliance, or any, whatever better models would show.
    case learnedTooLittle(chance: Double)

    /// The masks allow no conclusion.
    case undetermined(reason: Robustness.Unreliability)
  }

  package let arm: String
  package let accuracy: Double

  /// Whether patients have several images, of which the accuracies count each.
  package let hasPatients: Bool

  /// The accuracy with a misleading shortcut; `nil` if it was not measured. If `isUpperBound`, a part of the shortcut
  /// may have remained.
  package let accuracyWhenMisled: Double?

  package let isUpperBound: Bool
  package let degree: Degree

  /// The minimum drop in accuracy that counts. Smaller drops in accuracy may be due to chance.
  static let minDrop = 0.1

  /// The drop that is needed if the robust accuracy is only an upper bound, as it is in all small datasets.
  private static let minDropIfUnreliable = 0.25

  /// The minimum accuracy for a conclusion, on a scale from 0 (chance) to 1 (no error).
  private static let minLearnedFraction = 0.35

  /// Returns `nil` if the arm has no models or the images have no irrelevant region.
  package init?(_ arm: ArmAnalysis, in source: ImageSource) {
    guard source.mayHaveIrrelevantRegions, let accuracy = Self.accuracyWithShortcut(arm, source) else { return nil }
    let bound = arm.included.mean { $0.result?.robustness?.maxRobustAccuracy }
    // A demo generates its test images with a misleading shortcut too, which serve if no regions were exchanged.
    let variants = source.misleadingVariants.compactMap { arm.mean(of: Metric(.accuracy(on: $0))) }
    let generated = bound == nil && arm.mean(of: .robustAccuracy) == nil ? variants.min() : nil
    let unreliability = generated == nil ? arm.unreliability(of: .robustAccuracy) : nil
    let misled = generated ?? (unreliability == nil ? arm.mean(of: .robustAccuracy) : bound)
    let chance = source.chanceAccuracy
    self.arm = arm.name
    hasPatients = !arm.values(of: Metric(.testAccuracy, scope: .patients)).isEmpty
    self.accuracy = accuracy
    accuracyWhenMisled = misled
    isUpperBound = unreliability != nil
    if (accuracy - chance) / (1 - chance) <= Self.minLearnedFraction {
      degree = .learnedTooLittle(chance: chance)
    } else if let misled, accuracy - misled >= (unreliability == nil ? Self.minDrop : Self.minDropIfUnreliable) {
      degree = misled <= accuracy / 2 ? .strong : .partial
    } else {
      degree = unreliability.map(Degree.undetermined) ?? .notDetected
    }
  }

  var isDetected: Bool { degree == .strong || degree == .partial }

  /// The mean over the classes, like the accuracy with a misleading shortcut.
  private static func accuracyWithShortcut(_ arm: ArmAnalysis, _ source: ImageSource) -> Double? {
    guard !source.description.hasMisleadingTestImages else {
      return arm.included.mean { $0.result?.selectedEpoch?.validationAccuracy }
    }
    // The test images include slices that show nothing, unlike the validation images and those with changed regions.
    guard !source.format.hasVolumes else {
      return arm.included.mean { record in
        record.result?.selectedEpoch.map { $0.balancedAccuracy ?? $0.validationAccuracy }
      }
    }
    return arm.mean(of: Metric(.balancedAccuracy)) ?? arm.mean(of: .testAccuracy)
  }
}
