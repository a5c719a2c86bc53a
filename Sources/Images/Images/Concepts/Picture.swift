/// A small stored image, with a region that is outlined.
package struct Picture: Codable, Sendable, Equatable {
  private let height: Int
  private let width: Int
  private let channels: Int
  private let pixels: CompressedBytes
  private let region: CompressedBytes

  /// Creates the picture of a part of the only image of a dataset.
  /// - Parameter region: whether each pixel of the image is in the region; `nil` for no region.
  package init(of image: ImageDataset, part: PixelRectangle, region: [Bool]? = nil) {
    let format = image.format
    let kept = part.rows.flatMap { row in part.columns.map { row * format.width + $0 } }
    let bytes = image.bytes(of: 0)
    height = part.rows.count
    width = part.columns.count
    channels = format.channels
    pixels = CompressedBytes(
      kept.flatMap { bytes[$0 * format.channels..<($0 + 1) * format.channels] }, channels: format.channels)
    self.region = CompressedBytes(kept.map { region?[$0] == true ? 255 : 0 })
  }

  /// The pixels, and the region as a mask; `nil` if they are damaged.
  package var contents: (format: ImageFormat, pixels: [UInt8], mask: [UInt8])? {
    guard [height, width].allSatisfy((1...1024).contains), [1, 3].contains(channels),
      let pixels = pixels.bytes(count: height * width * channels, channels: channels),
      let mask = region.bytes(count: height * width)
    else { return nil }
    let segments = [Segment(value: 255, name: "region", region: .inside)]
    return (
      ImageFormat(height: height, width: width, channels: channels, classes: [], segments: segments), pixels, mask
    )
  }
}
