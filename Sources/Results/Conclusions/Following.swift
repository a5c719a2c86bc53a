import Attribution
import Evaluation
import Images
import Mitigations
import Statistics
import Studies

/// The concepts that a model is shown to follow, and whether it follows the framing; at least one of these. They are
/// shortcuts only if the user has named them, since a sign of the class passes the same tests.
package struct Following: Encodable, Sendable, Equatable {
  package let experiment: String
  package let arm: String
  package let isNamed: Bool

  /// The numbers of the concepts.
  package let concepts: [Int]

  /// The test of the first concept, or of all that are named.
  package let test: ConceptTest?

  package let framing: ConceptTest?

  /// Whether the model fails on real test images because of a concept.
  var isMisled: Bool { test.map { $0.evidence != .pasted } ?? false }

  /// Creates the finding about what the user has named.
  init?(of arm: ArmAnalysis, named: Ignored, in experiment: String) {
    let tests = arm.conceptTests
    self.experiment = experiment
    self.arm = arm.name
    isNamed = true
    test = tests.deciding(nil).flatMap { $0.isFollowed ? $0 : nil }
    concepts = test == nil ? [] : named.numbers
    framing = tests.framing.flatMap { named.hasFraming && $0.isFollowed ? $0 : nil }
    guard test != nil || framing != nil else { return nil }
  }

  /// Creates the finding about the other concepts that are associated with the class.
  init?(
    _ tests: ConceptTest.All, of all: [Concept], besides named: Ignored? = nil, arm: String = "",
    in experiment: String = ""
  ) {
    let followed = all.filter { $0.isAssociated && named?.numbers.contains($0.number) != true }
      .compactMap { concept in tests.deciding(concept.number).map { (number: concept.number, test: $0) } }
      .filter(\.test.isFollowed)
    self.experiment = experiment
    self.arm = arm
    isNamed = false
    concepts = followed.map(\.number)
    test = followed.first?.test
    framing = tests.framing.flatMap { named?.hasFraming != true && $0.isFollowed ? $0 : nil }
    guard test != nil || framing != nil else { return nil }
  }

  /// What a user might name first, as in `--ignore`. Many models mind a zoom a little, so that it must matter most.
  package var suggestion: [String] {
    concepts.prefix(1).map { "\($0)" } + (framing?.drop.size ?? 0 > test?.drop.size ?? 0 ? [Ignored.framingName] : [])
  }
}

extension ExperimentAnalysis {
  package var concepts: ConceptRecord? { dataset?.concepts }

  /// What the reference and the chosen arm follow of that which the user has named, and what else the latter follows.
  package var followings: [Following] {
    let named = settings.ignored
    let others = Following(
      chosenArm.conceptTests, of: concepts?.concepts.all ?? [], besides: named, arm: chosenArm.name, in: name)
    let arms = chosenArm.name == mainReference.name ? [mainReference] : [mainReference, chosenArm]
    return (arms.map { arm in named.flatMap { Following(of: arm, named: $0, in: name) } } + [others]).compactMap(\.self)
  }

  /// Whether a concept that goes with the class lowers the accuracy of the reference much, but not significantly.
  package var hasUndecidedConcept: Bool {
    let tests = mainReference.conceptTests
    let suspects = concepts?.concepts.all.filter {
      $0.isAssociated || settings.ignored?.numbers.contains($0.number) == true
    }
    return (suspects ?? []).compactMap { tests.deciding($0.number) }.contains {
      !$0.isFollowed && $0.drop.size > Drop.tolerance
    }
  }

  /// The unnamed concepts that mislead in most test images, with the drop by pasting, if both tests show a drop of the
  /// chosen arm but neither is significant. The validation patients are often too few.
  package var suspectedConcepts: [(number: Int, pasted: Drop)] {
    let tests = chosenArm.conceptTests
    let unnamed = concepts?.concepts.all.filter { settings.ignored?.numbers.contains($0.number) != true } ?? []
    return unnamed.filter(\.isAssociated).compactMap { concept in
      guard let real = tests.real(concept.number), real.evidence == .reversed, !real.isFollowed,
        real.drop.interval?.lower ?? 0 <= 0,
        let pasted = tests.pasted(concept.number)?.drop, min(real.drop.size, pasted.size) > Drop.tolerance
      else { return nil }
      return (concept.number, pasted)
    }
  }
}

extension Experiment {
  /// Returns the metrics that show whether some arms resist what the user has named.
  func metricsOfIgnored(in arms: [ArmAnalysis]) -> [Metric] {
    let ofConcepts = [Metric(.misleading()), Metric(.pasted())].filter(arms.haveValues).prefix(1)
    return ofConcepts + (ignored?.hasFraming == true ? [Metric(.framingAccuracy)].filter(arms.haveValues) : [])
  }
}
