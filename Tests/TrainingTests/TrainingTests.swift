import Attribution
import Autodiff
import Evaluation
import Foundation
import Images
import Mitigations
import Models
import Networks
import Studies
import StudyTestKit
import TestKit
import Testing
import Training
import TrialResults
import TrialTestKit

/// Diverged trainings have a valid result.
@Suite struct DivergenceTests {
  private func result(_ arm: Arm, learningRate: Double) throws -> TrialResult {
    let directory = try TrialDirectory()
    let result = try directory.train(TrainingSamples.trial(arm, learningRate: learningRate))
    let stored = try JSONEncoder().encode(result)
    #expect(try JSONDecoder().decode(TrialResult.self, from: stored) == result)
    // A result has either a test or a divergence.
    #expect((result.test == nil) == (result.divergence != nil))
    #expect((try? directory.weights()) == nil || result.divergence == nil)
    return result
  }

  @Test(arguments: TrainingSamples.arms, [1e3, 1e6, 1e12, 1e25, 1e38, 1e300])
  func `training has a result for any learning rate`(arm: Arm, rate: Double) throws {
    _ = try result(isThorough ? arm : TrainingSamples.light(arm), learningRate: rate)
  }

  @Test func `divergence names the step`() throws {
    let divergence = try #require(
      try result(TrainingSamples.arm(optimizer: .sgd), learningRate: 1e6).divergence)
    #expect(divergence.contains(/^the loss is not finite in epoch 1\/2, step [2-4]\/4$/))
  }

  @Test func `training diverges for a learning rate of NaN`() throws {
    let arm = TrainingSamples.arm(optimizer: .sgd)
    #expect(try train(arm, .nan) == "the loss is not finite in epoch 1/2, step 2/4")
    // The loss is not computed after the last step.
    #expect(try train(TrainingSamples.arm(epochs: 1, batch: 32), .nan) == "a weight is not finite after epoch 1")
  }

  /// Finite weights whose outputs overflow.
  @Test func `infinite validation loss counts as divergence`() throws {
    let arm = TrainingSamples.arm(optimizer: .sgd, epochs: 1, batch: 32)
    let result = try result(arm, learningRate: 1e12)
    #expect(result.divergence == "the loss on the validation images is not finite after epoch 1")
    #expect(result.epochs.isEmpty)
  }

  /// Otherwise, test images could take the winner of a search away.
  @Test func `model that overflows on test images keeps a valid result`() throws {
    let trial = TrainingSamples.trial(TrainingSamples.light())
    let network = trial.baseNetwork
    let initial = network.initialParameters(seed: 1)
    let huge = initial.replacing(Dictionary(uniqueKeysWithValues: initial.names.map { ($0, initial[$0] * 1e30) }))
    let sets = ImageSets(generating: .size, shortcutStrength: nil, counts: trial.experiment.images, seed: 1)
    let tester = Tester(
      TrainedModel(network, huge), classificationLoss: CrossEntropy(), evaluation: trial.experiment.evaluation)
    let result = try tester.run(BatchedImages(sets.test), validation: BatchedImages(sets.validation))
    #expect(
      result.value(of: Metric(.testLoss)) ?? 0 > 1e30 && result.state == .done
        && result.valueError(in: trial.experiment) == nil)
    #expect(throws: Never.self) { try JSONEncoder().encode(result) }
  }

  private func train(_ arm: Arm, _ rate: Double) throws -> String? {
    try TrialDirectory().train(TrainingSamples.trial(arm, learningRate: rate)).divergence
  }
}

/// Equal replicates are comparable.
@Suite struct MatchedArmsTests {
  private func start(of trial: Trial) -> (weights: [[Float]], orders: [[Int]]) {
    var state = TrainingState(of: trial)
    let weights = state.parameters.names.map { state.parameters[$0].array }
    return (weights, (0..<3).map { _ in state.random.permutation(of: 32) })
  }

