import Attribution
import Autodiff
import Files
import Foundation
import Images
import Kernels
import Mitigations
import ModelExchange
import Models
import Networks
import Studies
import StudyTestKit
import TestKit
import Testing
import TrialResults
import TrialTestKit

/// The parts of the mitigations that predict regions.
@Suite struct RegionTests {
  /// From scikit-learn 1.9: `LogisticRegression(C=1 / (0.1 * 30), tol=1e-10)` after a `StandardScaler`.
  @Test func `logistic regression equals that of scikit-learn`() {
    let inputs = (0..<30).flatMap { sample -> [Float] in
      let x = Float(sample)
      return [sin(x), 50 + 2 * cos(3 * x), Float(sample % 3) + sin(7 * x)]
    }
    let targets = (0..<30).flatMap { sample in (0..<3).map { Float($0 == sample % 3 ? 1 : 0) } }
    let regression = LogisticRegression(
      inputs: Tensor([30, 3], inputs), targets: Tensor([30, 3], targets), penalty: 0.1, maxIterations: 100)
    let probabilities = softmax(matrixProduct(Tensor([30, 3], inputs), regression.kernel, bias: regression.bias)).array
    let expected: [Float] = [0.6172, 0.2799, 0.1029, 0.1659, 0.4309, 0.4032, 0.0346, 0.1921, 0.7733]
    #expect(zip(probabilities, expected).allSatisfy { abs($0 - $1) < 2e-3 }, "\(probabilities.prefix(9))")
  }

  /// The outputs of a network whose units have died differ between images only in their last bits.
  @Test func `logistic regression does not learn from rounding errors`() {
    let inputs = (0..<30).map { Float($0.isMultiple(of: 2) ? 48 : Float(48).nextUp) }
    let targets = (0..<30).flatMap { sample in (0..<2).map { Float($0 == sample % 2 ? 1 : 0) } }
    let regression = LogisticRegression(
      inputs: Tensor([30, 1], inputs), targets: Tensor([30, 2], targets), penalty: 0.1, maxIterations: 100)
    #expect(regression.kernel.array.allSatisfy { abs($0) < 1 }, "\(regression.kernel.array)")
  }

  /// A network whose feature map is the image itself, of 2 x 2 pixels with 3 channels.
  private static func pooled(regionCount: Int) throws -> Network {
    var network = Network(name: "identity", inputShape: [2, 2, 3])
    try network.add("features", Activation(.clip(-100, 100)))
    try network.add("flatten", Reshaping([12]))
    try network.add("classifier", Dense(2))
    return try network.poolingByRegions(regionCount: regionCount)
  }

  @Test func `each region is pooled by its squared probabilities`() throws {
    let network = try Self.pooled(regionCount: 2)
    var parameters = network.initialParameters(seed: 1)
    parameters[Network.localizerKernel] = Tensor([1, 1, 3, 3], [1, 0, 0, 0, 1, 0, 0, 0, 1])
    // With this localizer, the features are the logarithms of the probabilities.
    let probabilities: [[Float]] = [[0.1, 0.8, 0.1], [0.2, 0.4, 0.4], [0.98, 0.01, 0.01], [0.3, 0.1, 0.6]]
    let image = Tensor([1, 2, 2, 3], probabilities.joined().map { log($0) })
    let expected = [1, 2].flatMap { region in
      let weights = probabilities.map { $0[region] * $0[region] }
      return (0..<3).map { channel in
        zip(weights, probabilities).reduce(0) { $0 + $1.0 * log($1.1[channel]) } / weights.reduce(0, +)
      }
    }
    let pooled = network.output(of: network.headInputIndex, image, parameters).array
    #expect(pooled.count == 6 && zip(pooled, expected).allSatisfy { abs($0 - $1) < 1e-5 }, "\(pooled)")
    #expect(network.headParameterNames == ["region_classifier/kernel", "region_classifier/bias"])
  }

