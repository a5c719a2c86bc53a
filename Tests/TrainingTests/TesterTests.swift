import Attribution
import Autodiff
import Demos
import Foundation
import Images
import Kernels
import Models
import Networks
import Statistics
import Studies
import StudyTestKit
import TestKit
import Testing
import Training
import TrialResults
import TrialTestKit

/// Evaluations are compared with a direct implementation of their definitions.
@Suite struct TesterTests {
  private static let network = Network.compact

  private static var parameters: Parameters { network.initialParameters(seed: 3) }

  /// More than one batch.
  private static let images = TrialImages(
    ImageSets(
      generating: .tag, shortcutStrength: nil, counts: ImageCounts(training: 4, validation: 24, test: 24), seed: 9))

  private struct Single {
    let truth: Int
    let predicted: Int
    let loss: Double

    /// The fraction of HiResCAM's and Grad-CAM's map in each region; `nil` for an empty map.
    let fractions: [[Region: Double]?]

    let hasMarker: Bool
  }

  /// The truth comes from the model itself: the mark raises the log-odds of one class, and lowers those of another.
  @Test func `occlusion of an ensemble is on a mark only for the class that the mark supports`() throws {
    let models = [3, 4].map {
      TrainedModel(Self.network, Self.network.initialParameters(seed: $0, lastLayer: .heUniform))
    }
    let first = Self.images.test.subset([0])
    let mark = (54..<59).flatMap { row in (26..<33).map { 135 * row + $0 } }
    let images = [[], mark].map { bright in
      first.replacingImage(pixels: (0..<105 * 135).map { bright.contains($0) ? 1 : -0.5 }, mask: first.mask(of: 0))
    }
    let decisions = Decision.means(of: try models.map { try $0.decisions(for: ImageBatch(images)) })
    let gains = zip(logOdds(logits: decisions[1].logits), logOdds(logits: decisions[0].logits)).map { $0 - $1 }
    let order = gains.indices.sorted { gains[$0] > gains[$1] }
    let request = HeatmapRequest(.hierarchicalOcclusion, classes: [order[0], order[3]])
    let maps = try models.heatmaps([request], for: ImageBatch([images[1], images[1]]))[0]
    let supported = try #require(maps[0]).pixels
    #expect(mark.map { supported[$0] }.max() == supported.max())
    #expect(mark.allSatisfy { maps[1]?.pixels[$0] ?? 0 < 0.75 })
  }

  /// The evaluation of one image, in double precision.
  private static func single(_ image: Int) -> Single {
    let test = images.test
    let outputs = network(test.tensor([image], channels: 1), parameters)
    let logits = outputs.logits.array.map(Double.init)
    let predicted = (0..<4).max { logits[$0] < logits[$1] } ?? 0
    let truth = test.classIndices[image]
    let loss = log(logits.reduce(0) { $0 + exp($1) }) - logits[truth]
    // The cells are blocks of 16 x 16 pixels, which leave out the last rows and columns.
    let upsampling = BilinearUpsampling(MapGeometry(height: 105, width: 135).sliding(Window(16, stride: 16)))
    let methods: [any ClassActivationMap] = [HiResCAM(), GradCAM()]
    let fractions = methods.map { method -> [Region: Double]? in
      let map = method.maps(of: outputs, classes: [predicted], isDifferentiable: false)[0].array.map { max($0, 0) }
      let pixels = upsampling.upsample(map).map(Double.init)
      let total = pixels.reduce(0, +)
      guard total > 0 else { return nil }
      let regions: [Region] = [.inside, .named("fat"), .marker]
      let inside = regions.map { region in
        zip(pixels, test.mask(of: region, image: image)).reduce(0) { $0 + ($1.1 ? $1.0 : 0) } / total
      }
      return Dictionary(uniqueKeysWithValues: zip(regions, inside))
    }
    return Single(
      truth: truth, predicted: predicted, loss: loss, fractions: fractions,
      hasMarker: test.mask(of: .marker, image: image).contains(true))
  }

  private static let singles = (0..<24).map(single)

  private static func mean(_ values: [Double]) -> Double? {
    values.isEmpty ? nil : values.reduce(0, +) / Double(values.count)
  }

