import Attribution
import Autodiff
import Evaluation
import Images
import Models
import Networks
import Randomness
import StudyTestKit
import Testing

@Suite struct FramingTests {
  /// Returns squares on black: 20 of each class, with these sides and gray levels.
  private static func squares(sides: [Int], levels: [UInt8]) -> ImageDataset {
    let classes = (0..<40).map { $0 % 2 }
    let pixels = classes.flatMap { own in
      let inside = (56 - sides[own]) / 2..<(56 + sides[own]) / 2
      return (0..<56 * 56).map { inside.contains($0 / 56) && inside.contains($0 % 56) ? levels[own] : 0 }
    }
    return ImageDataset(
      format: ImageFormat(height: 56, width: 56, classes: ["a", "b"], segments: []), intensities: .uint8(pixels),
      masks: pixels.map { _ in 0 }, classIndices: classes)
  }

  @Test(arguments: [(8.0 / 7, 32.0), (7.0 / 8, 24.5)]) func `zoom scales about the center`(zoom: Double, side: Double) {
    let images = Self.squares(sides: [28, 28], levels: [255, 255])
    let pixels = images.format.zoom(images.pixels(of: 0, channels: 1), by: zoom).map { 127.5 * ($0 + 1) }
    #expect(abs(pixels.reduce(0) { $0 + Double($1) / 255 }.squareRoot() - side) < 0.15)
    #expect(zip(pixels, pixels.reversed()).allSatisfy { abs($0 - $1) <= 1 })
  }

  /// The model compares the mean brightness with that halfway between the classes. A zoom changes it by 30 %.
  @Test(arguments: [([28, 31], [200, 200], 0.5), ([28, 28], [50, 250], 1.0)] as [([Int], [UInt8], Double)])
  func `model fails if the size tells the classes apart, and not if the brightness does`(
    sides: [Int], levels: [UInt8], accuracy: Double
  ) throws {
    let images = Self.squares(sides: sides, levels: levels)
    let threshold = [0, 1].flatMap { images.pixels(of: $0, channels: 1) }.reduce(0, +) / (2 * 56 * 56)
    let network = try Network.sequential(
      "mean", inputShape: [56, 56, 1], layers: ["conv 1x1x1", "global average", "dense 2"])
    let initial = network.initialParameters(seed: 1)
    let values: [[Float]] = [[1], [1], [0, 10], [0, -10 * (threshold + 1)]]
    let parameters = Parameters(zip(initial.names, values).map { ($0, Tensor(initial[$0].shape, $1)) })
    let model = TrainedModel(network, parameters)
    let unedited = try model.decisions(for: ImageBatch(images, 0..<40)).map(\.classIndex)
    try #require(unedited == images.classIndices)
    var context = EditContext(
      EditedImageClassifier(models: [model]), images: images, predictedClasses: unedited, seed: 1)
    context.sampleSize = 96
    var step = Edit.Step("framing")
    var result = try step.run(context)
    #expect(result.versions[step.name]?.images.count == 4)
    step.stage = .rest
    result.versions.merge(try step.run(context).versions) { $0.followed(by: $1) }
    #expect(result.value(of: .framingAccuracy, on: images) == accuracy)
    #expect(result.value(of: .framingFlipRate, on: images) == 1 - accuracy)
    let edited = try #require(result.versions[step.name])
    #expect(
      Set(edited.images).count == 12 && edited.images.count { $0 % 2 == 0 } == 6 && edited.logits?.imageCount == 12)
    #expect(result.versions[step.control]?.classes == edited.images.map { $0 % 2 })
  }

  @Test func `neither version of the framing has a black frame`() throws {
    var random = RandomGenerator(seed: 1)
    let format = ImageFormat(height: 60, width: 20, classes: ["a", "b"], segments: [])
    let versions = try #require(Edit.framing.versions)
    let pair = versions(
      Edit.Step("framing"), Array(repeating: 0.5, count: 1200), format, &random)
    #expect((pair.control + pair.edited).allSatisfy { abs($0 - 0.5) < 1e-6 })
  }
}
