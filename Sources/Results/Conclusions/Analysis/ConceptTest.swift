import Attribution
import Evaluation
import Images
import Statistics
import Studies
import TrialResults

/// A test of whether a model follows a concept or the framing: how far its accuracy falls if that misleads.
package struct ConceptTest: Encodable, Sendable, Equatable {
  package enum Evidence: String, Encodable, Sendable {
    /// Real images in which the concept misleads, against those of the same classes in which it agrees.
    case misleading

    /// The same against the validation images, since the concept misleads in most test images.
    case reversed

    case pasted, zoomed
  }

  /// Returns a metric of a model, with the influence of each patient.
  package typealias Scores = (Quantity) -> ModelScores

  package let evidence: Evidence
  package let drop: Drop

  /// Whether the drop is above the tolerance, and significant.
  package private(set) var isFollowed: Bool

  private init?(_ evidence: Evidence, from before: Estimate?, to after: Estimate?) {
    self.init(evidence, Drop(from: before, to: after))
  }

  private init?(_ evidence: Evidence, _ drop: Drop?) {
    guard let drop else { return nil }
    self.evidence = evidence
    self.drop = drop
    isFollowed = drop.size > Drop.tolerance && drop.interval?.lower ?? 0 > 0
  }

  /// The tests of a model, whose intervals hold together.
  package struct All {
    let scores: Scores

    /// The accuracy on the unedited images that were zoomed.
    let unzoomed: ModelScores

    let chance: Double

    /// Returns the balanced accuracy on validation images for a number of tests.
    var validation: (Int) -> Estimate? = { _ in nil }

    var labelCount = 1

    private var count: Int { (Concept.numbers.count + 1) * labelCount }

    private func estimate(_ quantity: Quantity) -> Estimate? { scores(quantity).mean(testCount: count) }

    /// Returns the test on real images, of one concept or of the named ones; `nil` if it has too few patients.
    package func real(_ number: Int?) -> ConceptTest? {
      let misled = estimate(.misleading(number))
      if let test = ConceptTest(.misleading, from: estimate(.agreeing(number)), to: misled) { return test }
      guard var test = ConceptTest(.reversed, from: validation(count), to: misled) else { return nil }
      // Pasting confirms a drop for which the validation patients are too few. It also tells a mark from the concepts
      // that only go with it, and so mislead in the same images.
      if pasted(number)?.isFollowed == true {
        test.isFollowed = test.drop.size > Drop.tolerance
      } else if number != nil, Concept.numbers.contains(where: explainsReversal) {
        test.isFollowed = false
      }
      return test
    }

    private func explainsReversal(_ number: Int) -> Bool {
      estimate(.agreeing(number)) == nil && estimate(.misleading(number)) != nil && pasted(number)?.isFollowed == true
    }

    package func pasted(_ number: Int?) -> ConceptTest? {
      ConceptTest(
        .pasted, Drop(pairing: scores(.pasteControl(number)), with: scores(.pasted(number)), testCount: count))
    }

    /// Returns the test that decides. No mitigation passes that on real images by construction.
    package func deciding(_ number: Int?) -> ConceptTest? { real(number) ?? pasted(number) }

    /// Returns whether a stage of pasting a concept, or of zooming for `nil`, could change a finding.
    package func needs(_ stage: Edit.Stage, of number: Int?) -> Bool {
      // Real images decide alone, but a reversal rests on which of all concepts pasting confirms.
      if let evidence = number.flatMap(real)?.evidence { return evidence == .reversed }
      let zoomed = ConceptTest(.zoomed, from: unzoomed.mean(), to: estimate(.framingAccuracy))
      return stage == .first || (number == nil ? zoomed : pasted(number))?.drop.size ?? 1 > Drop.tolerance
    }

    /// The test of the framing; `nil` for a model that only guesses, since any edit changes its guesses.
    package var framing: ConceptTest? {
      guard let before = unzoomed.mean(testCount: count), before.interval?.lower ?? 0 > chance else { return nil }
      return ConceptTest(.zoomed, from: before, to: estimate(.framingAccuracy))
    }
  }
}

extension ArmAnalysis {
  package var conceptTests: ConceptTest.All {
    let unzoomed = table.scores(of: included, by: Metric(.balancedAccuracy)) {
      $0.subset($0.outcomes(for: Metric(.framingAccuracy))?.images ?? [])
    }
    return ConceptTest.All(
      scores: { $0.requirement == .concepts ? table.pooledScores(of: included, by: $0) : scores(of: Metric($0)) },
      unzoomed: unzoomed, chance: source.chanceAccuracy, validation: validationAccuracy, labelCount: source.labelCount)
  }
}
