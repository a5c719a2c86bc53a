import Attribution
import Autodiff
import DatasetSources
import Foundation
import Images
import Mitigations
import Networks
import Studies
import StudyTestKit
import TestKit
import Testing
import Training
import TrialResults
import TrialTestKit

/// The result of a trial with frozen convolutions does not depend on the cache.
@Suite struct FrozenTrialTests {
  static let arms = [false, true].map { hasHeatmap in
    TrainingSamples.arm("frozen\(hasHeatmap ? "-heatmap" : "")", hasHeatmap: hasHeatmap, trainedLayers: .head)
  }

  /// Two files for the dataset, and four versions of the validation and of the test images with exchanged regions.
  private static let fileCount = 10

  /// A file that is never read here.
  private static let file = WeightsFile(path: "shared", digest: "")

  private func sharedWeights() throws -> PretrainedWeights {
    let data = try Network.compact.initialParameters(seed: 77).safetensors().encoded()
    return try PretrainedWeights(of: .compact, data: data, name: "shared")
  }

  @Test(arguments: arms) func `result is the same with every kind of cache`(arm: Arm) throws {
    let sandbox = FeatureSandbox()
    let trial = TrainingSamples.trial(arm, weights: Self.file)
    let weights = try sharedWeights()
    let memory = try TrialDirectory()
    let result = try memory.train(trial, pretrained: weights)
    #expect(result.divergence == nil && result.epochs.count == 2)
    for kind in ["cold", "warm"] {
      let own = try TrialDirectory()
      #expect(try own.train(trial, pretrained: weights, features: sandbox.cache()) == result, "\(kind)")
      #expect(try own.weights() == memory.weights(), "\(kind)")
      #expect(sandbox.files().count == Self.fileCount, "\(kind)")
    }
    #expect(sandbox.warnings == [])
  }

  /// All arms and trials use the files of the first trial.
  @Test func `features of pretrained convolutions are shared by all trials`() throws {
    let sandbox = FeatureSandbox()
    let trials = TrainingSamples.trials(Self.arms, weights: Self.file, trials: 2).filter {
      $0.experiment.name == "one"
    }
    for trial in trials {
      try TrialDirectory().train(trial, pretrained: sharedWeights(), features: sandbox.cache())
    }
    #expect(sandbox.files().count == Self.fileCount)
  }

  @Test(arguments: arms) func `trial with randomly initialized convolutions stores no features`(arm: Arm) throws {
    let sandbox = FeatureSandbox()
    let trial = TrainingSamples.trial(arm)
    let first = try TrialDirectory()
    let second = try TrialDirectory()
    #expect(try first.train(trial, features: sandbox.cache()) == second.train(trial))
    #expect(try first.weights() == second.weights())
    #expect(!FileManager.default.fileExists(atPath: sandbox.url.path))
  }

