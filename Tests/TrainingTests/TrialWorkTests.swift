import Attribution
import DatasetSources
import Evaluation
import Foundation
import Images
import Mitigations
import Models
import Networks
import Statistics
import Studies
import StudyTestKit
import Synchronization
import TestKit
import Testing
import Training
import TrialResults
import TrialTestKit

/// What trials on the images with markers compute, and what they report of it.
@Suite struct TrialWorkTests {
  /// The numbers of images that have gone through the first convolution, and through any.
  private final class Counter: Sendable {
    let counts = Mutex((first: 0, all: 0))
  }

  private struct Run {
    let result: TrialResult
    let weights: Data
    let progress: [TrialProgress]
    let imageCount: Int
    let convolutionCount: Int
  }

  private static let images = TrainingSamples.drawn(trials(.head)[0])

  private let sandbox = FeatureSandbox()
  private let pretrained: PretrainedWeights

  init() throws {
    let data = try Network.compact.initialParameters(seed: 77).safetensors().encoded()
    pretrained = try PretrainedWeights(of: .compact, data: data, name: "shared")
  }

  /// Returns two trials with different seeds.
  private static func trials(_ layers: TrainableLayers, _ mitigations: [MitigationKind] = []) -> [Trial] {
    var arm = TrainingSamples.arm(trainedLayers: layers)
    arm.settings.mitigations = mitigations.map(MitigationSettings.init)
    return TrainingSamples.trials([arm], setting: .tag, weights: WeightsFile(path: "shared", digest: ""), trials: 2)
      .filter { $0.experiment.name == "one" }
  }

  private func run(_ trial: Trial, _ cache: FeatureCache = FeatureCache(directory: nil)) throws -> Run {
    let directory = try TrialDirectory()
    var trainer = TrialTrainer(trial: trial, images: Self.images, pretrained: pretrained, directory: directory.url)
    var progress: [TrialProgress] = []
    trainer.featureCache = cache
    trainer.delegate = TestDelegate(didProgress: { progress.append($0) })
    let counter = Counter()
    let observer: @Sendable (String, Int) -> Void = { layer, imageCount in
      guard layer.hasPrefix("conv") else { return }
      counter.counts.withLock { $0 = ($0.first + (layer == "conv1" ? imageCount : 0), $0.all + imageCount) }
    }
    let result = try Network.$layerObserver.withValue(observer) { try trainer.run() }
    let counts = counter.counts.withLock { $0 }
    return Run(
      result: result.reproduciblePart, weights: try directory.weights(), progress: progress, imageCount: counts.first,
      convolutionCount: counts.all)
  }

  private func savedModel(in weights: Data) throws -> TrainedModel {
    let file = try Safetensors(data: weights, name: "weights")
    return try TensorTable.model(TrainedModel.self, in: file, name: "weights", pretrained: pretrained)
  }

  @Test(arguments: [[], [MitigationKind.paper], [.regionEnsemble]])
  func `second head runs no frozen convolution, and gets the result of an empty cache`(
    mitigations: [MitigationKind]
  ) throws {
    let cache = sandbox.cache()
    let first = try run(Self.trials(.head, mitigations)[0], cache)
    let trial = Self.trials(.head, mitigations)[1]
    let second = try run(trial, cache)
    #expect(first.convolutionCount > 0 && second.convolutionCount == 0)
    #expect(second.result.test?.logits != first.result.test?.logits && sandbox.warnings == [])
    #expect(second.result.value(of: .robustAccuracy) != nil && second.result.epochs.last?.robustAccuracy != nil)
    #expect(second.result.value(of: Metric(.accuracyMarkerSwapped)) != nil)
    let alone = try run(trial)
    #expect(alone.result == second.result && alone.weights == second.weights)
  }

