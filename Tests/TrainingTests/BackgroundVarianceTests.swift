import Images
import Randomness
import Testing
import Training

/// Images with three channels, whose background is brighter in one of two classes.
@Suite struct BackgroundVarianceTests {
  /// - Parameters:
  ///   - distance: the difference between the brightness of the classes, in standard deviations within a class.
  ///   - redness: what is added to the red channel, from 0 to 255.
  private static func images(distance: Double, redness: Double) -> ImageDataset {
    let count = 200
    let side = 16
    var bytes: [UInt8] = []
    var masks: [UInt8] = []
    var random = RandomGenerator(seed: 1)
    for image in 0..<count {
      let brightness = 100 + 10 * (random.normal() + distance * Double(image % 2))
      for pixel in 0..<side * side {
        let value = brightness + 5 * random.normal()
        bytes += [UInt8(value + redness), UInt8(value), UInt8(value)]
        masks.append(pixel < 4 * side ? 1 : 0)
      }
    }
    let format = ImageFormat(
      height: side, width: side, channels: 3, classes: ["dark", "bright"],
      segments: [Segment(value: 1, name: "object", region: .inside)])
    return ImageDataset(
      format: format, intensities: .uint8(bytes), masks: masks, classIndices: (0..<count).map { $0 % 2 },
      names: (0..<count).map { "\($0).png" })
  }

  /// The classes of two normal distributions at the distance d share d² / (d² + 4) of their variance with the values.
  @Test(arguments: [0.0, 1.3, 4], [0.0, 20])
  func `explained variance is that of the distributions`(distance: Double, redness: Double) throws {
    let images = Self.images(distance: distance, redness: redness)
    let explained = try #require(RelatedObjects(images).varianceExplainedByBackground)
    let squared = distance * distance
    #expect(abs(explained - squared / (squared + 4)) < 0.12)
  }

  @Test func `too few masks cannot tell`() {
    #expect(
      RelatedObjects(Self.images(distance: 4, redness: 0).subset(Array(0..<4))).varianceExplainedByBackground == nil)
  }
}
