import Attribution
import Autodiff
import DatasetSources
import Evaluation
import Foundation
import Images
import Kernels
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

/// The regions that a localizer finds from boxes or from attention, and what mitigations make of them.
@Suite struct PredictedRegionTests {
  private static let format = ImageFormat(
    height: 40, width: 40, classes: ["a", "b"], segments: [Segment(value: 1, name: "object", region: .inside)])

  /// Returns a mask of rectangles, each given by its top, left, bottom and right.
  private static func mask(_ rectangles: [[Int]]) -> [UInt8] {
    (0..<40 * 40).map { pixel in
      rectangles.contains { ($0[0]..<$0[2]).contains(pixel / 40) && ($0[1]..<$0[3]).contains(pixel % 40) } ? 1 : 0
    }
  }

  @Test(
    arguments: [
      ([[5, 5, 25, 30]], true), ([[0, 0, 40, 40]], true), ([[0, 0, 10, 10], [20, 25, 40, 40]], true),
      ([[5, 5, 25, 30], [20, 20, 35, 35]], false), ([[5, 5, 9, 9]], false), ([], false),
    ] as [([[Int]], Bool)])
  func `masks of separate filled rectangles are boxes`(rectangles: [[Int]], areBoxes: Bool) {
    #expect((MaskBoxes(Self.mask(rectangles), Self.format) != nil) == areBoxes)
  }

  @Test func `box says that its middle is the object and its outside the background, and nothing else`() {
    let cells = AreaDownsampling(MapGeometry(height: 40, width: 40).resized(rows: 10, columns: 10))
    let fractions = MaskRegions(Self.format).fractions(of: Self.mask([[8, 8, 36, 36]]), cells)

    func target(_ cell: Int) -> [Float] {
      Array(fractions[2 * cell..<2 * cell + 2])
    }

    #expect(target(11) == [1, 0] && target(22) == [0, 0] && target(55)[0] == 0 && target(55)[1] >= 1)
  }

  @Test func `regions are predicted for images without a mask, except for a class that has none to show`() {
    func positions(_ mask: (Int) -> ObjectScenes.Mask) -> [Int] {
      ObjectScenes.sets(mask: mask).positionsWithoutRegion(maskFraction: 1, seed: 1)
    }

    #expect(positions { _ in .none } == Array(0..<48))
    #expect(positions { _ in .outline } == [])
    #expect(positions { $0 < 4 ? .box : $0 < 8 ? .outline : .none } == Array(8..<48))
    // The first class is healthy, and one image of the other lacks its mask.
    #expect(positions { $0.isMultiple(of: 2) || $0 == 5 ? .none : .outline } == [5])
    // Somebody has annotated the first images of one folder.
    #expect(positions { $0 == 1 || $0 == 3 ? .outline : .none }.count == 46)
  }

  /// Returns the transformer with a detector for each class's object in place of the color red. A linear head on all
  /// cells could not tell the red of the object from that of the background.
  private static func transformerWithDetectors() throws -> (network: Network, parameters: Parameters) {
    let (plain, parameters) = try ObjectScenes.transformer()
    var network = Network(name: plain.name, inputShape: plain.inputShape)
    for layer in plain.layers.prefix(while: { $0.name != "pooled" }) {
      try network.add(layer.name, layer.operation, layer.inputs)
    }
    try network.add("detectors", Convolution(filters: 4, window: Window(1), hasBias: true))
    try network.add("detections", Activation.relu)
    try network.add("pooled", AveragePool.global)
    try network.add("features", Reshaping([4]))
    try network.add("classifier", Dense(2, initializer: .nearZero))
    var weights = [
      "detectors/kernel": Tensor([1, 1, 3, 4], [-4, 4, 0, 0, 4, 4, 1, 0, 0, 0, 0, 1]),
      "detectors/bias": Tensor([4], [-1.2, -5.2, 0, 0]),
    ]
    for name in ["colors/kernel", "query/kernel", "query/bias", "key/kernel", "output/kernel"] {
      weights[name] = parameters[name]
    }
    return (network, network.initialParameters(seed: 1).replacing(weights))
  }

  private static func trial(_ types: [MitigationKind], on sets: ImageSets) throws -> Trial {
    var arm = Arm(
      name: "arm", mitigations: types.map(MitigationSettings.init), trainableLayers: .head, optimizer: .adamw,
      learningRate: 3e-2, epochs: 30, batchSize: 8)
    // The loss waits until the head has learned the classes.
    if types.first?.usesActivationMaps == true { arm.settings.mitigations[0].delayEpochs = 5 }
    if types.contains(.camVariance) {
      arm.settings.optimizer = .lbfgs
      arm.settings.epochs = 1
    }
    let transformer = try arm.settings.usesPredictedRegion ? ObjectScenes.transformer() : transformerWithDetectors()
    arm.settings.model = .described(Network.Description(transformer.network))
    var trial = TrainingSamples.trial(arm, weights: WeightsFile(path: "shared", digest: ""))
    trial.experiment.images = ImageCounts(training: 48, validation: 16, test: 32)
    var dataset = CustomDataset(
      settings: DatasetSettings(source: .files(.folder("photos"))), seed: 1, format: sets.training.format,
      counts: trial.experiment.images, digest: "")
    if !sets.training.hasMask.contains(true) { dataset.statedRegion = .attention }
    trial.experiment.source = .custom(dataset)
    return trial
  }

