import Foundation
import Images
import Kernels
import Mitigations
import Networks
import PyTorch
import Studies
import StudyTestKit
import TestKit
import Testing
import Training
import TrialResults
import TrialTestKit

/// Trials with PyTorch's operators. Results differ from those of the CPU only by rounding.
@Suite(.integration(if: TestDevice.installation != nil, "needs PyTorch"))
struct DeviceTrainingTests {
  /// Without a mitigation, with a heatmap loss, and with counterexamples and augmentation, which change the images.
  private static let arms: [Arm] = {
    var counterexamples = TrainingSamples.arm("counterexamples")
    counterexamples.mitigation = MitigationSettings(.backgroundExchange)
    return [TrainingSamples.arm(), TrainingSamples.arm("heatmap", hasHeatmap: true), counterexamples]
  }()

  /// Each mitigation and each classification loss for an epoch of two steps.
  private static let otherArms: [Arm] = {
    let mitigated = MitigationKind.allCases.map { kind in
      var arm = TrainingSamples.arm(kind.rawValue, epochs: 1, batch: 4)
      arm.mitigation = MitigationSettings(
        type: kind, method: .hirescam, targetClass: .trueClass, weight: 0.5,
        fill: kind == .backgroundExchange ? .noise : nil)
      return arm
    }
    return mitigated
      + ClassificationLossKind.allCases.map { loss in
        var arm = TrainingSamples.arm(loss.rawValue, epochs: 1, batch: 4)
        arm.classificationLoss = loss
        return arm
      }
  }()

  /// - Parameter isEvaluated: whether heatmaps and robustness are tested, which takes longer than the training.
  private func trial(_ arm: Arm, isEvaluated: Bool = false) -> Trial {
    var trial = TrainingSamples.trial(arm)
    if !isEvaluated {
      trial.experiment.evaluation = EvaluationPlan(methods: [], slowMethodImages: 0)
      trial.experiment.evaluation.skipsRobustness = true
    }
    trial.arm.augmentation = Augmentation(flips: [.horizontal], shift: 0.1, rotation: 10)
    return trial
  }

  /// Runs a trial on a device, or on the CPU if `device` is `nil`.
  private func train(
    _ trial: Trial, in directory: TrialDirectory, on device: (any Device)?, cancelAfter steps: Int = .max
  ) throws -> TrialResult {
    try DefaultDevice.$current.withValue(device) { try directory.train(trial, cancelAfter: steps) }
  }

  private func expectClose(_ result: TrialResult, _ expected: TrialResult) {
    #expect(result.divergence == nil && result.epochs.count == expected.epochs.count)
    for (epoch, expected) in zip(result.epochs, expected.epochs) {
      #expect(abs(epoch.trainingLoss - expected.trainingLoss) < 0.01 * expected.trainingLoss)
      #expect(abs(epoch.validationLoss - expected.validationLoss) < 0.01 * expected.validationLoss)
    }
  }

  @Test(arguments: arms) func `device gives the result of the CPU`(arm: Arm) throws {
    let device = try #require(try TestDevice.torch())
    let trial = trial(arm, isEvaluated: true)
    let expected = try train(trial, in: try TrialDirectory(), on: nil)
    expectClose(try train(trial, in: try TrialDirectory(), on: device), expected)
  }

  @Test(arguments: otherArms) func `device trains with each loss as the CPU does`(arm: Arm) throws {
    var trial = trial(arm)
    trial.experiment.images = ImageCounts(training: 8, validation: 4, test: 4)
    let images = TrainingSamples.drawn(trial)

    func result(on device: (any Device)?) throws -> TrialResult {
      let directory = try TrialDirectory()
      defer { withExtendedLifetime(directory) {} }
      return try DefaultDevice.$current.withValue(device) {
        try TrialTrainer(trial: trial, images: images, directory: directory.url).run()
      }
    }

    let device = try #require(try TestDevice.torch())
    expectClose(try result(on: device), try result(on: nil))
  }

