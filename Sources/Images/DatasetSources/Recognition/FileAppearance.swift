import Foundation
import Images

/// A guess, from a sample of its pixels, of whether a file is a mask or an image.
struct FileAppearance {
  enum Content {
    /// All pixels are equal, as in the mask of an image without findings.
    case blank

    case mask, image
  }

  /// Large files are reduced to about this number of rows and columns.
  private static let sampleSide = 256

  private static let maxSlices = 8

  /// Of an image with more pixels than this, only some rows are examined, but at least `minRows`.
  private static let maxPixels = 30_000
  private static let minRows = 32

  /// A label map (a mask with a value per region) has few values, and most of its pixels equal their neighbors.
  private static let maxLabels = 32
  private static let maxEdgePercent = 30

  /// Mid-gray intensities. Even a resized or compressed binary mask has few of them.
  private static let midtones: ClosedRange<Float> = 0.125...0.75

  /// A row of a soft mask, such as an eye-gaze map, has few peaks, while a row of a natural image has many.
  private static let maxPeaksPerRow = 3

  /// Resizing rounds the sides, which changes their ratio a little.
  private static let aspectRatioTolerance = 0.05

  /// Values up to this fraction of the maximum are background, and smaller changes are noise.
  private static let noise: Float = 0.02

  let content: Content

  private let aspectRatio: Double

  /// Fails if the source is not a readable file with a supported shape.
  init?(_ source: PixelSource) {
    guard let (values, size) = try? Self.read(source), let minimum = values.min(), let maximum = values.max() else {
      return nil
    }
    aspectRatio = size.aspectRatio
    guard minimum < maximum else {
      content = .blank
      return
    }
    let scaled = values.map { ($0 - minimum) / (maximum - minimum) }
    let isMask = Self.isLabelMap(scaled) || Self.isBlackAndWhite(scaled) || Self.isSoftMask(scaled, width: size.columns)
    content = isMask ? .mask : .image
  }

  func hasAspectRatio(of other: FileAppearance) -> Bool {
    abs(aspectRatio / other.aspectRatio - 1) < Self.aspectRatioTolerance
  }

  /// Whether there are few distinct values, which form contiguous areas.
  private static func isLabelMap(_ values: [Float]) -> Bool {
    let valuesAtEdges = zip(values, values.dropFirst()).filter { $0 != $1 }.map(\.1)
    return Set(valuesAtEdges).count <= maxLabels && 100 * valuesAtEdges.count < maxEdgePercent * values.count
  }

  /// Whether nearly all pixels are dark or bright, as in a binary mask that was resized or compressed.
  private static func isBlackAndWhite(_ values: [Float]) -> Bool {
    let darkCount = values.count { $0 < midtones.lowerBound }
    let brightCount = values.count { $0 > midtones.upperBound }
    let midtoneCount = values.count - darkCount - brightCount
    // A small organ on black has more gray pixels than bright ones, and a scanned page has few dark ones.
    let tenth = values.count / 10
    return midtoneCount < min(tenth, brightCount) && darkCount > tenth
  }

  /// Whether values rise smoothly from a background and fall again, as in an eye-gaze map.
  private static func isSoftMask(_ values: [Float], width: Int) -> Bool {
    let backgroundCount = values.count { $0 <= noise }
    guard backgroundCount > values.count / 10 else { return false }
    let rows = stride(from: 0, to: values.count, by: width).map { values[$0..<$0 + width] }
    let peakCounts = rows.map(peakCount).filter { $0 > 0 }
    return peakCounts.reduce(0, +) <= maxPeaksPerRow * peakCounts.count
  }

  /// Returns how often the values begin to rise, from 0 or after a fall. Changes within the noise do not count.
  private static func peakCount(in row: ArraySlice<Float>) -> Int {
    var count = 0
    var isRising = false
    var extremum: Float = 0
    for value in row {
      let reversal = isRising ? extremum - value : value - extremum
      if reversal > noise {
        isRising.toggle()
        if isRising { count += 1 }
      }
      extremum = isRising ? max(extremum, value) : min(extremum, value)
    }
    return count
  }

  /// Returns one value per pixel of some rows or slices; `nil` if unsupported. 3D arrays must have channels last.
  private static func read(_ source: PixelSource) throws -> (values: [Float], size: PixelSize)? {
    switch source {
    case .image(let url):
      let image = try ImageDecoder.readMask(url, minSize: (sampleSide, sampleSide))
      let values = sampledRows(of: [image.values], length: image.width * image.channels)
      return (brightest(of: values, channels: image.channels), PixelSize(rows: image.height, columns: image.width))
    case .series(let urls): return try read(.image(urls[urls.count / 2]))
    case .array(let url):
      let array = try NumPyArray(contentsOf: url)
      guard !array.isString, (2...3).contains(array.shape.count), !array.shape.contains(0) else { return nil }
      let channels = array.shape.count == 3 ? array.shape[2] : 1
      let values = sampledRows(of: [try array.numbers()], length: array.shape[1] * channels).map { Float($0) }
      return (brightest(of: values, channels: channels), PixelSize(rows: array.shape[0], columns: array.shape[1]))
    case .volume(let url):
      let volume = try Volume(contentsOf: url)
      guard volume.frameCount > 0 else { return nil }
      let slices = Array(0..<volume.sliceCount).evenlySpacedSample(of: maxSlices).map { volume.slice($0, frame: 0) }
      return (sampledRows(of: slices, length: volume.width), PixelSize(rows: volume.height, columns: volume.width))
    case .arrayEntry: return nil
    }
  }

  /// Returns the brightest channel of each pixel.
  private static func brightest(of values: [Float], channels: Int) -> [Float] {
    stride(from: 0, to: values.count, by: channels).compactMap { values[$0..<$0 + channels].max() }
  }

  private static func sampledRows<Value>(of slices: [[Value]], length: Int) -> [Value] {
    let rows = slices.flatMap { slice in stride(from: 0, to: slice.count, by: length).map { slice[$0..<$0 + length] } }
    return rows.evenlySpacedSample(of: max(maxPixels / length, minRows)).reduce(into: []) { $0 += $1 }
  }
}