  @Test func `equal replicates have the same initial weights and order of images`() {
    let arms = [
      TrainingSamples.arm("plain"), TrainingSamples.arm("heatmap", optimizer: .sgd, hasHeatmap: true),
      TrainingSamples.arm("head", trainedLayers: .head),
    ]
    let trials = TrainingSamples.trials(arms, trials: 2).filter { $0.experiment.name == "one" }
    for index in 0..<2 {
      let matched = trials.filter { $0.replicate == index }
      let starts = matched.map(start)
      #expect(matched.map(\.arm.name) == ["plain", "heatmap", "head"])
      #expect(Set(matched.map(\.settings.learningRate)).count == 1)
      for other in starts {
        #expect(other.weights == starts[0].weights && other.orders == starts[0].orders)
      }
    }
    let first = start(of: trials[0])
    let second = start(of: trials[1])
    #expect(first.weights != second.weights && first.orders != second.orders)
    // Each epoch has another order.
    #expect(Set(first.orders).count == 3)
  }
}

/// Training uses the learning rate schedule.
@Suite struct ScheduledTrainingTests {
  private func weights(_ schedule: LearningRateSchedule, learningRate: Double, batch: Int = 32) throws -> Data {
    let directory = try TrialDirectory()
    let arm = TrainingSamples.light(TrainingSamples.arm(schedule: schedule, epochs: 1, batch: batch))
    try directory.train(TrainingSamples.trial(arm, learningRate: learningRate))
    return try directory.weights()
  }

  /// A single step of warm-up has half the learning rate.
  @Test func `schedule scales the learning rate`() throws {
    let warmUp = LearningRateSchedule(warmupRatio: 1, decay: .none)
    #expect(try weights(warmUp, learningRate: 2e-3) == weights(.constant, learningRate: 1e-3))
  }

  /// 32 images in batches of 20 are two steps, with the factors 1 and 1/2.
  @Test func `schedule covers the steps of all epochs`() throws {
    let decay = LearningRateSchedule(warmupRatio: 0, decay: .linear)
    #expect(try weights(decay, learningRate: 1e-3) == weights(.constant, learningRate: 1e-3))
    #expect(try weights(decay, learningRate: 1e-3, batch: 20) != weights(.constant, learningRate: 1e-3, batch: 20))
    #expect(TrainingSamples.trial(TrainingSamples.arm(epochs: 3, batch: 20)).stepCount == 6)
  }
}

/// Frozen layers keep their weights, and all others change.
@Suite struct TrainableLayersTests {
  @Test(arguments: [TrainableLayers.all, .head], [OptimizerKind.adam, .sgd])
  func `frozen layers do not change`(layers: TrainableLayers, optimizer: OptimizerKind) throws {
    let trial = TrainingSamples.trial(
      TrainingSamples.light(TrainingSamples.arm(optimizer: optimizer, hasHeatmap: true, trainedLayers: layers)))
    let directory = try TrialDirectory()
    try directory.train(trial)
    let network = Network.light
    let trained = try network.parameters(contentsOf: directory.url.appending(path: "weights.safetensors"))
    let initial = TrainingState(of: trial).parameters
    let changed = network.parameterDeclarations.map(\.name).filter { trained[$0].array != initial[$0].array }
    #expect(changed == (layers == .all ? network.parameterDeclarations.map(\.name) : network.headParameterNames))
  }
}

/// All heatmap losses, layers and masks in short trainings.
@Suite struct MitigationTrainingTests {
  private static let lightArm = TrainingSamples.light(TrainingSamples.arm(epochs: 1))

  private func trial(_ term: MitigationSettings, of arm: Arm = lightArm) -> Trial {
    var arm = arm
    arm.settings.classificationLoss = .meanSquaredError
    arm.settings.mitigation = term
    return TrainingSamples.trial(arm)
  }

