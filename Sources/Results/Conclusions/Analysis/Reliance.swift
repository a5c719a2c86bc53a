import Evaluation
import Statistics
import TrialResults

/// How far a cue moves a model's logits, as a fraction of the gap between the classes.
package struct Reliance: Sendable {
  /// The fraction from which a cue matters. Nearly every edit moves the logits a little.
  package static let minFraction = 0.1

  package struct Test: Encodable, Sendable, Equatable {
    package enum Evidence: String, Encodable, Sendable {
      /// The slope of the logits on the cue's value, among real images of one class.
      case association

      /// The change of the logits from a control to an edited image.
      case edit
    }

    package let evidence: Evidence

    /// The fraction with its 95 % interval.
    package let fraction: Estimate

    /// The p-value after Bonferroni's correction for all tests of the model and all labels.
    package let p: Double

    /// The accuracy where the cue agrees or with the control, and where it misleads; `nil` if either is unknown.
    package let accuracy: Drop?

    /// How large the fraction may become with the rest of a sample, which does not change the gap.
    let reach: Double

    private enum CodingKeys: CodingKey {
      case evidence, fraction, p, accuracy
    }

    package var isLarge: Bool { fraction.value >= Reliance.minFraction }
    package var isFollowed: Bool { isLarge && p < significanceLevel }
  }

  package let cue: Cue

  /// The test on real images; `nil` if the cue varies in too few of them, or the model sees no gap.
  package let real: Test?

  /// The test on edited images; `nil` likewise.
  package let edited: Test?

  /// Whether the cue clearly goes with other classes in the test images than in the training images.
  package var isReversed: Bool

  /// The test with the larger fraction, among those that show reliance if any does.
  package var deciding: Test? {
    [real, edited].compactMap(\.self).max {
      ($0.isFollowed ? 1 : 0, $0.fraction.value) < ($1.isFollowed ? 1 : 0, $1.fraction.value)
    }
  }

  package var isFollowed: Bool { deciding?.isFollowed == true }

  /// Whether the fraction is large, significantly or not.
  package var isLarge: Bool { deciding?.isLarge == true }

  /// Whether more edited images could change the cue's fraction, or what it rests on.
  package var needsMoreEdits: Bool {
    let known = real?.isFollowed == true && edited?.isFollowed == true ? real?.fraction.value : nil
    return edited?.reach ?? 0 > known ?? Self.minFraction
  }
}

extension [Reliance] {
  /// Tests some models of one arm for all cues, and ranks these by decreasing fraction.
  /// - Parameters:
  ///   - folds: what the models of each fold did.
  ///   - validationAccuracy: their balanced accuracy on validation images, unless the test images are like these.
  init(on cues: [Cue], folds: [[ModelTest]], validationAccuracy: Estimate? = nil, labelCount: Int = 1) {
    let tester = CueTester(cues, folds: folds, validationAccuracy: validationAccuracy, labelCount: labelCount)
    let all = cues.map {
      Reliance(cue: $0, real: tester.real($0), edited: tester.edited($0), isReversed: tester.isReversed($0))
    }
    self = all.sorted { $0.deciding?.fraction.value ?? -.infinity > $1.deciding?.fraction.value ?? -.infinity }
  }
}