  @Test(arguments: ["compact", "resnet18", "mobilenet_v2", "dinov2_small"])
  func `pooled network shares the features of its backbone`(model: String) throws {
    let format = ImageFormat(height: 168, width: 168, classes: ["a", "b", "c"], segments: [])
    let backbone = try ModelKind.named(model).network(for: format)
    for network in [try backbone.poolingByRegions(regionCount: 3), try backbone.locating(regionCount: 3)] {
      #expect(network.featureLayerIndex == backbone.featureLayerIndex)
      #expect(network.mapGeometry(ofLayer: Network.regionLayer)?.cellCount ?? 0 >= 25)
    }
  }

  @Test func `exported network has the same logits and regions`() throws {
    let network = try Network.compact.poolingByRegions(regionCount: 2)
    let parameters = network.initialParameters(seed: 2, lastLayer: .fanInUniform)
    let classes = (0..<network.classCount).map { "\($0)" }
    let file = try PlainONNXFile(network, parameters, classNames: classes).encoded()
    let imported = try ImportedNetwork(onnx: file, name: "pooled.onnx")
    let importedParameters = Parameters(imported.weights.map { ($0.key, Tensor($0.value.shape, $0.value.buffer)) })
    let images = TrainingSamples.images.test.tensor(0..<2, channels: network.imageChannels)
    let logits = imported.network(images, importedParameters).logits.array
    #expect(zip(logits, network(images, parameters).logits.array).allSatisfy { abs($0 - $1) < 1e-4 })
    let batch = ImageBatch(TrainingSamples.images.test, 0..<2)
    let original = try #require(RegionLocalizer(in: FittedNetwork(network, parameters))).maps(in: batch)[1]
      .probabilities
    let localizer = try #require(RegionLocalizer(in: FittedNetwork(imported.network, importedParameters)))
    let copy = try localizer.maps(in: batch)[1].probabilities
    #expect(zip(original, copy).allSatisfy { abs($0 - $1) < 1e-4 })
  }

  @Test(arguments: [([1, 2, 3], 3), ([255], 1), ([1, 255], 1), (Array(1...40), 1)] as [([UInt8], Int)])
  func `structures of masks are regions, unless they are binary or many`(values: [UInt8], count: Int) {
    let segments = values.map { Segment(value: $0, name: "\($0)", region: .inside) }
    #expect(MaskRegions(ImageFormat(height: 32, width: 32, classes: ["a", "b"], segments: segments)).count == count)
  }

  /// The map of an image of 100 x 100 pixels, with a probability of 0.9 in some rectangles.
  private static func map(_ rectangles: [(rows: Range<Int>, columns: Range<Int>)]) -> RegionMap {
    let values = (0..<100 * 100).flatMap { pixel -> [Float] in
      let isInside = rectangles.contains { $0.rows.contains(pixel / 100) && $0.columns.contains(pixel % 100) }
      return isInside ? [0.1, 0.9] : [1, 0]
    }
    return RegionMap.all(in: Tensor([1, 100, 100, 2], values), geometry: MapGeometry(height: 100, width: 100))[0]
  }

  @Test func `crop keeps large parts with a margin, and nothing between them`() {
    let crop = RegionCrop(Self.map([(20..<60, 10..<30), (20..<60, 60..<80), (90..<93, 90..<93)]))
    #expect(crop.rows == 18..<62 && crop.columns == 8..<82)
    // Each pixel has the number of its column.
    let image = ImageDataset(
      format: ImageFormat(height: 100, width: 100, classes: ["a", "b"], segments: []),
      intensities: .uint8((0..<100 * 100).map { UInt8($0 % 100) }), masks: Array(repeating: 0, count: 100 * 100),
      classIndices: [0])
    let row = crop.apply(to: image).pixels(of: 0, channels: 1)[5000..<5100].map { ($0 + 1) * 127.5 }
    // Between the parts, the image is medium gray.
    let expected: [Int: Float] = [0: 8, 99: 81, 50: 127.5, 20: 8 + 20.5 * 0.74 - 0.5]
    #expect(expected.allSatisfy { abs(row[$0] - $1) < 0.51 }, "\(row)")
    let placed = crop.placingInImage([Float](repeating: 1, count: 100 * 100))
    #expect(placed.count { $0 == 1 } == 44 * 74 && placed[18 * 100 + 8] == 1 && placed[17 * 100 + 8] == 0)
  }