  /// Cancelled within the second epoch.
  @Test(arguments: [true, false]) func `checkpoint moves between devices`(startsOnCPU: Bool) throws {
    let device = try #require(try TestDevice.torch())
    let devices: [(any Device)?] = startsOnCPU ? [nil, device] : [device, nil]
    let trial = trial(Self.arms[1])
    let undisturbed = try TrialDirectory()
    let moved = try TrialDirectory()
    let expected = try train(trial, in: undisturbed, on: nil)
    #expect(throws: CancellationError.self) { try train(trial, in: moved, on: devices[0], cancelAfter: 6) }
    // Completed steps are not repeated.
    expectClose(try train(trial, in: moved, on: devices[1], cancelAfter: 2), expected)
  }

  /// Noise, too, depends only on the trial's seed, the epoch and the image.
  @Test func `interrupted trial gives the same result as an uninterrupted one`() throws {
    let device = try #require(try TestDevice.torch())
    var trial = trial(Self.arms[2])
    trial.arm.augmentation.noise = 0.1
    let undisturbed = try TrialDirectory()
    let disturbed = try TrialDirectory()
    let expected = try train(trial, in: undisturbed, on: device)
    #expect(throws: CancellationError.self) { try train(trial, in: disturbed, on: device, cancelAfter: 5) }
    let result = try train(trial, in: disturbed, on: device)
    // GPUs add the gradients of pooling in varying order.
    guard !TestDevice.isGPU else { return expectClose(result, expected) }
    #expect(result == expected)
    #expect(try disturbed.weights() == undisturbed.weights())
  }

  /// The trial is not reported as diverged, and its state is not saved.
  @Test func `error of a device ends the trial`() throws {
    let device = try #require(try TestDevice.torch())
    // The next step will find an error.
    _ = device.buffer(repeating: 0, count: 1 << 50)
    let directory = try TrialDirectory()
    #expect(throws: (any Error).self) { try train(TrainingSamples.trial(), in: directory, on: device) }
    #expect(!FileManager.default.fileExists(atPath: directory.checkpoint.path))
  }

