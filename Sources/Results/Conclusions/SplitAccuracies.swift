import Statistics
import Studies
import TrialResults

/// The balanced accuracy of the chosen model on the validation images and on the study's own test images, 0...1.
package struct SplitAccuracies: Codable, Sendable, Equatable {
  package let validation: Double
  package let test: Double
  package let chance: Double

  /// Whether `test` counts patients. It does for volumes, whose test images include slices that show nothing.
  package let countsTestPatients: Bool

  /// Whether the test result is far lower, although no shortcut was planted to make it so.
  package let hasFallen: Bool

  /// Fails without results.
  init?(of arm: ArmAnalysis, in experiment: ExperimentAnalysis) {
    let source = experiment.source
    let candidate = experiment.candidate(of: arm)
    let models = candidate.models
    countsTestPatients = source.format.hasVolumes && arm.decidesOnPatients
    let scores = PooledPredictions(models, in: arm.testSets, scope: countsTestPatients ? .patients : [])
      .balancedAccuracy
    let estimate = scores?.mean()
    guard let validation = models.balancedValidationAccuracy,
      let test = estimate?.value ?? candidate.balancedAccuracy?.value
    else { return nil }
    self.validation = validation
    self.test = test
    chance = source.chanceAccuracy
    guard let scores, let estimate, source.stampedClass == nil else {
      hasFallen = false
      return
    }
    // The patients of the validation images are not stored, and so they are taken to have as many images as those of
    // the test. The best of many configurations has been lucky there, which widens the interval.
    let count =
      Double(experiment.settings.images.validation * scores.sampleSize.effectiveCount) / Double(models.testImageCount)
    let level = GroupComparison.significanceLevel / Double(experiment.searchedCount(with: arm.settings))
    let interval = wilsonInterval(validation, observations: count, confidence: 1 - level)
    hasFallen = estimate.isFarBelow(Estimate(value: validation, interval: interval))
  }
}

extension Estimate {
  /// Returns whether a fraction is more than 10 points below that of other images, and their intervals do not overlap.
  /// A smaller fall is usual, or may be chance.
  func isFarBelow(_ other: Estimate) -> Bool {
    other.value - value > 0.1 && interval?.upper ?? value < other.interval?.lower ?? other.value
  }
}

extension [TrialRecord] {
  var balancedValidationAccuracy: Double? {
    mean { record in record.result?.selectedEpoch.map { $0.balancedAccuracy ?? $0.validationAccuracy } }
  }

  /// The number of the study's own images on which any of the models was tested.
  var testImageCount: Int {
    Dictionary(map { ($0.trial.fold, $0.result?.test?.imageCount ?? 0) }) { $1 }.values.reduce(0, +)
  }
}
