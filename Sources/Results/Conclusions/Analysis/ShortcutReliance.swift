import Statistics
import Studies
import TrialResults

/// Whether an arm's models rely on the irrelevant region: their accuracy on unchanged images, compared with that on the
/// same images if the region indicates a wrong class.
package struct ShortcutReliance: Codable, Sendable, Equatable {
  package enum Degree: Codable, Sendable, Equatable {
    /// At most half of the accuracy remains.
    case strong

    case partial

    /// The accuracy falls far enough, but on so few images that chance may explain it.
    case undecided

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

  /// The number of test images that the accuracies are about; `nil` unless others were left out for lack of a mask.
  package let maskedImageCount: Int?

  /// The accuracy with a misleading shortcut; `nil` if it was not measured. If `isUpperBound`, a part of the shortcut
  /// may have remained.
  package let accuracyWhenMisled: Double?

  package let isUpperBound: Bool
  package let degree: Degree

  /// The minimum drop in accuracy that counts. The seams of an edit can cause smaller ones.
  static let minDrop = 0.1

  /// The drop that is needed if the robust accuracy is only an upper bound, as it is in all small datasets.
  private static let minDropIfUnreliable = 0.25

  /// The minimum accuracy for a conclusion, on a scale from 0 (chance) to 1 (no error).
  private static let minLearnedFraction = 0.35

  /// Returns `nil` if the arm has no models or the images have no irrelevant region.
  package init?(_ arm: ArmAnalysis, in source: ImageSource) {
    guard source.mayHaveIrrelevantRegions, let original = Self.accuracyWithShortcut(arm, source) else { return nil }
    let models = Candidate(arm: arm, models: arm.included)
    let exchanged = models.accuracy(by: .robustAccuracy)
    // A demo generates its test images with a misleading shortcut too, which serve if no regions were exchanged.
    let variants = source.misleadingVariants.compactMap { models.accuracy(by: Metric(.accuracy(on: $0))) }
    let generated = exchanged == nil ? variants.min { $0.value < $1.value } : nil
    let misled = exchanged ?? generated
    let unreliability = generated == nil ? arm.unreliability(of: .robustAccuracy) : nil
    let chance = source.chanceAccuracy
    self.arm = arm.name
    hasPatients = arm.decidesOnPatients
    maskedImageCount = Self.maskedImageCount(of: arm)
    accuracy = original.value
    accuracyWhenMisled = misled?.value
    isUpperBound = unreliability != nil
    if (accuracy - chance) / (1 - chance) <= Self.minLearnedFraction {
      degree = .learnedTooLittle(chance: chance)
    } else if let misled, accuracy - misled.value >= (unreliability == nil ? Self.minDrop : Self.minDropIfUnreliable) {
      let size: Degree = misled.value <= accuracy / 2 ? .strong : .partial
      degree = original.exceeds(misled, testCount: source.labelCount) ? size : .undecided
    } else {
      degree =
        unreliability.map(Degree.undetermined) ?? (misled == nil ? .undetermined(reason: .fewMasks) : .notDetected)
    }
  }

  var isDetected: Bool { degree == .strong || degree == .partial }

  /// The mean over the classes, like the accuracy with a misleading shortcut.
  private static func accuracyWithShortcut(_ arm: ArmAnalysis, _ source: ImageSource) -> MeasuredAccuracy? {
    if let paired = MeasuredAccuracy(arm.testSets.scoresBeforeExchange(of: arm.included)) { return paired }
    // The test images of volumes include slices that show nothing, unlike the validation images.
    guard !source.description.hasMisleadingTestImages, !source.format.hasVolumes else {
      let count = arm.included.first?.trial.experiment.images.validation ?? 0
      return arm.included.balancedValidationAccuracy.map { MeasuredAccuracy($0, imageCount: count) }
    }
    let models = Candidate(arm: arm, models: arm.included)
    return models.accuracy(by: Metric(.balancedAccuracy)) ?? models.accuracy(by: .testAccuracy)
  }

  private static func maskedImageCount(of arm: ArmAnalysis) -> Int? {
    let byFold = Dictionary(grouping: arm.included, by: \.trial.fold).values.compactMap { models in
      models.lazy.compactMap { $0.result?.robustness?.outcomes?[.robustAccuracy]?.testedImages.count }.first
    }
    let count = byFold.reduce(0, +)
    return count > 0 && count < arm.included.testImageCount ? count : nil
  }
}
