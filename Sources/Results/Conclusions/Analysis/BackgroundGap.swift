import Statistics
import Studies
import TrialResults

/// The accuracy on objects in another background of their own class, minus that on the same objects in the background
/// of another class. Both images have the same seams, so that a gap shows that the models rely on the background.
///
/// It follows the BG-gap of Xiao et al. (2021), who take backgrounds of a random class.
package struct BackgroundGap: Codable, Sendable, Equatable {
  package enum Finding: String, Codable, Sendable {
    case relies

    /// The accuracy falls far enough, but chance and imperfect regions may explain that.
    case undecided

    case notDetected = "not_detected"
  }

  package let controlAccuracy: Double
  package let swapAccuracy: Double

  /// The 95 % interval of the paired difference; `nil` if it is unknown.
  package let interval: ConfidenceInterval?

  package let objectCount: Int
  package let finding: Finding

  /// Fails without models.
  private init?(control: ModelScores, swapped: ModelScores, objectCount: Int, testCount: Int = 1) {
    guard let test = PooledDifference(control, minus: swapped, isMatched: true) else { return nil }
    controlAccuracy = test.arm
    swapAccuracy = test.reference
    interval = test.interval
    self.objectCount = objectCount
    let isSignificant = test.p * Double(testCount) < GroupComparison.significanceLevel
    // Imperfect regions leave parts of the other object, which cost some points without any shortcut. With many
    // objects, those are significant, so that the whole interval must exceed them.
    finding =
      if test.arm - test.reference < ShortcutReliance.minDrop {
        .notDetected
      } else {
        (test.interval?.lower ?? 0) >= ShortcutReliance.minDrop && isSignificant ? .relies : .undecided
      }
  }

  /// Fails unless most models of the arm were tested.
  init?(_ arm: ArmAnalysis) {
    guard 2 * arm.values(of: .swapAccuracy).count > arm.included.count else { return nil }
    let swapped = arm.scores(of: .swapAccuracy)
    self.init(
      control: arm.scores(of: .swapControlAccuracy), swapped: swapped, objectCount: arm.swappedClasses.count,
      testCount: arm.source.labelCount)
  }

  /// Creates the gap of a single model; `nil` if it was not tested.
  package init?(_ result: SwapResult) {
    guard case .tested(let control, let swapped) = result else { return nil }
    self.init(control: control.scores, swapped: swapped.scores, objectCount: swapped.testedImages.count)
  }
}

extension ArmAnalysis {
  /// The class of each object in the swap test, over all folds.
  var swappedClasses: [Int] {
    Dictionary(grouping: included, by: \.trial.fold).values.compactMap { $0[0].result }.flatMap { result in
      result.swap?[.swapAccuracy]?.testedImages.map { result.trueClasses[$0] } ?? []
    }
  }
}
