import Autodiff
import Demos
import Evaluation
import Foundation
import Images
import Kernels
import Mitigations
import Networks
import Randomness
import Studies
import StudyTestKit
import TestKit
import Testing
import Training
import TrialResults
import TrialTestKit

/// Changes of irrelevant regions, in training and in tests.
@Suite struct BackgroundExchangeTests {
  /// Four gray images of 28 x 28 pixels, two per class. The left column is irrelevant, and its shade encodes the class.
  private static let images: ImageDataset = {
    let format = ImageFormat(
      height: 28, width: 28, classes: ["dark", "light"], segments: [Segment(value: 1, name: "object", region: .inside)])
    var pixels: [UInt8] = []
    var labels: [UInt8] = []
    for image in 0..<4 {
      for pixel in 0..<784 {
        let isForbidden = pixel % 28 == 0
        labels.append(isForbidden ? 0 : 1)
        pixels.append(isForbidden ? (image % 2 == 0 ? 0 : 255) : UInt8(100 + image))
      }
    }
    return ImageDataset(format: format, intensities: .uint8(pixels), masks: labels, classIndices: [0, 1, 0, 1])
  }()

  private func changed(_ image: Int, _ fill: RegionFill, other: Int) -> [Float] {
    var pixels = Self.images.tensor([image], channels: 1).array
    var random = RandomGenerator(seed: 1)
    let region = Self.images.irrelevantPixels(of: image)
    let editor = RegionEditor(Self.images.format, channels: 1)
    if fill == .noise {
      editor.fillWithNoise(&pixels, region: region, &random)
    } else {
      editor.exchange(
        &pixels, region: region,
        with: (Self.images.tensor([other], channels: 1).array, Self.images.irrelevantPixels(of: other)))
    }
    return pixels
  }

  @Test(arguments: [RegionFill.exchange, .noise]) func `only the region changes`(fill: RegionFill) {
    let before = Self.images.tensor([0], channels: 1).array
    let after = changed(0, fill, other: 1)
    for pixel in 0..<784 where pixel % 28 != 0 {
      #expect(after[pixel] == before[pixel])
    }
    let region = stride(from: 0, to: 784, by: 28).map { after[$0] }
    #expect(region.allSatisfy { (-1...1).contains($0) && $0 != -1 })
    #expect(fill == .noise ? Set(region).count == 28 : region.allSatisfy { $0 == 1 })
  }

  /// Two classifiers that use a single column: the irrelevant one, and another.
  @Test func `exchange reveals a model that follows the region`() throws {
    var network = Network(name: "line", inputShape: [28, 28, 1])
    // A network needs a layer with maps.
    try network.add("conv", Convolution(filters: 1, window: Window(1)))
    try network.add("flatten", Reshaping([784]))
    try network.add("dense", Dense(2))

    func accuracy(_ column: Int) throws -> Double? {
      let weights: [Float] = (0..<1568).map { $0 / 2 % 28 == column ? ($0 % 2 == 0 ? -1 : 1) : 0 }
      let parameters = Parameters([
        ("conv/kernel", Tensor([1, 1, 1, 1], [1])), ("dense/kernel", Tensor([784, 2], weights)),
        ("dense/bias", Tensor([2], [0, 0])),
      ])
      let evaluator = Evaluator(network: network, classificationLoss: CrossEntropy())
      let plain = try evaluator.validate(parameters, ModelInput(Self.images))
      #expect(column != 0 || plain.accuracy == 1)
      return try RobustnessTest(of: network, parameters, on: Self.images, seed: 1)?.accuracy()
    }

    #expect(try accuracy(0) == 0)
    #expect(try accuracy(5) == 0.5)
  }

  @Test func `images without an irrelevant region have no robustness test`() throws {
    let network = Network.compact
    var format = ImageFormat.cardiac
    format.segments = [Segment(value: 0, name: "all", region: .inside)]
    let pixels = format.pixelsPerImage
    let images = ImageDataset(
      format: format, intensities: .uint8([UInt8](repeating: 9, count: 4 * pixels)),
      masks: [UInt8](repeating: 0, count: 4 * pixels), classIndices: [0, 1, 2, 3])
    let parameters = network.initialParameters(seed: 1)
    #expect(try RobustnessTest(of: network, parameters, on: images, seed: 1) == nil)
  }

