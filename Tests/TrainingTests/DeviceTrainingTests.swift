import Autodiff
import Foundation
import Images
import Kernels
import Mitigations
import Models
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
    counterexamples.settings.mitigation = MitigationSettings(.backgroundExchange)
    return [TrainingSamples.arm(), TrainingSamples.arm("heatmap", hasHeatmap: true), counterexamples]
  }()

  /// Each mitigation and each classification loss for an epoch of two steps.
  private static let otherArms: [Arm] = {
    let mitigated = MitigationKind.allCases.map { kind in
      var arm = TrainingSamples.arm(kind.rawValue, epochs: 1, batch: 4)
      arm.settings.mitigation = MitigationSettings(
        type: kind, method: .hirescam, targetClass: .trueClass, weight: 0.5,
        fill: kind == .backgroundExchange ? .noise : nil)
      return arm
    }
    return mitigated
      + ClassificationLossKind.allCases.map { loss in
        var arm = TrainingSamples.arm(loss.rawValue, epochs: 1, batch: 4)
        arm.settings.classificationLoss = loss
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
    trial.settings.augmentation = Augmentation(flips: [.horizontal], shift: 0.1, rotation: 10)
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
    trial.settings.augmentation.noise = 0.1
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
    arm.settings.mitigations = [MitigationSettings(layers == .head ? .regionEnsemble : .energy)]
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
  /// losses of ten steps. Copied to the GPU are the images, their classes and their masks, also as the classes' one-hot
  /// vectors for the squared error. The limits of operators, with clipping and an average, leave a tenth of room.
  @Test(.needsSimulatedGPU, arguments: [(false, 2, 88), (true, 4, 178)], [OptimizerKind.adam, .sgd])
  func `training steps do not wait for a GPU`(
    budget: (hasHeatmap: Bool, uploads: Int, operators: Int), optimizer: OptimizerKind
  ) throws {
    let gpu = try SimulatedGPU()
    let directory = try TrialDirectory()
    var arm = TrainingSamples.arm(hasHeatmap: budget.hasHeatmap, epochs: 1, batch: 4)
    arm.settings.optimizer = optimizer
    arm.settings.maxGradientNorm = 0.1
    arm.settings.averageDecay = 0.9
    var trainer = TrialTrainer(
      trial: TrainingSamples.trial(arm), images: TrainingSamples.images, directory: directory.url)
    trainer.usesMixedPrecision = true
    // Asked before each of the eight steps, and again later.
    var counts: [SimulatedGPU.Counts] = []
    trainer.delegate = TestDelegate(isCancelled: {
      counts.append(gpu.counts)
      return false
    })
    _ = try gpu.device.run { try trainer.run() }
    let format = TrainingSamples.images.training.format
    // The first step creates constants and the state of the optimizer, and its loss is reported.
    for step in 2..<7 {
      let usage = counts[step + 1] - counts[step]
      #expect(usage.downloads == 0 && usage.allocations == 0 && usage.pageableUploads == 0, "step \(step + 1)")
      #expect(usage.uploads <= budget.uploads && usage.operators <= budget.operators, "\(usage)")
      #expect(usage.uploadedBytes < 4 * format.height * format.width + 2000, "a byte per pixel: \(usage)")
    }
  }

  /// Training in mixed precision changes the weights only by rounding, and not how they are evaluated.
  @Test(.needsSimulatedGPU, arguments: arms) func `mixed precision gives the result of Float32`(arm: Arm) throws {
    let trial = trial(arm, isEvaluated: true)
    let directory = try TrialDirectory()
    var trainer = TrialTrainer(trial: trial, images: TrainingSamples.drawn(trial), directory: directory.url)
    let gpu = try SimulatedGPU()
    trainer.usesMixedPrecision = true
    let mixed = try gpu.device.run(trainer.run)
    let expected = try train(trial, in: try TrialDirectory(), on: gpu.device)
    withExtendedLifetime(directory) {}
    for (epoch, expected) in zip(mixed.epochs, expected.epochs) {
      let difference = abs(epoch.trainingLoss - expected.trainingLoss) / expected.trainingLoss
      #expect(difference > 0 && difference < 0.05)
      #expect(abs(epoch.validationLoss - expected.validationLoss) < 0.05 * expected.validationLoss)
    }
    #expect(mixed.epochs.count == arm.settings.epochs)
  }

  @Test(.needsSimulatedGPU, arguments: [(0, 20), (1 << 28, 20), (1 << 30, 40), (1 << 37, 320)])
  func `batches of a validation grow with the memory, and are read once`(memorySize: Int, batchSize: Int) throws {
    let gpu = try SimulatedGPU(memorySize: memorySize)
    let network = TrainingSamples.trial().network
    let images = TrainingSamples.images.training
    let input = ModelInput(images.subset((0..<320).map { $0 % images.count }))
    let evaluator = Evaluator(network: network, classificationLoss: CrossEntropy())
    let expected = try evaluator.validate(network.initialParameters(seed: 1), input)
    let parameters = gpu.device.run { network.initialParameters(seed: 1) }
    let before = gpu.counts
    let result = try gpu.device.run { try evaluator.validate(parameters, input) }
    let usage = gpu.counts - before
    #expect(usage.downloads == 1 && usage.uploads == 320 / batchSize, "\(usage)")
    #expect(abs(result.loss - expected.loss) < 1e-5 && result.accuracy == expected.accuracy)
  }

  @Test(.needsSimulatedGPU, arguments: [(0, 1), (1e-4, 4)] as [(Float, Int)])
  func `pixels travel as bytes only if that keeps them`(change: Float, bytesPerPixel: Int) throws {
    let gpu = try SimulatedGPU()
    let levels = Intensities.uint8(Array(0...255)).normalized(in: 0..<256)
    let images = [levels, levels.dropLast() + [1 - change]]
    let tensor = try gpu.device.run { try PendingTensor(stacking: 2, of: [256]) { images[$0] }.tensor() }
    #expect(tensor.array == images[0] + images[1] && gpu.counts.uploadedBytes == 512 * bytesPerPixel)
  }

  /// The classes overlap, or are separable, which takes more iterations.
  @Test(.needsSimulatedGPU, arguments: [(600, 20, 0.3), (90, 200, 1), (300, 40, 5)] as [(Int, Int, Float)])
  func `linear probe on a GPU is that of the CPU, with few reads`(count: Int, width: Int, gap: Float) throws {
    let gpu = try SimulatedGPU()
    let classes = (0..<count).map { $0 % 3 }
    let noise = TensorRecipe([count, width], seed: 3).values
    // The features of a sample are correlated, as those of networks are.
    let values = noise.indices.map {
      noise[$0] + 2 * noise[$0 / width * width] + ($0 % width == classes[$0 / width] + 1 ? gap : 0)
    }

    func fit() -> (inputs: Tensor, regression: LogisticRegression) {
      let inputs = Tensor([count, width], values)
      return (
        inputs, LogisticRegression(inputs: inputs, classes: classes, classWeights: [1, 2, 1], independentCount: 5000)
      )
    }

    let fits = [fit(), try gpu.device.run { try checkingDevice(fit) }]
    #expect(gpu.counts.downloads <= 10)
    let probabilities = fits.map { softmax(matrixProduct($0, $1.kernel, bias: $1.bias)).array }
    #expect(zip(probabilities[0], probabilities[1]).map { abs($0 - $1) }.max() ?? 1 < 3e-3)
  }
}