  private func weights(
    _ term: MitigationSettings, of arm: Arm = lightArm, isEvaluated: Bool = true
  ) throws -> (weights: [UInt8], epoch: EpochResult) {
    let directory = try TrialDirectory()
    var trial = trial(term, of: arm)
    if !isEvaluated {
      trial.experiment.evaluation = EvaluationPlan(methods: [], slowMethodImages: 0)
      trial.experiment.evaluation.skipsRobustness = true
    }
    let result = try directory.train(trial)
    #expect(result.divergence == nil, "\(term)")
    return (Array(try directory.weights()), try #require(result.epochs.first))
  }

  @Test func `each heatmap loss gives different weights`() throws {
    var seen: Set<[UInt8]> = []
    // These images have no groups, and a loss for linear probes needs pretrained weights.
    for loss in MitigationKind.allCases where ![.groupAdjustment, .camVariance].contains(loss) {
      var term = MitigationSettings(type: loss, method: .hirescam, targetClass: .trueClass, weight: 0.5)
      if loss == .backgroundExchange { term.fill = .noise }
      let (weights, epoch) = try weights(term, of: TrainingSamples.arm(epochs: 1), isEvaluated: isThorough)
      #expect(seen.insert(weights).inserted, "\(loss)")
      guard loss.addsLossTerm else { continue }
      let norms = try #require(epoch.gradientNorms)
      #expect(norms.classification > 0 && norms.heatmap > 0, "\(loss)")
    }
  }

  @Test func `method, layers, class and mask affect training`() throws {
    let plain = MitigationSettings(type: .energy, method: .hirescam, targetClass: .trueClass, weight: 1)
    var terms = [plain, plain, plain, plain]
    terms[1].method = .gradcam
    terms[2].targetLayers = ["conv2", "conv3"]
    terms[3].targetClass = .predictedClass
    // `object` equals `inside` for these images.
    for mask in MaskKind.allCases where mask != .inside && mask != .object {
      terms.append(plain)
      terms[terms.count - 1].mask = mask
    }
    #expect(Set(try terms.map { try weights($0).weights }).count == terms.count)
  }

  @Test func `training without a heatmap term has no gradient norms`() throws {
    let result = try TrialDirectory().train(TrainingSamples.trial(TrainingSamples.light()))
    #expect(result.epochs.allSatisfy { $0.gradientNorms == nil })
  }

  /// The study's main claim, for one model: all test images get the box of another class.
  @Test func `contrastive loss removes the shortcut that cross-entropy learns`() throws {
    let study = try StudyFile.load(path: repositoryRoot.appending(path: "cluster/studies/quick.yaml").path).study
    let accuracies = try ["baseline", "contrastive"].map { arm in
      var trial = try #require(study.trials().first { $0.armName == arm })
      trial.experiment.evaluation.methods = []
      trial.experiment.images.validation = 16
      let directory = try TrialDirectory()
      let result = try TrialTrainer(trial: trial, images: TrainingSamples.drawn(trial), directory: directory.url).run()
      #expect(result.value(of: .testAccuracy) ?? 0 > 0.95)
      return try #require(result.value(of: Metric(.accuracyMarkerSwapped)))
    }
    #expect(accuracies[0] < 0.6 && accuracies[1] > 0.95, "\(accuracies)")
  }

  /// The random contrasts of a resumed training must be those of an undisturbed one.
  @Test(arguments: [MitigationKind.paper, MitigationKind(ContrastiveLoss.self)])
  func `training with a heatmap loss is resumed, with its gradient norms`(loss: MitigationKind) throws {
    let trial = trial(MitigationSettings(type: loss, method: .hirescam, targetClass: .trueClass, weight: 1))
    let undisturbed = try TrialDirectory().train(trial)
    let directory = try TrialDirectory()
    #expect(throws: CancellationError.self) { try directory.train(trial, cancelAfter: 2) }
    #expect(try directory.train(trial) == undisturbed)
  }
}