  @Test func `heads share a detector and zoomed images only if they have the same images`() throws {
    let trial = Self.trials(.head)[0]
    let sets = ImageSets(training: Self.images.training, validation: Self.images.test, test: Self.images.training)
    let swapped = ImageSets(training: sets.training, validation: sets.test, test: sets.validation)
    let halves = try [1, 2].map { try #require(sets.halvingValidation(seed: $0)).others }

    func outcome(on sets: ImageSets, _ cache: FeatureCache) throws -> (weights: Data, zoomed: [EditedPredictions]) {
      let directory = try TrialDirectory()
      var trainer = TrialTrainer(
        trial: trial, images: TrialImages(sets), pretrained: pretrained, directory: directory.url)
      trainer.featureCache = cache
      let unedited = try #require(trainer.run().test)
      let model = try savedModel(in: directory.weights())
      try #require(model.oodDetector != nil)
      let steps = Edit.Stage.allCases.map { stage in
        var step = Edit.Step("framing")
        step.stage = stage
        return step
      }
      return (
        try directory.weights(),
        try trainer.run(steps, on: model, unedited: unedited).flatMap(\.versions.valuesInKeyOrder)
      )
    }

    let cache = sandbox.cache()
    for images in [sets, sets, swapped] + halves {
      #expect(try outcome(on: images, cache) == outcome(on: images, FeatureCache(directory: nil)))
    }
  }

  @Test func `head of another arm in another process only checks how its machine rounds`() throws {
    _ = try run(Self.trials(.head)[0], sandbox.cache())
    #expect(try run(Self.trials(.head, [.paper])[1], sandbox.cache()).imageCount == 10)
  }

  /// The model that is saved classifies images without a cache, as `predict` does.
  @Test func `stored features of changed images give the decisions of the whole model`() throws {
    var trial = Self.trials(.head)[0]
    trial.settings.epochs = 6
    let run = try run(trial, sandbox.cache())
    let model = try savedModel(in: run.weights)
    let test = Self.images.test
    for variant in try #require(test.variants).all {
      let input = BatchedImages(try #require(test.applying(variant)))
      let decisions = try Predictions.all(of: [model], for: input)[0].images
      #expect(run.result.value(of: Metric(.accuracy(on: variant))) == Self.accuracy(decisions, on: test))
    }
  }

  private static func accuracy(_ decisions: [Decision], on images: ImageDataset) -> Double {
    Double(zip(decisions, images.classIndices).count { $0.classIndex == $1 }) / Double(images.count)
  }

  /// After so little training, the calibration changes many decisions.
  @Test(arguments: [CheckpointSelection.last, .best]) func `validation accuracy is that of the saved model`(
    keep: CheckpointSelection
  )
    throws
  {
    var trial = Self.trials(.head)[0]
    trial.settings.keep = keep
    trial.settings.learningRate = 1e-5
    let run = try run(trial)
    let model = try savedModel(in: run.weights)
    let validation = Self.images.validation
    let decisions = try Predictions.all(of: [model], for: BatchedImages(validation))[0].images
    #expect(run.result.selectedEpoch?.validationAccuracy == Self.accuracy(decisions, on: validation))
  }

  @Test func `search without robustness and variants changes no image`() throws {
    var trial = Self.trials(.head)[0]
    trial.arm = trial.arm.sampling(learningRates: 1e-4...1e-3, by: .bayesian)
    trial.experiment.evaluation.skipsRobustness = true
    trial.experiment.evaluation.skipsVariants = true
    let run = try run(trial)
    // The 56 images of the dataset, in batches of ten.
    #expect(run.imageCount == 60 && run.result.test?.versions == [:])
    #expect(run.result.selectedEpoch?.robustAccuracy == nil)
  }

  /// Otherwise, the time that is left would omit most of each further fold.
  @Test func `edited images of a fold are no setup`() throws {
    var trial = Self.trials(.head)[0]
    let counts = trial.experiment.images
    var dataset = CustomDataset(
      settings: DatasetSettings(source: .files(.folder("images"))), seed: 1, format: trial.experiment.source.format,
      counts: counts, digest: "")
    dataset.foldCounts = [counts, counts]
    trial.experiment.source = .custom(dataset)
    trial.settings.refit = false
    let edited = try run(trial).progress.filter { $0.description.hasPrefix("evaluating on changed images") }
    #expect(!edited.isEmpty && edited.allSatisfy { $0.setupFraction == nil })
  }

  @Test func `progress counts the images of shared features, and names the evaluation`() throws {
    let progress = try run(Self.trials(.head)[0]).progress
    let setups = progress.filter { $0.setupFraction != nil }.map(\.description)
    #expect(Array(setups.prefix(6)) == (0..<6).map { "features of frozen layers, \(10 * $0)/56 images" })
    #expect(setups.contains("evaluating on changed images: features of frozen layers, 10/16 images"))
    #expect(progress.map(\.fraction) == progress.map(\.fraction).sorted())
    let phases = progress.filter { $0.setupFraction == nil }.map(\.description)
    #expect(phases.contains("evaluating on test images") && phases.last?.hasPrefix("evaluating on test images") == true)
  }

  @Test func `planned work grows with the epochs and the trained layers`() {
    var trial = Self.trials(.all)[0]
    let work = DurationEstimate.plannedWork(of: trial)
    let head = DurationEstimate.plannedWork(of: Self.trials(.head)[0])
    trial.settings.epochs *= 20
    #expect(0 < head && head < work && 2 * work < DurationEstimate.plannedWork(of: trial))
  }

  @Test func `estimate counts the images that a trial computes`() throws {
    let trained = Self.trials(.all)[0]
    let work = TrialWork(of: trained, network: trained.networkForTraining)
    let expected = work.trained + work.validated + work.classified + work.editedFromPixels
    // The estimate leaves out the images of examples.
    #expect((expected...expected + 24).contains(try run(trained).imageCount) && work.stored.isEmpty)
    let head = Self.trials(.head)[0]
    let storedCount = TrialWork(of: head, network: head.networkForTraining).stored.values.reduce(0, +)
    // Batches of features are padded.
    #expect((storedCount...storedCount * 5 / 4).contains(try run(head).imageCount))
  }
}