  @Test func `crop does not jump when a probability is rounded differently`() {
    // A column beside the region has half of the highest probability, give or take a rounding error.
    let crops = [Float(0.45).nextDown, Float(0.45).nextUp].map { borderline in
      let values = (0..<100 * 100).flatMap { pixel -> [Float] in
        let probability = (20..<60).contains(pixel % 100) ? 0.9 : pixel % 100 == 60 ? borderline : 0
        return [1 - probability, probability]
      }
      let geometry = MapGeometry(height: 100, width: 100)
      return RegionCrop(RegionMap.all(in: Tensor([1, 100, 100, 2], values), geometry: geometry)[0]).columns
    }
    #expect(crops.allSatisfy { $0.lowerBound == 18 && abs($0.upperBound - 62.5) < 1e-4 }, "\(crops)")
  }

  @Test func `mean of maps with different cells includes all of them`() {
    let geometry = MapGeometry(height: 100, width: 100).resized(rows: 2, columns: 2)
    let values = [Float](repeating: 0.5, count: 8)
    let coarse = RegionMap.all(in: Tensor([1, 2, 2, 2], values), geometry: geometry)[0]
    let fine = Self.map([(0..<50, 0..<100)])
    for maps in [[coarse, fine], [fine, coarse]] {
      let mean = RegionMap(meanOf: maps).probabilities
      #expect(abs(mean[0] - 0.7) < 1e-5)
      #expect(abs(mean[9999] - 0.25) < 1e-5)
    }
  }

  @Test func `map without a region has no area, and its crop is the whole image`() {
    let map = Self.map([])
    #expect(map.area == 0 && RegionCrop(map).rows == 0..<100 && RegionCrop(map).columns == 0..<100)
    let mask = (0..<100 * 100).map { $0 < 2000 }
    #expect(map.dice(with: mask) == 0 && Self.map([(10..<30, 0..<100)]).dice(with: mask) == 0.5)
  }
}

/// Trials with mitigations that predict regions.
@Suite struct RegionTrialTests {
  private static func weights() throws -> PretrainedWeights {
    let data = try Network.compact.initialParameters(seed: 77).safetensors().encoded()
    return try PretrainedWeights(of: .compact, data: data, name: "shared")
  }

  private static func trial(_ types: [MitigationKind], _ layers: TrainableLayers) -> Trial {
    var arm = TrainingSamples.arm(trainedLayers: layers)
    arm.settings.mitigations = types.map(MitigationSettings.init)
    return TrainingSamples.trial(arm, weights: WeightsFile(path: "shared", digest: ""))
  }

  /// The first three have each mitigation and each choice of layers.
  private static let resumedArms: [([MitigationKind], TrainableLayers)] = [
    ([.regionPooling], .all), ([.secondPass, .regionPooling], .from("conv4")), ([.regionEnsemble], .head),
    ([.regionPooling], .head), ([.regionPooling], .from("conv4")), ([.secondPass], .head), ([.secondPass], .all),
  ]

  @Test(arguments: resumedArms.prefix(isThorough ? .max : 3))
  func `resumed trial equals an undisturbed one, and finds the heart`(
    types: [MitigationKind], layers: TrainableLayers
  ) throws {
    let trial = Self.trial(types, layers)
    let undisturbed = try TrialDirectory()
    let result = try undisturbed.train(trial, pretrained: Self.weights())
    #expect(try #require(result.regionOverlap?.dice) > 0.4)
    #expect(result.rejectionReason(for: trial, files: TrialResult.fileNames) == nil)
    #expect(try undisturbed.weights().count <= trial.maxWeightsFileSize)
    let disturbed = try TrialDirectory()
    var checks = 4
    while (try? disturbed.train(trial, pretrained: Self.weights(), cancelAfter: checks)) == nil, checks < 5000 {
      checks *= 3
    }
    #expect(try disturbed.weights() == undisturbed.weights())
  }

