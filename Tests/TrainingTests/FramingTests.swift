import Attribution
import Autodiff
import Evaluation
import Images
import Models
import Networks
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
    let pixels = Self.squares(sides: [28, 28], levels: [255, 255]).image(0, zoomedBy: zoom).bytes(of: 0)
    #expect(abs(pixels.reduce(0) { $0 + Double($1) / 255 }.squareRoot() - side) < 0.15)
    #expect(zip(pixels, pixels.reversed()).allSatisfy { abs(Int($0) - Int($1)) <= 1 })
  }

  /// The model compares the mean brightness with that halfway between the classes. A zoom changes it by 30 %.
  @Test(arguments: [([28, 30], [200, 200], 0.0), ([28, 28], [50, 250], 1.0)] as [([Int], [UInt8], Double)])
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
    context.sampleSize = 24
    var result = try Edit.framing.run(context)
    #expect(result[.framingAccuracy]?.images.count == 4)
    result.versions.merge(try Edit.Step(.framing, stage: .rest).run(context).versions) { $0.followed(by: $1) }
    #expect(result.value(of: .framingAccuracy, on: images) == accuracy)
    #expect(result.value(of: .framingFlipRate, on: images) == 1 - accuracy)
    #expect(result[.framingAccuracy]?.images.map { $0 % 2 } == (0..<12).map { $0 % 2 })
  }
}
