import Foundation
import Images
import Testing

@Suite struct ImageRendererTests {
  @Test(arguments: [(32, "png", 0), (224, "jpeg", 4)], [1, 3])
  func `only large images of a page are compressed with loss`(
    kind: (width: Int, type: String, error: Int), channels: Int
  ) throws {
    let format = ImageFormat(height: 20, width: kind.width, channels: channels, classes: ["a", "b"], segments: [])
    let pixels = (0..<format.valuesPerImage).map { UInt8($0 / channels % kind.width + 15 * ($0 % channels)) }
    let parts = try ImageRenderer.imageDataURI(pixels, format).split(separator: ",")
    #expect(parts[0] == "data:image/\(kind.type);base64")
    let values = try ImageDecoder.read(#require(Data(base64Encoded: String(parts[1]))), file: "file").values
    #expect(values.elementsEqual(pixels) { abs(Int($0) - Int($1)) <= kind.error })
  }
}