  private static func train(_ trial: Trial, on sets: ImageSets) throws -> (result: TrialResult, examples: TrialExamples)
  {
    let plain = try ObjectScenes.transformer()
    let isPlain = trial.settings.model == .described(Network.Description(plain.network))
    let (network, parameters) = try isPlain ? plain : transformerWithDetectors()
    let weights = try PretrainedWeights(of: network, data: parameters.safetensors().encoded(), name: "shared")
    let directory = try TrialDirectory()
    let trainer = TrialTrainer(trial: trial, images: TrialImages(sets), pretrained: weights, directory: directory.url)
    let result = try trainer.run()
    return (result, try TrialExamples(contentsOf: directory.url.appending(path: TrialExamples.fileName), of: trial))
  }

  @Test func `head without a mitigation follows the background`() throws {
    let sets = ObjectScenes.sets()
    let (result, examples) = try Self.train(Self.trial([], on: sets), on: sets)
    #expect(try #require(result.value(of: .testAccuracy)) < 0.3)
    #expect(!examples.examples.contains { $0.role == .region })
  }

  @Test(arguments: ["contrastive", "region_pooling", "cam_variance"], [0, 6])
  func `background is mitigated without masks, and with a few boxes`(name: String, boxCount: Int) throws {
    let sets = ObjectScenes.sets { $0 < boxCount ? .box : .none }
    let trial = try Self.trial([try #require(MitigationKind(rawValue: name))], on: sets)
    let (result, examples) = try Self.train(trial, on: sets)
    #expect(try #require(result.value(of: .testAccuracy, format: sets.test.format)) > 0.8)
    #expect(result.rejectionReason(for: trial, files: TrialResult.fileNames) == nil)
    let regions = examples.examples.filter { $0.role == .region }
    #expect(regions.count == 4)
    for region in regions {
      let found = RegionMap.likeliestRegion(in: region.heatmap)
      #expect(ObjectScenes.overlap(found, ObjectScenes.object(of: 64 + region.image)) > 0.5)
    }
  }

  @Test func `swap test shows which head reads the background, on the same objects for both`() throws {
    // These test images have the shortcut too.
    let all = ObjectScenes.sets()
    let sets = ImageSets(training: all.training, validation: all.validation, test: all.training.subset(0..<32))
    let mitigated = try Self.trial([.camVariance], on: sets)
    var baseline = try Self.trial([], on: sets)
    baseline.settings.model = mitigated.settings.model
    let (plain, examples) = try Self.train(baseline, on: sets)
    let robust = try Self.train(mitigated, on: sets).result
    let accuracies = try [plain, robust].map { result in
      try [Metric.swapControlAccuracy, .swapAccuracy].map {
        try #require(result.value(of: $0, format: sets.test.format))
      }
    }
    #expect(accuracies[0][0] > 0.9 && accuracies[0][1] < 0.3 && accuracies[1].allSatisfy { $0 > 0.8 }, "\(accuracies)")
    #expect(plain.test?.versions["swap"]?.images == robust.test?.versions["swap"]?.images)
    let labels = examples.examples.compactMap(\.swap)
    #expect(labels.map { $0.predictedClass == $0.trueClass } == [true, true, false, true, true, false])
  }

  /// A loss with the weight 0 does nothing, except that regions are predicted for it.
  @Test(arguments: [(maskCount: 8, fraction: 1.0), (48, 0.25)], [[], [Augmentation.Flip.horizontal]])
  func `localizer learns only from its own masks, whatever is predicted for another mitigation`(
    masks: (maskCount: Int, fraction: Double), flips: [Augmentation.Flip]
  ) throws {
    let sets = ObjectScenes.sets { $0 < masks.maskCount ? .outline : .none }
    let results = try [[.regionPooling], [.regionPooling, .variance]].map { (types: [MitigationKind]) in
      var trial = try Self.trial(types, on: sets)
      trial.settings.trainableLayers = .all
      trial.settings.epochs = 2
      trial.settings.augmentation.flips = flips
      for index in types.indices {
        trial.settings.mitigations[index].maskFraction = masks.fraction
        trial.settings.mitigations[index].weight = index == 0 ? 1 : 0
      }
      return try Self.train(trial, on: sets).result
    }
    #expect(results[0].epochs.map(\.trainingLoss) == results[1].epochs.map(\.trainingLoss))
  }

  @Test func `predicted regions are flipped with their images`() throws {
    let sets = ObjectScenes.sets()
    var trial = try Self.trial([try #require(MitigationKind(rawValue: "contrastive"))], on: sets)
    trial.settings.augmentation.flips = [.horizontal, .vertical]
    #expect(try #require(Self.train(trial, on: sets).result.value(of: .testAccuracy)) > 0.8)
  }

  @Test func `backgrounds are exchanged without masks`() throws {
    let sets = ObjectScenes.sets()
    var trial = try Self.trial([.backgroundExchange], on: sets)
    trial.settings.mitigations[0].fill = .exchange
    #expect(try #require(Self.train(trial, on: sets).result.value(of: .testAccuracy)) > 0.8)
  }

  @Test(arguments: [("dinov2_small", true), ("resnet18", false), ("compact", false)])
  func `only a pretrained network with attention needs no masks`(model: String, hasAttention: Bool) throws {
    let format = ImageFormat(height: 112, width: 112, classes: ["a", "b"], segments: [])
    let network = try ModelKind.named(model).network(for: format)
    var arm = TrainingSamples.arm()
    #expect(!arm.settings.canPredictRegions(with: network, from: .attention))
    arm.settings.weights = WeightsFile(path: "shared", digest: "")
    #expect(arm.settings.canPredictRegions(with: network, from: .attention) == hasAttention)
    #expect(!arm.settings.canPredictRegions(with: network, from: .center(.standard)))
  }
}
