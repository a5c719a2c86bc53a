import Attribution
import Autodiff
import Foundation
import Images
import Kernels
import Mitigations
import Models
import Networks
import Studies
import TestKit
import Testing
import Training

/// The heatmap loss for linear probes. `PredictedRegionTests` mitigate a shortcut with it.
@Suite struct CAMVarianceTests {
  private struct Case: Decodable {
    let classCount: Int
    let weight: Double
    let pixels: [UInt8]
    let kernel: [Double]
  }

  /// Weights with which the cells are the pixels, and the localizer finds the red ones.
  private static var weights: [String: Tensor] {
    [
      "cells/kernel": Tensor([1, 1, 3, 3], [1, 0, 0, 0, 1, 0, 0, 0, 1]),
      Network.localizerKernel: Tensor([1, 1, 3, 2], [0, 50, 0, 0, 0, 0]), Network.localizerBias: Tensor([2], [0, 0]),
    ]
  }

  private static func masks(of images: ImageDataset) -> MitigationMasks {
    MitigationMasks(.inside, of: TrialImages(ImageSets(training: images, validation: images, test: images)), seed: 1)
  }

  /// With pooling, the images have no masks, so that both forms take the predicted regions.
  @Test(arguments: [(MitigationKind.variance, "conv2"), (.variance, "conv1"), (.camVariance, "conv2")])
  func `linear probe and gradient descent get the same loss`(kind: MitigationKind, layer: String) throws {
    let golden = try Golden<Case>.load("cam_variance", from: .module)[0]
    let format = ImageFormat(
      height: 4, width: 4, channels: 3, classes: ["a", "b", "c"],
      segments: [Segment(value: 1, name: "object", region: .inside)])
    let images = ImageDataset(
      format: format, intensities: .uint8(golden.pixels), masks: (0..<36 * 16).map { $0 % 5 < 2 ? 1 : 0 },
      classIndices: (0..<36).map { $0 % 3 }, hasMask: (0..<36).map { kind == .variance && $0 > 3 })
    var settings = MitigationSettings(kind)
    settings.targetLayers = [layer]
    let mitigation = settings.implementation
    let layers = ["conv 1x1x8", "conv 1x1x6", "global average", "dense 3"]
    let network = mitigation.replacingHead(
      of: try .sequential("tiny", inputShape: [4, 4, 3], layers: layers), for: format)
    var parameters = network.initialParameters(seed: 1, lastLayer: .fanInUniform)
    if kind == .camVariance { parameters[Network.localizerKernel] = parameters[Network.localizerKernel] * 30 }
    let masks = Self.masks(of: images)
    let penalty = try #require(
      try mitigation.probePenalty(
        for: FittedNetwork(network, parameters), images: BatchedImages(images), masks: masks, seed: 1))
    let kernel = parameters[network.headParameterNames[0]]

    let term = try #require(mitigation.lossTerm(for: network, masks: masks))
    let all = masks.masks(of: Array(0..<36))
    let batch = TrainingBatch(
      network(images.tensor(0..<36, channels: 3), parameters, layers: term.loss.layers), classes: images.classIndices,
      hasMask: all.hasMask, model: .init(network, parameters, trainedParameterNames: []), outside: all.penalties)
    let loss = term.loss(batch, CrossEntropy(), Tensor(0)).scalar * Float(term.weight)
    #expect(abs(penalty(kernel - kernel.mean(axes: [1], keepingAxes: true)).scalar / loss - 1) < 1e-3)
  }

  @Test func `head is that of an independent fit to the training images alone`() throws {
    for golden in try Golden<Case>.load("cam_variance", from: .module) {
      let classes = (0..<36).map { $0 % golden.classCount }
      let format = ImageFormat(
        height: 4, width: 4, channels: 3, classes: (0..<golden.classCount).map { "\($0)" }, segments: [])
      let images = ImageDataset(
        format: format, intensities: .uint8(golden.pixels), masks: Array(repeating: 0, count: 36 * 16),
        classIndices: classes)
      var backbone = Network(name: "pixels", inputShape: [4, 4, 3])
      try backbone.add("cells", Convolution(filters: 3, window: Window(1)))
      try backbone.add("pooled", AveragePool.global)
      try backbone.add("features", Reshaping([3]))
      try backbone.add("classifier", Dense(golden.classCount))
      var settings = MitigationSettings(.camVariance)
      settings.weight = golden.weight
      let network = settings.implementation.replacingHead(of: backbone, for: format)
      let fitted = FittedNetwork(network, network.initialParameters(seed: 1).replacing(Self.weights))
      let penalty = try settings.implementation.probePenalty(
        for: fitted, images: BatchedImages(images), masks: Self.masks(of: images), seed: 1)
      let regression = LogisticRegression(
        inputs: try ImageBatch(images, 0..<36).output(of: network.headInputIndex, in: fitted),
        classes: classes, classWeights: format.classes.map { _ in 1 }, independentCount: 36,
        kernelPenalties: [penalty].compactMap(\.self))
      #expect(relativeError(regression.kernel.array, golden.kernel) < 5e-3, "weight \(golden.weight)")
    }
  }

  @Test func `covariance of batches is exact despite a large mean`() throws {
    var covariance = RunningCovariance()
    #expect(covariance.value == nil)
    covariance.add(Tensor([1, 2], [10_000, 6]))
    covariance.add(Tensor([3, 2], [10_001, 4, 10_002, 2, 10_003, 0]))
    #expect(relativeError(try #require(covariance.value).array, [1.25, -2.5, -2.5, 5]) < 1e-3)
  }

  private static func study(_ arm: String, settings: String = "") throws -> Study {
    let text = """
      name: solved
      images: {training: 40, validation: 8, test: 8}
      model: dinov2_small
      weights: facebook/dinov2-small
      trainable_layers: head
      trials_per_arm: 5
      \(settings)
      experiments: [{name: size, scenario: size, arms: [{name: arm, \(arm)}]}]
      """
    return try StudyFile.parse(text: text, name: "study.yaml")
  }

  @Test(arguments: [
    ("1", 1), ("[0, 0.3, 1]", 3), ("{choice: [0.1, 1]}", 2), ("{low: 0.1, high: 10}", 5),
  ])
  func `weight is swept and searched`(weight: String, count: Int) throws {
    let trials = try Self.study(
      "mitigation: {type: cam_variance, weight: \(weight)}",
      settings: "sampler: bayesian"
    ).trials()
    #expect(
      trials.allSatisfy { $0.settings.isLinearProbe && $0.rejectionReason == nil && $0.settings.mitigatesOnlyLogits })
    #expect(Set(trials.map(\.settings.mitigationWeight)).count == count)
    #expect(trials.count == (weight.hasPrefix("{") ? 5 : count))
    #expect(trials[0].search.isAdaptive == weight.hasPrefix("{"))
  }

  @Test(arguments: [
    ("mitigation: [cam_variance, variance]", "includes `variance`"),
    ("mitigation: [region_pooling, {type: variance, mask: shifted}]", "uses the pooled map and region"),
    ("mitigation: [cam_variance, energy]", "cannot add a term to the loss"),
    ("mitigation: [cam_variance, region_pooling]", "includes `region_pooling`"),
  ])
  func `arm that could not apply the loss is rejected`(arm: String, message: String) {
    let error = #expect(throws: (any Error).self) { try Self.study(arm) }
    #expect(error.map { "\($0)" }?.contains(message) == true)
  }
}
