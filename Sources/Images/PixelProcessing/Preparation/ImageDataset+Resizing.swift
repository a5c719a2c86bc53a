import DatasetSources
import Images

extension ImageDataset {
  /// Returns some of the images at another size, with 8 bits and without masks.
  package func resized(_ indices: [Int], to size: PixelSize, channels: Int) -> ImageDataset {
    let own = PixelSize(rows: format.height, columns: format.width)
    let values = indices.flatMap {
      BilinearResize.resize(pixels(of: $0, channels: channels), from: own, channels: channels, to: size)
    }
    return ImageDataset(
      format: ImageFormat(
        height: size.rows, width: size.columns, channels: channels, classes: format.classes, segments: []),
      intensities: .uint8(values.map { UInt8(clamping: Int((127.5 * ($0 + 1)).rounded())) }),
      masks: Array(repeating: 0, count: values.count / channels), classIndices: indices.map { classIndices[$0] })
  }
}
