import DatasetSources

/// An image whose rows are computed when they are read. A large image so passes several steps without a copy of its
/// size, which would take longer than the steps.
struct ImageRows {
  let size: PixelSize
  let channels: Int

  /// Returns some rows, each of columns x channels values.
  let read: (Range<Int>) -> [Float]

  var values: [Float] { read(0..<size.rows) }
}

extension ImageRows {
  init(_ values: [Float], size: PixelSize, channels: Int) {
    let length = size.columns * channels
    precondition(values.count == size.rows * length, "the number of values does not match the size")
    self.init(size: size, channels: channels) { Array(values[$0.lowerBound * length..<$0.upperBound * length]) }
  }

  /// - Parameter transform: changes each of some pixels alone, and gives it `channels` values.
  func mapping(channels: Int, _ transform: @escaping ([Float]) -> [Float]) -> ImageRows {
    ImageRows(size: size, channels: channels) { transform(read($0)) }
  }

  func cropped(to window: CropWindow) -> ImageRows {
    ImageRows(size: window.size, channels: channels) { rows in
      let source = (window.row + rows.lowerBound..<window.row + rows.upperBound).clamped(to: 0..<size.rows)
      var band = window
      band.row += rows.lowerBound - source.lowerBound
      band.size.rows = rows.count
      return band.crop(read(source), from: PixelSize(rows: source.count, columns: size.columns), channels: channels)
    }
  }

  func resized(to new: PixelSize, isolating part: BilinearResize.Isolation?) -> ImageRows {
    guard new != size else { return self }
    return ImageRows(BilinearResize.resize(self, to: new, isolating: part), size: new, channels: channels)
  }
}