  private func expectEqual(
    _ a: Double?, _ b: Double?, _ what: String, sourceLocation: SourceLocation = #_sourceLocation
  ) {
    #expect((a == nil) == (b == nil), "\(what)", sourceLocation: sourceLocation)
    if let a, let b { #expect(abs(a - b) < 1e-5, "\(what)", sourceLocation: sourceLocation) }
  }

  private static func tester(
    _ evaluation: EvaluationPlan = .activationMaps
  ) -> Tester {
    Tester(
      TrainedModel(network, parameters), classificationLoss: CrossEntropy(), evaluation: evaluation)
  }

  private func test(_ evaluation: EvaluationPlan = .activationMaps) throws -> TrialResult {
    try Self.tester(evaluation).run(
      BatchedImages(Self.images.test), validation: BatchedImages(Self.images.validation), seed: 1)
  }

  @Test func `evaluation agrees with the definitions`() throws {
    let result = try test()
    for diagnosis in Diagnosis.allCases {
      let own = Self.singles.filter { $0.truth == diagnosis.rawValue }
      let found = try #require(result.testByClass[diagnosis.name])
      #expect(found.imageCount == 6)
      expectEqual(found.accuracy, Double(own.count { $0.predicted == diagnosis.rawValue }) / 6, "accuracy")
      expectEqual(found.loss, Self.mean(own.map(\.loss)), "loss")
      for (index, method) in [AttributionMethodKind.hirescam, .gradcam].enumerated() {
        let metrics = try #require(found[method])
        #expect(metrics.emptyCount == own.count { $0.fractions[index] == nil })
        expectEqual(metrics.means[.inside], Self.mean(own.map { $0.fractions[index]?[.inside] ?? 0 }), "heart")
        expectEqual(
          metrics.value(of: .onRegion("fat")), Self.mean(own.map { $0.fractions[index]?[.named("fat")] ?? 0 }), "fat")
        let marked = own.filter(\.hasMarker).map { $0.fractions[index]?[.marker] ?? 0 }
        expectEqual(metrics.value(of: .onMarker), Self.mean(marked), "marker")
      }
    }
    expectEqual(result.test?.loss, Self.mean(Self.singles.map(\.loss)), "loss")
    let hearts = result.testByClass.values.compactMap { $0[.hirescam]?.means[.inside] }
    expectEqual(result.test?[.hirescam]?.means[.inside], Self.mean(hearts), "heart")
    #expect(result.predictions == Self.singles.map(\.predicted))
    let images = try #require(result.imageMetrics[.hirescam])
    #expect(images.inside.count == 24)
    for (single, share) in zip(Self.singles, images.inside) {
      #expect(abs(Double(try #require(share)) - (single.fractions[0]?[.inside] ?? 0)) < 1e-4)
    }
    // Some predictions are wrong, so that the test can distinguish them from the classes.
    #expect(Self.singles.contains { $0.predicted != $0.truth })
    #expect(Set(Self.singles.map(\.hasMarker)).count == 2)
  }

  @Test func `validation counts each image once`() throws {
    let evaluator = Evaluator(network: Self.network, classificationLoss: CrossEntropy())
    let (loss, accuracy, _) = try evaluator.validate(Self.parameters, ModelInput(Self.images.test))
    expectEqual(loss, Self.mean(Self.singles.map(\.loss)), "loss")
    #expect(accuracy == Double(Self.singles.count { $0.predicted == $0.truth }) / 24)
  }

  @Test func `evaluation is cancelled between batches`() throws {
    let evaluator = Evaluator(network: Self.network, classificationLoss: CrossEntropy(), isCancelled: { true })
    #expect(throws: CancellationError.self) {
      try evaluator.validate(Self.parameters, ModelInput(Self.images.validation))
    }
    #expect(throws: CancellationError.self) {
      let images = BatchedImages(Self.images.test) { true }
      _ = try Self.tester().run(images, validation: BatchedImages(Self.images.validation), seed: 1)
    }
  }

  @Test func `images without markers have no marker metrics`() throws {
    let images = TrainingSamples.images
    let result = try Self.tester().run(
      BatchedImages(images.test), validation: BatchedImages(images.validation), seed: 1)
    #expect(
      result.test?[.hirescam]?.value(of: .onMarker) == nil && result.test?[.gradcam]?.value(of: .onMarker) == nil)
    #expect(result.testByClass.values.allSatisfy { $0[.hirescam]?.value(of: .onMarker) == nil })
    #expect(result.test?[.hirescam]?.means[.inside] != nil)
    #expect(result.variantResults == nil)
  }

  @Test func `all methods are evaluated`() throws {
    let result = try test(EvaluationPlan(methods: AttributionMethodKind.forAllNetworks, slowMethodImages: 1))
    for method in AttributionMethodKind.forAllNetworks {
      let metrics = try #require(result.test?[method])
      #expect(metrics.imageCount == (method.isSlow ? 4 : 24))
      #expect(result.iouThresholds[method].map { (0.05...0.95).contains($0) } == true, "\(method)")
      // Deletion and insertion are computed for four images.
      for quantity in Metric.Quantity.heatmapQuantities where quantity != .lift {
        #expect(metrics.value(of: quantity).map { (0...1).contains($0) } == true, "\(method) \(quantity.rawValue)")
      }
      let images = try #require(result.imageMetrics[method])
      #expect(images[.iou].count == 24 && images[.pointing].count == 24 && images[.onMarker].count == 24)
      if method.isSlow { #expect(images.inside[4...].allSatisfy { $0 == nil }) }
      // The metrics are in the order of the images.
      let own: [Double] = stride(from: 0, to: 24, by: 4).compactMap { images.inside[$0].map(Double.init) }
      let mean = try #require(Self.mean(own))
      let expected = try #require(result.testByClass["NOR"]?[method]?.means[.inside])
      #expect(abs(mean - expected) < 1e-4, "\(method)")
    }
    // Each method has a different result.
    let overall = try #require(result.test)
    #expect(Set(overall.mapMetrics.values.map(\.means[.inside])).count == AttributionMethodKind.forAllNetworks.count)
  }

  @Test func `marker interventions agree with single predictions`() throws {
    let result = try test()
    let check = try #require(result.variantResults)
    for change in ImageVariant.builtIn {
      let changed = try #require(Self.images.test.applying(change))
      let after: [Int] = (0..<24).map { image in
        Self.network(changed.tensor([image], channels: 1), Self.parameters).predictedClasses[0]
      }
      let right = (0..<24).count { after[$0] == changed.classIndices[$0] }
      let outcome = try #require(check[change])
      #expect(outcome.accuracy == Double(right) / 24)
      let touched = (0..<24).filter { image in
        switch change {
        case .removed: Self.singles[image].hasMarker
        case .added: !Self.singles[image].hasMarker
        default: true
        }
      }
      let flips = touched.count { after[$0] != Self.singles[$0].predicted }
      #expect(outcome.flipRate == Double(flips) / Double(touched.count))
    }
  }
}