  /// Checkpoints do not contain frozen weights.
  @Test(arguments: arms) func `resumed trial uses its initial frozen weights`(arm: Arm) throws {
    let trial = TrainingSamples.trial(arm, weights: Self.file)
    let undisturbed = try TrialDirectory()
    let disturbed = try TrialDirectory()
    let result = try undisturbed.train(trial, pretrained: sharedWeights())
    // How often the trainer checks for cancellation before the first step depends on the features that it needs.
    for checks in 11..<30 where !FileManager.default.fileExists(atPath: disturbed.checkpoint.path) {
      #expect(throws: CancellationError.self) {
        try disturbed.train(trial, pretrained: sharedWeights(), cancelAfter: checks)
      }
    }
    let checkpoint = try Safetensors(contentsOf: disturbed.checkpoint)
    #expect(checkpoint.tensors.count == 3 * Network.compact.headParameterNames.count)
    #expect(try disturbed.train(trial, pretrained: sharedWeights()) == result)
    #expect(try disturbed.weights() == undisturbed.weights())
  }

  /// Interrupted while features are computed, between steps, and before the test.
  @Test(arguments: arms) func `interrupted trial gives the same result as an uninterrupted one`(arm: Arm) throws {
    let trial = TrainingSamples.trial(arm)
    let undisturbed = try TrialDirectory()
    let disturbed = try TrialDirectory()
    let result = try undisturbed.train(trial)
    // Each attempt resumes the previous one, so that a later one may finish.
    var cancelled = 0
    for steps in [0, 2, 5, 8, 11, 14, 14] {
      do {
        #expect(try disturbed.train(trial, cancelAfter: steps) == result)
      } catch is CancellationError {
        cancelled += 1
      }
    }
    #expect(cancelled >= 4)
    #expect(FileManager.default.fileExists(atPath: disturbed.checkpoint.path))
    #expect(try disturbed.train(trial) == result)
    #expect(try disturbed.weights() == undisturbed.weights())
  }

  /// 32 images without masks in a single file, as datasets of users are stored.
  private static func firstOfFourFolds() -> ImageSets {
    let source = TrainingSamples.images.training
    let pixelCount = source.format.pixelsPerImage
    var format = source.format
    format.segments = []
    let file = Data((0..<source.count).flatMap(source.bytes)) + Data(count: pixelCount)

    func images(_ folds: Range<Int>) -> ImageDataset {
      let indices = (0..<source.count).filter { folds.contains($0 % 4) }
      return ImageDataset(
        format: format, file: file,
        metadata: SplitMetadata(
          intensityPositions: indices.map { $0 * pixelCount },
          maskPositions: indices.map { _ in file.count - pixelCount },
          classIndices: indices.map { source.classIndices[$0] }, hasMask: indices.map { _ in false },
          names: indices.map { "\($0)" }, groupIndices: [], foldIndices: indices.map { $0 % 4 }))
    }

    return ImageSets(training: images(2..<4), validation: images(1..<2), test: images(0..<1))
  }

  @Test func `tested head of a cross-validation is trained on the validation images as well`() throws {
    // Adam would turn different rounding into different signs of steps.
    var trial = TrainingSamples.trial(TrainingSamples.arm(optimizer: .sgd, trainedLayers: .head))
    let sets = Self.firstOfFourFolds()
    let counts = ImageCounts(training: 16, validation: 8, test: 8)
    trial.experiment.images = counts
    var dataset = CustomDataset(
      settings: DatasetSettings(source: .files(.folder("images"))), seed: 1, format: sets.training.format,
      counts: counts, digest: "")
    dataset.foldCounts = [counts, counts]

    func weights(_ trial: Trial, _ sets: ImageSets) throws -> [Float] {
      let directory = try TrialDirectory()
      let result = try TrialTrainer(trial: trial, images: TrialImages(sets), directory: directory.url).run()
      #expect(result.epochs.count == 2 && result.test != nil)
      let file = directory.url.appending(path: TrialResult.weightsFileName)
      return try Safetensors(contentsOf: file).tensors.flatMap(\.tensor.array)
    }

    func largestDifference(_ a: [Float], _ b: [Float]) -> Float {
      zip(a, b).map { abs($0 - $1) }.max() ?? .infinity
    }

    trial.experiment.source = .custom(dataset)
    trial.settings.refit = true
    let refit = try weights(trial, sets)
    trial.settings.refit = false
    dataset.foldCounts = nil
    trial.experiment.source = .custom(dataset)
    let plain = try weights(trial, sets)
    trial.experiment.images.training += counts.validation
    let all = ImageSets(
      training: sets.trainingWithValidation.training, validation: sets.validation, test: sets.test)
    let expected = try weights(trial, all)
    let error = largestDifference(expected, refit)
    let change = largestDifference(expected, plain)
    #expect(error < 1e-3 * change, "\(error) of \(change)")
  }

  /// The folds of a cross-validation share the features of the first one.
  @Test func `features of another fold belong to its images`() throws {
    let first = Self.firstOfFourFolds()
    let cache = FeatureCache(directory: nil)
    let network = Network.compact
    let parameters = network.initialParameters(seed: 5)
    for fold in 0..<4 {
      let sets = first.fold(fold, of: 4).trainingWithValidation
      for split in [DatasetSplit.training, .test] {
        let features = try cache.features(
          of: split, in: sets, network: network, parameters: parameters, isShared: true,
          progress: { _ in })
        // Of the training images, the last one is from the validation set.
        let indices = [3, 0, sets[split].count - 1]
        let outputs = network.forwardFromFeatures(try features.tensor(indices), parameters)
        let expected = network(sets[split].tensor(indices, channels: 1), parameters)
        expectClose(outputs.logits.array, expected.logits.array)
      }
    }
  }

  /// The features of counterexamples are computed once and shared.
  @Test func `counterexamples of frozen layers are stored`() throws {
    let sandbox = FeatureSandbox()
    var arm = TrainingSamples.arm(trainedLayers: .head)
    arm.settings.mitigation = MitigationSettings(.backgroundExchange)
    let trials = TrainingSamples.trials([arm], weights: Self.file, trials: 2).filter { $0.experiment.name == "one" }
    let results = try trials.map { trial in
      try TrialDirectory().train(trial, pretrained: sharedWeights(), features: sandbox.cache())
    }
    // Four further ones are for the counterexamples.
    #expect(sandbox.files().count == Self.fileCount + 4)
    arm.settings.mitigation = nil
    let plain = try TrialDirectory().train(
      TrainingSamples.trial(arm, weights: Self.file), pretrained: sharedWeights(), features: sandbox.cache())
    #expect(plain.epochs[0].trainingLoss != results[0].epochs[0].trainingLoss)
    #expect(results[1].epochs[0].trainingLoss != results[0].epochs[0].trainingLoss)
  }

  /// Equal up to rounding.
  @Test func `head on stored features agrees with the whole network`() throws {
    let images = FeatureRequest.images
    let network = Network.compact
    let parameters = network.initialParameters(seed: 5)
    let features = try FeatureRequest(parameters: parameters, part: .test).features(from: FeatureCache(directory: nil))
    let whole = network(images.test.tensor(0..<8, channels: 1), parameters)
    let head = network.forwardFromFeatures(try features.tensor(0..<8), parameters)
    expectClose(head.logits.array, whole.logits.array)
    let input = network.headInput(fromFeatures: try features.tensor(0..<8), parameters)
    expectClose(network.forwardFromHeadInput(input, parameters).logits.array, whole.logits.array)
    let gradients = [whole, head].map {
      $0.classGradients(of: [0, 1, 2, 3, 0, 1, 2, 3], wrt: $0.attributionActivations, isDifferentiable: false)[0].array
    }
    expectClose(gradients[1], gradients[0])
  }

  /// Relative to the largest value, since the logits of an untrained network are tiny.
  private func expectClose(_ values: [Float], _ expected: [Float]) {
    let largest = expected.map(abs).max() ?? 0
    #expect(largest > 0 && values.count == expected.count)
    for (a, b) in zip(values, expected) {
      #expect(abs(a - b) < 1e-5 * largest)
    }
  }
}