  /// Gray images of 28 x 28 pixels; the first has an artifact of 4 x 4 white pixels in its upper left corner, the
  /// second a black one in its lower right corner, and the third none.
  private static let artifacts: ImageDataset = {
    let format = ImageFormat(
      height: 28, width: 28, classes: ["a", "b"],
      segments: [
        Segment(value: 0, name: "photograph", region: .inside), Segment(value: 1, name: "artifact", region: .marker),
      ])
    var pixels: [UInt8] = []
    var labels: [UInt8] = []
    for image in 0..<3 {
      for pixel in 0..<784 {
        let (row, column) = (pixel / 28, pixel % 28)
        let isMarked = image == 0 && row < 4 && column < 4 || image == 1 && row >= 24 && column >= 24
        labels.append(isMarked ? 1 : 0)
        pixels.append(isMarked ? (image == 0 ? 255 : 0) : 128)
      }
    }
    return ImageDataset(format: format, intensities: .uint8(pixels), masks: labels, classIndices: [0, 1, 0])
  }()

  @Test func `exchange replaces the image's own artifact by that of the other image`() {
    let images = Self.artifacts
    #expect(images.format.masksMarkIrrelevantRegion && !Self.images.format.masksMarkIrrelevantRegion)
    let editor = RegionEditor(images.format, channels: 1)

    func exchanged(_ image: Int, with other: Int) -> [UInt8] {
      var pixels = images.tensor([image], channels: 1).array
      editor.exchange(
        &pixels, region: images.irrelevantPixels(of: image),
        with: (images.tensor([other], channels: 1).array, images.irrelevantPixels(of: other)))
      return pixels.map { UInt8((($0 + 1) * 127.5).rounded()) }
    }

    for (image, other) in [(0, 1), (1, 0), (2, 0), (0, 2), (2, 1)] {
      #expect(exchanged(image, with: other) == images.bytes(of: other), "\(image) with \(other)")
    }
  }

  @Test func `object gets the color and contrast of another, whatever is around them`() {
    let isOutside = (0..<4096).map { !(12..<52).contains($0 / 64) || !(12..<52).contains($0 % 64) }

    /// An object with stripes on a plain background. The three channels differ in brightness.
    func image(_ brightness: Float, contrast: Float, background: Float) -> [Float] {
      (0..<4096 * 3).map { value in
        let stripe: Float = value / 3 % 64 / 8 % 2 == 0 ? 1 : -1
        return isOutside[value / 3] ? background : brightness * Float(value % 3 + 1) + contrast * stripe
      }
    }

    func details(_ pixels: [Float]) -> ImageDetails {
      ImageDetails(pixels, width: 64, channels: 3, ignoring: isOutside)
    }

    for background: Float in [-0.8, 0, 0.8] {
      var pixels = image(-0.1, contrast: 0.3, background: 0.5)
      let other = details(image(0.2, contrast: 0.1, background: background))
      details(pixels).draw(with: other.appearance, into: &pixels)
      for channel in 0..<3 {
        // Far from the background, whose colors spread by a few pixels.
        let object = (0..<4096).filter { (20..<44).contains($0 / 64) && (20..<44).contains($0 % 64) }
          .map { pixels[$0 * 3 + channel] }
        let brightness = object.reduce(0, +) / Float(object.count)
        let contrast = object.reduce(0) { $0 + abs($1 - brightness) } / Float(object.count)
        #expect(abs(brightness - 0.2 * Float(channel + 1)) < 0.1, "background \(background), channel \(channel)")
        #expect(abs(contrast - 0.1) < 0.05, "background \(background), channel \(channel)")
      }
    }
  }

  @Test func `removed region continues the pixels around it smoothly`() {
    let format = Self.artifacts.format
    // A horizontal gradient, which should continue across the removed region.
    let slope = (0..<784).map { Float($0 % 28) / 28 }
    let region = (0..<784).map { (10..<18).contains($0 / 28) && (10..<18).contains($0 % 28) }
    var pixels = zip(slope, region).map { $1 ? -1 : $0 }
    RegionEditor(format, channels: 1).remove(&pixels, region: region)
    for pixel in 0..<784 {
      #expect(abs(pixels[pixel] - slope[pixel]) < (region[pixel] ? 0.12 : 1e-6))
    }
  }

