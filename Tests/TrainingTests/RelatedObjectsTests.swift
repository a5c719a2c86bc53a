import Evaluation
import Images
import Randomness
import StudyTestKit
import Testing
import Training

/// Images with a bright or dark background, which reveals the class, around an object.
@Suite struct RelatedObjectsTests {
  /// - Parameter isLit: whether the light of the background also falls on the object.
  private static func images(isLit: Bool) -> ImageDataset {
    let count = 200
    let side = 32
    var bytes: [UInt8] = []
    var masks: [UInt8] = []
    var random = RandomGenerator(seed: 1)
    for image in 0..<count {
      let light = 15 * random.normal()
      let background = (image % 2 == 0 ? 70 : 180) + light
      let object = 120 + (isLit ? light : 15 * random.normal())
      for pixel in 0..<side * side {
        let isObject = (10..<22).contains(pixel / side) && (10..<22).contains(pixel % side)
        bytes.append(UInt8(min(max((isObject ? object : background) + 5 * random.normal(), 0), 255)))
        masks.append(isObject ? 1 : 0)
      }
    }
    let format = ImageFormat(
      height: side, width: side, classes: ["dark", "bright"],
      segments: [Segment(value: 1, name: "object", region: .inside)])
    return ImageDataset(
      format: format, intensities: .uint8(bytes), masks: masks, classIndices: (0..<count).map { $0 % 2 },
      names: (0..<count).map { "\($0).png" })
  }

  @Test(arguments: [true, false])
  func `exchange of backgrounds does not suffice if their light falls on objects`(isLit: Bool) {
    #expect(RelatedObjects(Self.images(isLit: isLit)).unreliability == (isLit ? .relatedObjects : nil))
  }

  @Test func `too few images cannot tell`() {
    #expect(RelatedObjects(Self.images(isLit: false).subset(Array(0..<180))).unreliability == .uncheckedObjects)
  }
}