/// Maps and images of two pixels. The first is the heart, the second is fat or a marker.
@Suite struct MapMetricsTests {
  private let plain = ImageMasks(inside: [true, false], namedRegions: ["fat": [false, true]])
  private let marked = ImageMasks(
    inside: [true, false], namedRegions: ["fat": [false, false], "marker": [false, true]])

  private func metrics(_ map: [Float], _ masks: ImageMasks, threshold: Float? = 0.5) -> [Metric.Quantity: Double] {
    MaskedHeatmap(upsampled(map), masks, iouThreshold: threshold).metrics()
  }

  private func upsampled(_ map: [Float]) -> UpsampledMap? {
    UpsampledMap(map, upsampling: BilinearUpsampling(MapGeometry(height: 1, width: 2)))
  }

  private func evaluation(_ images: [(map: [Float], masks: ImageMasks)]) -> MapMetrics? {
    var accumulator = EvaluationAccumulator()
    for (map, masks) in images {
      accumulator.add(evaluation(map, loss: 1, true, masks))
    }
    return accumulator.mean?[.hirescam]
  }

  /// The evaluation of a single image.
  private func evaluation(_ map: [Float], loss: Double, _ isCorrect: Bool, _ masks: ImageMasks) -> Evaluation {
    Evaluation(
      imageCount: 1, accuracy: isCorrect ? 1 : 0, loss: loss,
      mapMetrics: [.hirescam: MapMetrics(metrics(map, masks), isEmpty: upsampled(map) == nil)])
  }

  /// Tolerance for single precision.
  private func isNear(_ value: Double?, _ expected: Double) -> Bool {
    value.map { abs($0 - expected) < 1e-7 } ?? false
  }

  @Test func `metrics of one map`() throws {
    let found = metrics([3, 1], plain)
    #expect(isNear(found[.inside], 0.75))
    #expect(isNear(found[.onRegion("fat")], 0.25))
    #expect(found[.onMarker] == nil)
    #expect(isNear(found[.elsewhere], 0))
    #expect(isNear(found[.lift], 1.5))
    // Only the heart reaches half of the maximum.
    #expect(found[.iou] == 1)
    #expect(found[.pointing] == 1)
    #expect(metrics([3, 2], plain)[.iou] == 0.5)
    #expect(metrics([1, 3], plain)[.pointing] == 0)
    #expect(metrics([3, 1], plain, threshold: nil)[.iou] == nil)
    let empty = ImageMasks(inside: [false, false], namedRegions: ["fat": [false, false]])
    let elsewhere = metrics([3, 1], empty)
    #expect(elsewhere[.elsewhere] == 1)
    #expect(elsewhere[.lift] == nil)
  }

