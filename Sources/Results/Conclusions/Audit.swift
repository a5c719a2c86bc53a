import Evaluation
import Images
import Models
import Statistics
import Studies
import TrialResults

/// The results of testing a single model file on a test set, and the findings that follow from those results.
package struct Audit: Sendable {
  /// Something that the audit has found out about the model.
  package enum Finding: Sendable, Equatable {
    /// The model is clearly better under other inference settings than the assumed ones.
    case inference(InferenceSettingsCheck.Finding)

    /// The balanced accuracy is not clearly above chance.
    case guessing(accuracy: Estimate, chance: Double)

    case missedClasses([MissedClass])

    case follows(Following)

    /// The result of the swap test.
    case background(Drop)

    /// The accuracy of a model that has no `guessing` finding. `obstacle` is the reason why no test for
    /// shortcuts has a result, or `nil` if one has.
    case accuracy(Estimate, obstacle: Edit.Obstacle?)
  }

  package let format: ImageFormat
  package let region: RegionSource

  /// What the model did on each image.
  package let test: ModelTest

  /// The same for each patient; `nil` unless the model decides on patients, and each has a single class.
  package let byPatient: ModelTest?

  package let examples: TrialExamples

  /// The concepts and properties of the test images, and the ranking of their cues.
  package let found: FoundCues
  package let reliances: [Reliance]

  private let inference: InferenceSettingsCheck.Finding?

  package init(
    format: ImageFormat, region: RegionSource, test: ModelTest, examples: TrialExamples,
    found: FoundCues = FoundCues(), inference: InferenceSettingsCheck.Finding?
  ) {
    self.format = format
    self.region = region
    self.test = test
    byPatient = test.result.patientDecisions == nil ? nil : test.byPatient
    self.examples = examples
    self.found = found
    reliances = [Reliance](on: found.all(hasEdits: true), folds: [[test]])
    self.inference = inference
  }

  /// What the metrics are computed from: the patients if possible, and otherwise the images.
  package var counted: ModelTest { byPatient ?? test }

  /// The number of classes that the test set has.
  package var testedClassCount: Int { counted.outcomes.testedClassCount }

  private var chance: Double { 1 / Double(testedClassCount) }

  /// The balanced accuracy or, if all images are of one class, the accuracy.
  package var accuracy: Estimate {
    // There is at least one prediction.
    counted.estimate(of: .balancedAccuracy) ?? counted.estimate(of: .testAccuracy) ?? Estimate(value: .nan)
  }

  private func mean(of metric: Metric) -> Estimate? { ModelScores(test.score(of: metric)).mean() }

  /// The swap test's accuracy with backgrounds from the object's own class, minus its accuracy with backgrounds from
  /// another class; `nil` if the test has met an obstacle.
  package var backgroundGap: Drop? {
    test.obstacle(to: .swapAccuracy) == nil
      ? Drop(from: mean(of: .swapControlAccuracy), to: mean(of: .swapAccuracy)) : nil
  }

  /// See `Drop.isFromSpreadEvidence`.
  package var hasSpreadEvidence: Bool {
    backgroundGap?.isFromSpreadEvidence(in: [test], swapped: mean(of: .swapAccuracy), chance: chance) == true
  }

  /// The findings, the most important first. There is at least one.
  package var findings: [Finding] {
    let accuracy = accuracy
    let start = [inference.map(Finding.inference)].compactMap(\.self)
    let missed = MissedClass.all(in: MeanConfusion(counted.outcomes), classes: format.classes)
    let following = Following(reliances)
    let cues = following.cues.isEmpty ? [] : [Finding.follows(following)]
    let misses = missed.isEmpty ? [] : [Finding.missedClasses(missed)]
    let (followed, doubts) = following.isShown ? (cues, []) : ([], cues)
    let failures = misses + followed
    let scores = ModelScores(counted.score(of: Metric(.balancedAccuracy)))
    // The swap test says nothing about a model that cannot classify the original images.
    guard testedClassCount == 1 || scores.isAboveChance(chance) else {
      return start + [.guessing(accuracy: accuracy, chance: chance)] + failures
    }
    guard let gap = backgroundGap else {
      return start + failures + [
        .accuracy(
          accuracy,
          obstacle: reliances.contains { $0.deciding != nil } ? nil : test.obstacle(to: .swapAccuracy) ?? .notRun)
      ] + doubts
    }
    let both: [Finding] = [.background(gap), .accuracy(accuracy, obstacle: nil)]
    let isSuspect = gap.size > Drop.tolerance && !hasSpreadEvidence
    // What lies outside the user's masks is a shortcut, while a cue may be a sign of the class.
    guard !(isSuspect && gap.isLarge && region == .masks) else { return start + misses + both + cues }
    return start + failures + (isSuspect ? both : both.reversed()) + doubts
  }
}