  @Test func `localizer is trained only if the layers before it are`() throws {
    for layers in [TrainableLayers.head, .all] {
      let result = try TrialDirectory().train(Self.trial([.regionPooling], layers), pretrained: Self.weights())
      #expect((result.epochs[0].gradientNorms != nil) == (layers == .all))
    }
  }

  @Test func `localizer without a mask is an error`() {
    var trial = Self.trial([.secondPass], .head)
    trial.settings.mitigations[0].maskFraction = 0
    #expect(throws: HeatsweepError.self) { try TrialDirectory().train(trial, pretrained: Self.weights()) }
  }

  @Test func `pooling needs no further features, and a second pass one set`() throws {
    let sandbox = FeatureSandbox()
    // Two files are for the dataset, and eight for its images with exchanged regions.
    for (types, fileCount) in [([MitigationKind](), 10), ([.regionPooling], 10), ([.secondPass], 20)] {
      try TrialDirectory().train(Self.trial(types, .head), pretrained: Self.weights(), features: sandbox.cache())
      #expect(sandbox.files().count == fileCount, "\(types.map(\.name))")
    }
  }

  @Test(arguments: [
    ("second_pass", "`second_pass` finds the region with a pretrained network; set `weights`"),
    ("{type: region_pooling, mask: other_image}", "mask: does not apply to `region_pooling`"),
    ("{type: second_pass, weight: 2}", "weight: does not apply to `second_pass`, which takes only `mask_fraction`"),
    ("[recommended, background_exchange]", "`recommended` means `background_exchange`"),
  ])
  func `invalid setting is rejected`(mitigation: String, message: String) {
    let failure = StudySamples.failure(StudySamples.valid(replacing: "{type: energy, weight: 0.5}", by: mitigation))
    #expect(failure?.contains(message) == true, "\(failure ?? "no error")")
  }

  @Test func `recommended depends on the network`() throws {
    func study(_ settings: String) throws -> Study {
      let text = StudySamples.valid(replacing: "{type: energy, weight: 0.5}", by: "recommended")
      return try StudyFile.parse(text: settings + text, name: "study.yaml")
    }

    func type(in study: Study) -> MitigationKind {
      study.experiments[0].arms[1].settings.mitigations[0].type
    }

    let frozen = try study(
      "model: resnet18\nweights: timm/resnet18.a1_in1k\ntrainable_layers: head\noptimizer: adamw\n")
    #expect(type(in: frozen) == .regionEnsemble)
    #expect(try type(in: study("")) == .backgroundExchange)
    #expect(frozen.experiments[0].arms.map(\.settings.recommendation) == [[], [.regionEnsemble]])
    let fineTuned = try study("model: timm/resnet18.a1_in1k\n").experiments[0].arms[1]
    #expect(fineTuned.settings.mitigations.map(\.type) == [.secondPass, .camVariance] && fineTuned.isAlwaysRecommended)
    let searching = """
      name: s
      model: timm/resnet18.a1_in1k
      mitigation: [second_pass, {type: cam_variance, weight: {low: 1, high: 16}}]
      images: {training: 32, validation: 8, test: 8}
      experiments: [{name: e, scenario: tag, arms: [{name: a}]}]
      """
    #expect(try !StudyFile.parse(text: searching, name: "s.yaml").experiments[0].arms[0].isAlwaysRecommended)
    #expect(fineTuned.settings.mitigations[1].weight == 16 && fineTuned.settings.mitigationWeight == 16)
  }
}