  /// In the middle of a step, of which nothing is kept.
  @Test(.needsSimulatedGPU, arguments: [true, false])
  func `trial resumes on the CPU after its GPU has failed`(isExhausted: Bool) throws {
    let trial = trial(Self.arms[1])
    let first = try SimulatedGPU()
    let second = try SimulatedGPU()
    let undisturbed = try TrialDirectory()
    let disturbed = try TrialDirectory()
    let expected = try train(trial, in: undisturbed, on: nil)
    #expect(throws: CancellationError.self) {
      try train(trial, in: disturbed, on: first.device, cancelAfter: 6)
    }
    if isExhausted {
      second.limitMemory(to: first.counts.peakMemory / 2)
    } else {
      second.stopWorking(afterOperators: 300)
    }
    let error = #expect(throws: DeviceError.self) { try train(trial, in: disturbed, on: second.device) }
    if case .outOfMemory = error {
      #expect(isExhausted)
    } else {
      #expect(!isExhausted, "\(error?.description ?? "")")
    }
    expectClose(try train(trial, in: disturbed, on: nil), expected)
  }

  /// A worker keeps its images and features for the next attempt, and later studies find the files of the features.
  @Test(.needsSimulatedGPU, arguments: [TrainableLayers.head, .all])
  func `error at any point of a trial is no divergence, and leaves nothing wrong in a cache`(layers: TrainableLayers)
    throws
  {
    let gpu = try SimulatedGPU()
    var arm = TrainingSamples.light(TrainingSamples.arm(trainedLayers: layers, epochs: 1))
    arm.mitigations = [MitigationSettings(layers == .head ? .regionEnsemble : .energy)]
    var trial = TrainingSamples.trial(arm, weights: WeightsFile(path: "shared", digest: ""))
    trial.experiment.images = ImageCounts(training: 8, validation: 4, test: 4)
    let initial = trial.baseNetwork.initialParameters(seed: 5)
    let weights = PretrainedWeights(Dictionary(uniqueKeysWithValues: initial.names.map { ($0, initial[$0]) }))

    func result(afterErrorAt operatorCount: Int?) throws -> TrialResult {
      let sandbox = FeatureSandbox()
      let directory = try TrialDirectory()
      defer { withExtendedLifetime((sandbox, directory)) {} }
      var trainer = TrialTrainer(
        trial: trial, images: TrainingSamples.drawn(trial), pretrained: weights, directory: directory.url)
      trainer.featureCache = sandbox.cache()
      if let operatorCount {
        gpu.stopWorking(afterOperators: operatorCount)
        #expect(throws: DeviceError.self, "\(operatorCount)") { try gpu.device.run(trainer.run) }
        gpu.stopWorking(afterOperators: 1 << 40)
      }
      return try gpu.device.run(trainer.run).reproduciblePart
    }

    let expected = try result(afterErrorAt: nil)
    let total = gpu.counts.operators
    let pointCount = isThorough ? 40 : 4
    // The points are densest at the start, where the caches are filled.
    for point in 0..<pointCount {
      let operatorCount = total * point * point * point / (pointCount * pointCount * pointCount)
      #expect(try result(afterErrorAt: operatorCount) == expected, "\(operatorCount) of \(total)")
    }
  }

  /// The GPU fails while weights are copied from it, whose values are then undefined.
  @Test(.needsSimulatedGPU, arguments: [1, 5, 20])
  func `GPU that fails while a checkpoint is saved does not damage it`(remainingOperators: Int) throws {
    let trial = trial(Self.arms[0])
    let first = try SimulatedGPU()
    let second = try SimulatedGPU()
    let disturbed = try TrialDirectory()
    let expected = try train(trial, in: try TrialDirectory(), on: nil)
    // Ends with a checkpoint.
    #expect(throws: CancellationError.self) {
      try train(trial, in: try TrialDirectory(), on: first.device, cancelAfter: 6)
    }
    second.stopWorking(afterOperators: first.counts.operators - remainingOperators)
    #expect(throws: DeviceError.self) { try train(trial, in: disturbed, on: second.device, cancelAfter: 6) }
    expectClose(try train(trial, in: disturbed, on: nil), expected)
  }

  /// While a GPU computes a step, the CPU prepares the next ones. So it must not wait for the GPU, except to read the
  /// losses of ten steps. Copied to the GPU are the images, their classes and their masks, also as the
  /// classes' one-hot vectors for the squared error. The limits of operators are 10 % above the numbers of v0.3.0.
  @Test(.needsSimulatedGPU, arguments: [(false, 2, 130), (true, 4, 225)])
  func `training steps do not wait for a GPU`(hasHeatmap: Bool, maxUploads: Int, maxOperators: Int) throws {
    let gpu = try SimulatedGPU()
    let directory = try TrialDirectory()
    let arm = TrainingSamples.arm(hasHeatmap: hasHeatmap, epochs: 1, batch: 4)
    var trainer = TrialTrainer(
      trial: TrainingSamples.trial(arm), images: TrainingSamples.images, directory: directory.url)
    // Asked before each of the eight steps, and again later.
    var counts: [SimulatedGPU.Counts] = []
    trainer.delegate = TestDelegate(isCancelled: {
      counts.append(gpu.counts)
      return false
    })
    _ = try gpu.device.run { try trainer.run() }
    // The first step creates constants and the state of the optimizer, and its loss is reported.
    for step in 2..<7 {
      let usage = counts[step + 1] - counts[step]
      #expect(usage.downloads == 0 && usage.allocations == 0, "step \(step + 1)")
      #expect(usage.uploads <= maxUploads && usage.operators <= maxOperators, "\(usage)")
    }
  }
}