  private static let drawn = TrialImages(
    ImageSets(
      generating: .corner, shortcutStrength: nil, counts: ImageCounts(training: 12, validation: 4, test: 4), seed: 5))

  @Test func `larger mask fraction includes the masks of a smaller one`() {
    let all = (0..<12).map { $0 }

    func imagesWithMask(_ fraction: Double) -> Set<Int> {
      let hasMask = MitigationMasks(.inside, of: Self.drawn, fraction: fraction, seed: 1).masks(of: all).hasMask
      return Set(all.filter { hasMask?[$0] ?? true })
    }

    #expect(imagesWithMask(1).count == 12 && imagesWithMask(0).isEmpty)
    #expect(imagesWithMask(0.25).count == 3 && imagesWithMask(0.5).count == 6)
    #expect(imagesWithMask(0.25).isSubset(of: imagesWithMask(0.5)))
  }

  @Test func `half keeps half of the irrelevant region`() {
    func penalty(_ kind: MaskKind) -> [Float] {
      MitigationMasks(kind, of: Self.drawn, seed: 1).masks(of: [0]).penalties(Network.compact.imageGeometry).array
    }

    let full = penalty(.inside)
    let half = penalty(.half)
    let all: Float = full.reduce(0, +)
    let rest: Float = half.reduce(0, +)
    #expect(rest == (all / 2).rounded(.down))
    #expect(zip(full, half).allSatisfy { $0 >= $1 })
  }

  /// Doubling the contrast or the side of the region quadruples the difference.
  @Test func `region difference is proportional to area and squared contrast`() {
    func difference(side: Int, shade: UInt8) -> Double {
      let format = ImageFormat(
        height: 28, width: 28, classes: ["a", "b"], segments: [Segment(value: 1, name: "object", region: .inside)])
      var pixels: [UInt8] = []
      var labels: [UInt8] = []
      for image in 0..<40 {
        for pixel in 0..<784 {
          let isRegion = pixel / 28 < side && pixel % 28 < side
          labels.append(isRegion ? 0 : 1)
          pixels.append(isRegion && image % 2 == 1 ? shade : 0)
        }
      }
      let set = ImageDataset(
        format: format, intensities: .uint8(pixels), masks: labels, classIndices: (0..<40).map { $0 % 2 })
      let images = TrialImages(ImageSets(training: set, validation: set, test: set))
      return MitigationMasks(.inside, of: images, seed: 1).meanSquaredRegionDistance(channels: 1)
    }

    let one = difference(side: 4, shade: 100)
    #expect(one > 0)
    #expect(abs(difference(side: 8, shade: 100) / one - 4) < 1e-4)
    #expect(abs(difference(side: 4, shade: 200) / one - 4) < 1e-4)
  }

  /// Seen in the loss, since the changed images stay inside the training.
  @Test(arguments: [true, false]) func `default exchange changes marked objects, but not what is around artifacts`(
    marksArtifacts: Bool
  ) throws {
    let drawn = Self.drawn.training
    var format = drawn.format
    if marksArtifacts {
      format.segments = (0..<10).map { Segment(value: $0, name: "\($0)", region: $0 == 0 ? .inside : .marker) }
    }
    let set = ImageDataset(
      format: format, intensities: drawn.intensities, masks: Array(drawn.masks), classIndices: drawn.classIndices)

    func loss(_ fill: RegionFill) throws -> Double {
      var trial = TrainingSamples.trial()
      trial.experiment.images = ImageCounts(training: 12, validation: 12, test: 12)
      trial.settings.epochs = 1
      trial.settings.mitigation = MitigationSettings(.backgroundExchange)
      trial.settings.mitigation?.fill = fill
      let directory = try TrialDirectory()
      let images = ImageSets(training: set, validation: set, test: set)
      let result = try TrialTrainer(trial: trial, images: TrialImages(images), directory: directory.url).run()
      return try #require(result.epochs.first).trainingLoss
    }

    #expect(try (loss(.exchange) == loss(.exchangeAll)) == marksArtifacts)
  }

