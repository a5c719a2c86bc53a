import Foundation
import Images

/// Whether the pixels of a file look like a mask.
struct FileAppearance {
  enum Content {
    /// All pixels are equal, as in the mask of an image without findings.
    case blank

    case mask
    case photograph
  }

  /// Large files are reduced to about this number of rows and columns.
  private static let side = 256

  private static let maxSlices = 8

  /// The maximum number of pixels that are examined. Of a larger image, only some rows are read.
  private static let maxPixels = 30_000

  private static let maxLabels = 32

  /// Values up to this fraction of the maximum are background, and smaller changes are noise.
  private static let noise: Float = 0.02

  let content: Content

  /// The number of columns divided by the number of rows.
  private let aspectRatio: Double

  /// Fails if the file cannot be read.
  init?(_ source: PixelSource) {
    guard let (values, size) = try? Self.read(source), let minimum = values.min(), let maximum = values.max() else {
      return nil
    }
    aspectRatio = Double(size.columns) / Double(size.rows)
    guard minimum < maximum else {
      content = .blank
      return
    }
    let scaled = values.map { ($0 - minimum) / (maximum - minimum) }
    let isMask = Self.hasRegions(scaled) || Self.isBlackAndWhite(scaled) || Self.fades(scaled, width: size.columns)
    content = isMask ? .mask : .photograph
  }

  func hasShape(of other: FileAppearance) -> Bool {
    abs(aspectRatio / other.aspectRatio - 1) < 0.05
  }

  /// Whether there are few values, each in areas of its own, as in a mask of labels.
  private static func hasRegions(_ values: [Float]) -> Bool {
    var labels: Set<Float> = []
    var edgeCount = 0
    for (previous, value) in zip(values, values.dropFirst()) where previous != value {
      edgeCount += 1
      labels.insert(value)
      if labels.count > maxLabels { return false }
    }
    return 10 * edgeCount < 3 * values.count
  }

  /// Whether nearly all pixels are dark or bright, as in a binary mask that was resized or compressed.
  private static func isBlackAndWhite(_ values: [Float]) -> Bool {
    let darkCount = values.count { $0 < 0.125 }
    let brightCount = values.count { $0 > 0.75 }
    let grayCount = values.count - darkCount - brightCount
    // A small organ on black has more gray pixels than bright ones, and a scanned page has few dark ones.
    let tenth = values.count / 10
    return grayCount < min(tenth, brightCount) && darkCount > tenth
  }

  /// Whether values rise from a background and fall again without any texture, as in an eye-gaze map.
  private static func fades(_ values: [Float], width: Int) -> Bool {
    let backgroundCount = values.count { $0 <= noise }
    guard backgroundCount > values.count / 10 else { return false }
    let rows = stride(from: 0, to: values.count, by: width).map { values[$0..<$0 + width] }
    let peakCounts = rows.map(peakCount).filter { $0 > 0 }
    return peakCounts.reduce(0, +) <= 3 * peakCounts.count
  }

  /// The number of times that values rise by more than noise after they have fallen by as much.
  private static func peakCount(in row: ArraySlice<Float>) -> Int {
    var count = 0
    var isRising = false
    var extreme: Float = 0
    for value in row {
      let progress = isRising ? value - extreme : extreme - value
      guard progress > 0 || progress < -noise else { continue }
      extreme = value
      guard progress < 0 else { continue }
      isRising.toggle()
      if isRising { count += 1 }
    }
    return count
  }

  /// Returns one value per pixel of some rows of an image, or of some slices of a volume; `nil` for other arrays.
  private static func read(_ source: PixelSource) throws -> (values: [Float], size: PixelSize)? {
    switch source {
    case .image(let url):
      let image = try ImageDecoder.readMask(url, minSize: (side, side))
      let values = someRows(of: [image.values], length: image.width * image.channels)
      let brightest = stride(from: 0, to: values.count, by: image.channels).map { start in
        image.channels == 1 ? values[start] : max(values[start], values[start + 1], values[start + 2])
      }
      return (brightest, PixelSize(rows: image.height, columns: image.width))
    case .series(let urls): return try read(.image(urls[urls.count / 2]))
    case .array(let url):
      let array = try NumPyArray(contentsOf: url)
      guard !array.isString, array.shape.count >= 2, array.shape.count <= 3, !array.shape.contains(0) else {
        return nil
      }
      let values = someRows(of: [try array.numbers()], length: array.shape[1]).map { Float($0) }
      return (values, PixelSize(rows: array.shape[0], columns: array.shape[1]))
    case .volume(let url):
      let volume = try Volume(contentsOf: url)
      guard volume.frameCount > 0 else { return nil }
      let slices = Array(0..<volume.sliceCount).evenSample(of: maxSlices).map { volume.slice($0, frame: 0) }
      return (someRows(of: slices, length: volume.width), PixelSize(rows: volume.height, columns: volume.width))
    case .arrayEntry: return nil
    }
  }

  private static func someRows<Value>(of slices: [[Value]], length: Int) -> [Value] {
    let rows = slices.flatMap { slice in stride(from: 0, to: slice.count, by: length).map { slice[$0..<$0 + length] } }
    return rows.evenSample(of: max(maxPixels / length, 32)).reduce(into: []) { $0 += $1 }
  }
}

extension Array {
  /// Returns at most `maxCount` elements at equal distances, beginning with the first.
  package func evenSample(of maxCount: Int) -> [Element] {
    guard count > maxCount else { return self }
    return (0..<maxCount).map { self[$0 * count / maxCount] }
  }
}