  @Test func `image without a mask has no mask metrics`() throws {
    let found = metrics([3, 1], ImageMasks(inside: nil))
    #expect(
      found[.inside] == nil && found[.elsewhere] == nil && found[.onRegion("fat")] == nil && found[.onMarker] == nil)
    #expect(found[.lift] == nil && found[.iou] == nil && found[.pointing] == nil)
    let both = evaluation([([3, 1], plain), ([3, 1], ImageMasks(inside: nil))])
    #expect(isNear(both?.means[.inside], 0.75))
    #expect(both?.value(of: .pointing) == 1)
    #expect(both?.imageCount == 2 && both?.emptyCount == 0)
  }

  @Test func `metrics are averaged over images`() {
    let found = evaluation([([3, 1], plain), ([1, 3], plain), ([1, -5], plain)])
    #expect(isNear(found?.means[.inside], 2.0 / 3))
    #expect(isNear(found?.value(of: .onRegion("fat")), 1.0 / 3))
    #expect(found?.value(of: .pointing) == 2.0 / 3)
    #expect(found?.imageCount == 3)
    #expect(found?.emptyCount == 0)
  }

  @Test func `empty map counts as 0`() {
    let found = evaluation([([0, 0], plain), ([-1, -2], plain), ([1, 3], marked), ([.nan, 0], marked)])
    #expect(isNear(found?.means[.inside], 0.25 / 4))
    #expect(isNear(found?.value(of: .onMarker), 0.75 / 2))
    #expect(isNear(found?.meansExcludingEmpty[.inside], 0.25))
    #expect(isNear(found?.meansExcludingEmpty[.onMarker], 0.75))
    #expect(
      found?.value(of: .onRegion("fat")) == 0 && found?.value(of: .elsewhere) == 0 && found?.value(of: .pointing) == 0)
    #expect(found?.imageCount == 4 && found?.emptyCount == 3)
    // Without the mean value of the maps, `wrongReasons` is undefined.
    let defined = Metric.Quantity.heatmapQuantities(regions: ["fat", "marker"])
      .filter { !$0.isSlow && $0 != .wrongReasons }
    let nothing = MapMetrics(Dictionary(uniqueKeysWithValues: defined.map { ($0, 0) }), imageCount: 1, emptyCount: 1)
    #expect(evaluation([([0, 0], marked)]) == nothing)
    let withoutMask = evaluation([([0, 0], ImageMasks(inside: nil))])
    #expect(withoutMask == MapMetrics(imageCount: 1, emptyCount: 1))
  }

  @Test func `marker metrics are averaged over images with a marker`() {
    let found = evaluation([([1, 3], marked), ([1, 0], plain), ([0, 1], marked)])
    #expect(isNear(found?.value(of: .onMarker), 0.875))
    let expected: Double = 1.25 / 3
    #expect(isNear(found?.means[.inside], expected))
  }

  @Test func `overall metrics are means of the classes`() throws {
    var accumulators = [EvaluationAccumulator](repeating: EvaluationAccumulator(), count: 4)

    func add(_ number: Int, _ map: [Float], loss: Double, _ isCorrect: Bool, _ masks: ImageMasks) {
      accumulators[number].add(evaluation(map, loss: loss, isCorrect, masks))
    }

    add(0, [1, 0], loss: 1, true, plain)
    add(0, [1, 0], loss: 2, true, plain)
    add(0, [1, 1], loss: 3, false, marked)
    add(3, [0, 1], loss: 6, false, plain)
    add(1, [0, 0], loss: 8, true, plain)
    let result = TrialResult(accumulators, classes: ["NOR", "DCM", "HCM", "ARV"])
    #expect(Set(result.testByClass.keys) == ["NOR", "ARV", "DCM"])
    let accuracy: Double = 2 / 3
    let inside: Double = 2.5 / 3
    #expect(result.testByClass["NOR"]?.accuracy == accuracy)
    #expect(result.testByClass["NOR"]?.loss == 2)
    #expect(result.testByClass["NOR"]?[.hirescam]?.means[.inside] == inside)
    let overall = try #require(result.test)
    #expect(overall.imageCount == 5)
    #expect(abs(overall.accuracy - 0.6) < 1e-15)
    #expect(abs(overall.loss - 4) < 1e-15)
    // DCM's only map is empty.
    #expect(overall[.hirescam]?.means[.inside] == inside / 3)
    #expect(overall[.hirescam]?.value(of: .onMarker) == 0.5)
    #expect(overall[.hirescam]?.meansExcludingEmpty[.inside] == inside / 2)
    #expect(overall[.hirescam]?.emptyCount == 1)
    #expect(overall[.hirescam]?.imageCount == 5)
  }
}