  /// Each class has a box in a different corner.
  @Test func `training with background exchange mitigates a shortcut`() throws {
    func robust(_ heatmap: MitigationSettings?) throws -> TrialResult {
      var trial = TrainingSamples.trial()
      trial.experiment.source = .synthetic(.corner, shortcutStrength: nil)
      trial.experiment.images = ImageCounts(training: 480, validation: 40, test: 40)
      trial.settings.epochs = 1
      trial.settings.batchSize = 4
      trial.settings.mitigation = heatmap
      trial.settings.learningRate = 1e-3
      trial.settings.classificationLoss = .crossEntropy
      trial.settings.optimizer = .adam
      let directory = FileManager.default.temporaryDirectory.appending(path: "heatsweep-\(UUID().uuidString)")
      try FileManager.default.createDirectory(at: directory, withIntermediateDirectories: true)
      defer { try? FileManager.default.removeItem(at: directory) }
      return try TrialTrainer(trial: trial, images: ImageCache().images(for: trial), directory: directory).run()
    }

    let plain = try robust(nil)
    let mitigated = try robust(MitigationSettings(.backgroundExchange))
    let last = try #require(plain.epochs.last)
    #expect(last.validationAccuracy > 0.9 && last.selectionAccuracy < 0.3)
    #expect(last.selectionAccuracy == last.robustAccuracy)
    #expect(try #require(mitigated.epochs.last?.robustAccuracy) > 0.8)
    #expect(try #require(mitigated.value(of: .robustAccuracy)) > 0.8)
    #expect(try #require(plain.value(of: Metric(.accuracyMarkerSwapped))) < 0.3)
  }
}

/// The field `mitigation` of study files.
@Suite struct ShortcutSettingTests {
  private func term(_ text: String) throws -> MitigationSettings? {
    let study = try StudyFile.parse(
      text: StudySamples.valid(replacing: "{type: energy, weight: 0.5}", by: text), name: "study.yaml")
    return study.experiments[0].arms[1].settings.mitigation
  }

  @Test func `unset fields have the defaults of the literature`() throws {
    #expect(try term("recommended") == MitigationSettings(.backgroundExchange))
    #expect(try term("{type: background_exchange}")?.fill == .exchangeAll)
    #expect(try term("{type: energy}")?.method == .hirescam)
    #expect(try term("{type: right_reasons}")?.scalesWeight == true)
    #expect(try term("{type: right_reasons, scale: none}")?.scalesWeight == false)
    #expect(try term("{type: energy}")?.scalesWeight == false)
    let all = try #require(
      try term("{type: background_exchange, fill: noise, weight: 0.5, mask: half, mask_fraction: 0.1, delay_epochs: 1}")
    )
    #expect(all.fill == .noise && all.mask == .half && all.maskFraction == 0.1 && all.delayEpochs == 1)
    let again = try JSONDecoder().decode(MitigationSettings.self, from: JSONEncoder().encode(all))
    #expect(again == all)
  }

  @Test(arguments: [
    (
      "{type: adversarial, method: gradcam}",
      "method: does not apply to `adversarial`, which takes only `ignore`, `mask`"
    ),
    ("{type: energy, fill: noise}", "fill: does not apply to `energy`, which takes only `method`"),
    ("{type: energy, scale: none}", "scale: does not apply to `energy`, which takes only `method`"),
    ("best", ": expected `recommended`, `none`, or the name or the fields of a mitigation, found `best`"),
  ])
  func `inapplicable field is rejected`(text: String, line: String) {
    let found = StudySamples.failure(StudySamples.valid(replacing: "{type: energy, weight: 0.5}", by: text))
    #expect(found?.contains(line) == true, "\(found ?? "nothing")")
  }

  /// A model that uses the shortcut has the higher validation accuracy.
  @Test func `models with masks are selected by robust accuracy`() {
    var record = TrialRecord(
      trial: RecordSamples.trial(number: 0), state: .done, result: RecordSamples.result(validationAccuracy: 0.96),
      failure: nil, worker: nil, attempts: 1)
    record.trial.experiment.minValidationAccuracy = 0
    record.trial.experiment.minSelectionAccuracy = 0.9
    #expect(record.isUsable)
    record.result?.epochs[0].robustAccuracy = 0.41
    #expect(!record.isUsable && record.exclusionReason == "robust accuracy 0.41 is below 0.9")
    record.result?.epochs[0].validationAccuracy = 0.78
    record.result?.epochs[0].robustAccuracy = 0.93
    #expect(record.isUsable)
  }
}
