import Attribution
import Autodiff
import Demos
import Evaluation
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
      BatchedImages(Self.images.test), validation: BatchedImages(Self.images.validation))
  }

  @Test func `evaluation agrees with the definitions`() throws {
    let test = try #require(try test().test).test()
    for diagnosis in Diagnosis.allCases {
      let own = Self.singles.filter { $0.truth == diagnosis.rawValue }
      let found = test.byClass[diagnosis.rawValue].own
      #expect(found.outcomes.count == 6)
      expectEqual(found[.testAccuracy], Double(own.count { $0.predicted == diagnosis.rawValue }) / 6, "accuracy")
      expectEqual(found[Metric(.testLoss)], Self.mean(own.map(\.loss)), "loss")
      for (index, method) in [AttributionMethodKind.hirescam, .gradcam].enumerated() {
        #expect(found.heatmapCounts(of: method)?.empty == own.count { $0.fractions[index] == nil })
        for (quantity, region) in [(Quantity.inside, Region.inside), (.onRegion("fat"), .named("fat"))] {
          expectEqual(
            found[Metric(method, quantity)], Self.mean(own.map { $0.fractions[index]?[region] ?? 0 }), region.name)
        }
        let marked = own.filter(\.hasMarker).map { $0.fractions[index]?[.marker] ?? 0 }
        expectEqual(found[Metric(method, .onMarker)], Self.mean(marked), "marker")
      }
    }
    expectEqual(test[Metric(.testLoss)], Self.mean(Self.singles.map(\.loss)), "loss")
    expectEqual(test[.hirescamInside], Self.mean(test.byClass.compactMap { $0.own[.hirescamInside] }), "heart")
    #expect(test.outcomes.predictedClasses == Self.singles.map(\.predicted))
    let shares = try #require(test.outcomes(for: .hirescamInside)).values
    #expect(shares.count == 24)
    for (single, share) in zip(Self.singles, shares) {
      expectEqual(Double(share), single.fractions[0]?[.inside] ?? 0, "image")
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
      _ = try Self.tester().run(images, validation: BatchedImages(Self.images.validation))
    }
  }

  @Test func `images without markers have no marker metrics`() throws {
    let images = TrainingSamples.images
    let result = try Self.tester().run(
      BatchedImages(images.test), validation: BatchedImages(images.validation))
    #expect(result.value(of: .hirescamOnMarker) == nil && result.value(of: .gradcamOnMarker) == nil)
    #expect(result.value(of: .hirescamInside) != nil)
  }

  @Test func `all methods are evaluated`() throws {
    let result = try test(EvaluationPlan(methods: AttributionMethodKind.forAllNetworks, slowMethodImages: 1))
    let test = try #require(result.test).test()
    for method in AttributionMethodKind.forAllNetworks {
      #expect(test.heatmapCounts(of: method)?.all == (method.isSlow ? 4 : 24))
      #expect(result.iouThresholds[method].map { (0.05...0.95).contains($0) } == true, "\(method)")
      // Deletion and insertion are computed for four images.
      for quantity in Metric.Quantity.heatmapQuantities where quantity != .lift {
        #expect(test[Metric(method, quantity)].map { (0...1).contains($0) } == true, "\(method) \(quantity.rawValue)")
      }
      let values = try #require(test.outcomes(for: Metric(method, .inside))).values
      #expect(values.map(\.isNaN) == (0..<24).map { method.isSlow && $0 >= 4 }, "\(method)")
    }
    // Each method has a different result.
    let means = AttributionMethodKind.forAllNetworks.map { test[Metric($0, .inside)] }
    #expect(Set(means).count == means.count)
  }

  @Test func `marker interventions agree with single predictions`() throws {
    let context = EditContext(
      Self.tester().classifier, images: Self.images.test, predictedClasses: Self.singles.map(\.predicted), seed: 1)
    let result = try Edit.variants.run(context)
    for change in ImageVariant.builtIn {
      let changed = try #require(Self.images.test.applying(change))
      let after: [Int] = (0..<24).map { image in
        Self.network(changed.tensor([image], channels: 1), Self.parameters).predictedClasses[0]
      }
      let right = (0..<24).count { after[$0] == changed.classIndices[$0] }
      #expect(result.value(of: .accuracy(on: change), on: changed) == Double(right) / 24)
      let touched = (0..<24).filter { image in
        switch change {
        case .removed: Self.singles[image].hasMarker
        case .added: !Self.singles[image].hasMarker
        default: true
        }
      }
      let flips = touched.count { after[$0] != Self.singles[$0].predicted }
      #expect(result.value(of: .flipRate(on: change), on: changed) == Double(flips) / Double(touched.count))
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

  /// Returns what a model did on images with these maps, by default all of the first class.
  private func evaluation(_ images: [(map: [Float], masks: ImageMasks)], classes: [Int]? = nil) -> ModelTest {
    var result = TestResult(trueClasses: classes ?? images.map { _ in 0 }, predictedClasses: images.map { _ in 0 })
    for quantity in Quantity.heatmapQuantities(regions: ["fat", "marker"]) {
      let values = images.map { Float(metrics($0, $1)[quantity] ?? .nan) }
      result.measurements[Metric(.hirescam, quantity).key] = Measurements(values)
    }
    result.measurements["hirescam_empty"] = Measurements(images.map { upsampled($0.map) == nil ? 1 : 0 })
    return result.test()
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
    #expect(isNear(both[ofMaps: .inside], 0.75) && both[ofMaps: .pointing] == 1)
    #expect(try #require(both.heatmapCounts(of: .hirescam)) == (2, 0))
  }

  @Test func `metrics are averaged over images`() {
    let found = evaluation([([3, 1], plain), ([1, 3], plain), ([1, -5], plain)])
    #expect(
      isNear(found[ofMaps: .inside], 2.0 / 3) && isNear(found[ofMaps: .onRegion("fat")], 1.0 / 3)
        && found[ofMaps: .pointing] == 2.0 / 3)
  }

  @Test func `empty map counts as 0`() throws {
    let found = evaluation([([0, 0], plain), ([-1, -2], plain), ([1, 3], marked), ([.nan, 0], marked)])
    #expect(isNear(found[ofMaps: .inside], 0.25 / 4) && isNear(found[ofMaps: .onMarker], 0.75 / 2))
    let others = found.withHeatmaps(by: .hirescam)
    #expect(isNear(others[ofMaps: .inside], 0.25) && isNear(others[ofMaps: .onMarker], 0.75))
    #expect(found[ofMaps: .onRegion("fat")] == 0 && found[ofMaps: .elsewhere] == 0 && found[ofMaps: .pointing] == 0)
    #expect(try #require(found.heatmapCounts(of: .hirescam)) == (4, 3))
    // Without the mean value of the maps, `wrongReasons` is undefined.
    let defined = Quantity.heatmapQuantities(regions: ["fat", "marker"]).filter { !$0.isSlow && $0 != .wrongReasons }
    #expect(metrics([0, 0], marked) == Dictionary(uniqueKeysWithValues: defined.map { ($0, 0) }))
    #expect(metrics([0, 0], ImageMasks(inside: nil)) == [:])
  }

  @Test func `marker metrics are averaged over images with a marker`() {
    let found = evaluation([([1, 3], marked), ([1, 0], plain), ([0, 1], marked)])
    #expect(isNear(found[ofMaps: .onMarker], 0.875) && isNear(found[ofMaps: .inside], 1.25 / 3))
  }

  @Test func `overall metrics are means of the classes`() throws {
    let found = evaluation(
      [([1, 0], plain), ([1, 0], plain), ([1, 1], marked), ([0, 1], plain), ([0, 0], plain)], classes: [0, 0, 0, 3, 1])
    let inside: Double = 2.5 / 3
    #expect(found.byClass.map { $0.own[ofMaps: .inside] } == [inside, 0, nil, 0])
    // The only map of the second class is empty.
    #expect(found[ofMaps: .inside] == inside / 3 && found[ofMaps: .onMarker] == 0.5)
    #expect(found.withHeatmaps(by: .hirescam)[ofMaps: .inside] == inside / 2)
  }
}

extension ModelTest {
  fileprivate subscript(metric: Metric) -> Double? { score(of: metric)?.value }
  fileprivate subscript(ofMaps quantity: Quantity) -> Double? { self[Metric(.hirescam, quantity)] }
}
