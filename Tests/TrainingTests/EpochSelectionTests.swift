import Foundation
import Networks
import Studies
import StudyTestKit
import Testing
import Training
import TrialResults
import TrialTestKit

/// The end of training by `patience`, and the epoch that is tested.
@Suite struct EpochSelectionTests {
  private func arm(patience: Int? = nil, keep: CheckpointSelection = .last, delayEpochs: Int? = nil) -> Arm {
    var arm = TrainingSamples.arm(hasHeatmap: delayEpochs != nil, epochs: 6)
    arm.settings.patience = patience
    arm.settings.keep = keep
    arm.settings.mitigation?.delayEpochs = delayEpochs ?? 0
    return arm
  }

  /// - Parameter robust: the robust accuracies; `nil` for images without masks.
  private func epochs(_ accuracies: [Double], robust: [Double]? = nil, losses: [Double]? = nil) -> [EpochResult] {
    accuracies.indices.map { index in
      EpochResult(
        trainingLoss: 1, trainingAccuracy: 1, validationLoss: losses?[index] ?? 1,
        validationAccuracy: accuracies[index],
        robustAccuracy: robust?[index])
    }
  }

  @Test func `training without patience has all epochs`() {
    #expect(!arm().settings.isComplete(after: epochs([0.9, 0.5, 0.5, 0.5, 0.5])))
    #expect(arm().settings.isComplete(after: epochs([0.9, 0.5, 0.5, 0.5, 0.5, 0.5])))
  }

  @Test(arguments: [
    ([], false), ([0.5], false), ([0.5, 0.4], false), ([0.5, 0.4, 0.5], true), ([0.5, 0.4, 0.6, 0.6], false),
    ([0.5, 0.4, 0.6, 0.6, 0.6], true),
  ])
  func `training ends after two epochs without a higher accuracy`(accuracies: [Double], isComplete: Bool) {
    #expect(arm(patience: 2).settings.isComplete(after: epochs(accuracies)) == isComplete)
  }

  @Test func `epochs of the warm-up do not count for the patience`() {
    var arm = arm(patience: 2)
    arm.settings.learningRateSchedule.warmupRatio = 0.4
    #expect(!arm.settings.isComplete(after: epochs([0.5, 0.5, 0.5, 0.5])))
    #expect(arm.settings.isComplete(after: epochs([0.5, 0.5, 0.5, 0.5, 0.5])))
  }

  /// The validation images may have the same shortcut as the training images.
  @Test func `robust accuracy counts if it is known`() {
    let results = epochs([0.7, 0.8, 0.9], robust: [0.6, 0.4, 0.2])
    #expect(arm(patience: 2).settings.isComplete(after: results))
    #expect(arm(keep: .best).settings.keptEpoch(of: results) == 0)
    #expect(arm(keep: .best).settings.keptEpoch(of: epochs([0.7, 0.8, 0.9])) == 2)
  }

  @Test func `best epoch is the first of the most accurate ones with the lowest loss`() {
    #expect(arm(keep: .best).settings.keptEpoch(of: epochs([0.5, 0.9, 0.9, 0.9, 0.8], losses: [1, 3, 2, 2, 0])) == 2)
    #expect(arm(keep: .last).settings.keptEpoch(of: epochs([0.9, 0.5])) == 1)
    #expect(arm(keep: .best).settings.keptEpoch(of: []) == nil)
  }

  @Test func `epochs before the mitigation begins are not compared`() {
    let arm = arm(patience: 1, keep: .best, delayEpochs: 2)
    #expect(!arm.settings.isComplete(after: epochs([0.9, 0.5, 0.6])))
    #expect(arm.settings.isComplete(after: epochs([0.9, 0.5, 0.6, 0.6])))
    #expect(arm.settings.keptEpoch(of: epochs([0.9, 0.5, 0.6, 0.6])) == 2)
    // The mitigation has not begun.
    #expect(arm.settings.keptEpoch(of: epochs([0.9, 0.5])) == 1)
  }

  @Test func `study file sets patience and epoch to keep, and an arm overrides them`() throws {
    let text = StudySamples.valid(replacing: "epochs: 2", by: "epochs: 2\npatience: 3\nkeep: best")
      .replacing(
        "      - name: b\n", with: "      - name: b\n        patience: none\n        keep: last\n")
    let arms = try StudyFile.parse(text: text, name: "study.yaml").experiments[0].arms
    #expect(arms.map(\.settings.patience) == [3, nil] && arms.map(\.settings.keep) == [.best, .last])
    let error = StudySamples.failure(StudySamples.valid(replacing: "epochs: 2", by: "epochs: 2\nkeep: bets"))
    #expect(error?.contains("did you mean `best`") == true, "\(error ?? "")")
  }

  @Test func `result with another tested epoch is rejected`() throws {
    let trial = TrainingSamples.trial(arm(keep: .best))
    var result = try TrialDirectory().train(trial)
    #expect(result.rejectionReason(for: trial, files: TrialResult.fileNames) == nil)
    result.testedEpoch = result.testedEpoch == 1 ? 2 : 1
    #expect(result.rejectionReason(for: trial, files: TrialResult.fileNames)?.hasPrefix("testedEpoch") == true)
  }
}

/// Trainings whose best epoch is not the last one.
@Suite struct BestEpochTrainingTests {
  /// With such a learning rate, the accuracy rises and falls.
  private func trial(
    _ layers: TrainableLayers = .all, keep: CheckpointSelection = .best, patience: Int? = nil, epochs: Int = 5
  )
    -> Trial
  {
    var arm = TrainingSamples.arm(trainedLayers: layers, epochs: epochs)
    arm.settings.keep = keep
    arm.settings.patience = patience
    arm.settings.learningRate = 3e-3
    return TrainingSamples.trial(arm)
  }

  @Test(arguments: [TrainableLayers.all, .head]) func `weights of the best epoch are tested and saved`(
    layers: TrainableLayers
  ) throws {
    let directory = try TrialDirectory()
    let trial = trial(layers)
    let result = try directory.train(trial)
    let tested = try #require(result.testedEpoch)
    #expect(result.epochs.count == 5 && result.selectedEpoch == result.epochs[tested - 1])
    #expect(result.epochs.allSatisfy { $0.robustAccuracy != nil && !result.epochs[tested - 1].isWorse(than: $0) })
    // A training that ends with the best epoch gives the same model.
    let shorter = try TrialDirectory()
    let last = try shorter.train(self.trial(layers, keep: .last, epochs: tested))
    #expect(last.testedEpoch == tested && last.test == result.test)
    #expect(try shorter.weights() == directory.weights())
  }

  @Test func `patience ends the training and is decided alike after any interruption`() throws {
    let undisturbed = try TrialDirectory()
    let trial = trial(patience: 1, epochs: 12)
    let result = try undisturbed.train(trial)
    #expect(result.epochs.count < 12 && trial.settings.isComplete(after: result.epochs))
    #expect(!trial.settings.isComplete(after: result.epochs.dropLast()))
    #expect(result.testedEpoch == trial.settings.keptEpoch(of: result.epochs).map { $0 + 1 })
    let disturbed = try TrialDirectory()
    // One step at a time, with a checkpoint after each.
    for _ in 0..<result.epochs.count * TrainingSamples.stepsPerEpoch - 1 {
      #expect(throws: CancellationError.self) {
        try disturbed.train(trial, cancelAfter: 1, checkpointInterval: .zero)
      }
    }
    #expect(try disturbed.train(trial, cancelAfter: 1, checkpointInterval: .zero) == result)
    #expect(try disturbed.weights() == undisturbed.weights())
  }
}
